//! The options of the command line. The table uses their defaults.

use std::{num::NonZeroUsize, str::FromStr, time::Duration};

use crate::contender::Name;

pub(crate) struct Options {
    /// The options as they were given, for the server's process.
    pub(crate) flags: Vec<String>,
    pub(crate) contenders: Vec<Name>,
    pub(crate) shape: Shape,
    pub(crate) flavor: Flavor,
    /// The number of the server's cores, and of its runtime's workers.
    pub(crate) cores: usize,
    pub(crate) deadline: Duration,
    /// `None` derives it from the load and the deadline.
    pub(crate) warm_up: Option<Duration>,
    /// How long replies are counted.
    pub(crate) window: Duration,
}

/// How this library's server is spawned.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Shape {
    Cloned,
    Pool,
    Actor,
}

/// The kind of the server's runtime.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Flavor {
    MultiThread,
    CurrentThread,
}

impl Options {
    pub(crate) fn parse(flags: Vec<String>) -> Result<Self, String> {
        let mut options = Self {
            flags: flags.clone(),
            contenders: Name::IN_TABLE.to_vec(),
            shape: Shape::Cloned,
            flavor: Flavor::MultiThread,
            cores: 2,
            deadline: Duration::from_secs(1),
            warm_up: None,
            window: Duration::from_secs(3),
        };
        for flag in &flags {
            options.set(flag)?;
        }
        if options.calls_at_once() < options.cores {
            // The peers would compute on all cores, and so have another capacity.
            options.contenders = vec![Name::Ours];
        }
        Ok(options)
    }

    /// Returns how many calls the server can compute at once.
    pub(crate) fn calls_at_once(&self) -> usize {
        if self.shape == Shape::Actor || self.flavor == Flavor::CurrentThread { 1 } else { self.cores }
    }

    fn set(&mut self, flag: &str) -> Result<(), String> {
        match flag.split_once('=') {
            Some(("--only", name)) => self.contenders = vec![name.parse()?],
            Some(("--shape", "cloned")) => self.shape = Shape::Cloned,
            Some(("--shape", "pool")) => self.shape = Shape::Pool,
            Some(("--shape", "actor")) => self.shape = Shape::Actor,
            Some(("--runtime", "multi-thread")) => self.flavor = Flavor::MultiThread,
            Some(("--runtime", "current-thread")) => self.flavor = Flavor::CurrentThread,
            Some(("--cores", count)) => self.cores = parse::<NonZeroUsize>(count)?.get(),
            Some(("--deadline", time)) => self.deadline = Duration::from_secs_f64(positive(time)?),
            Some(("--warm-up", time)) => self.warm_up = Some(Duration::from_secs(parse(time)?)),
            Some(("--window", time)) => self.window = Duration::from_secs_f64(positive(time)?),
            _ => return Err(format!("there is no option {flag}; see benches/README.md")),
        }
        Ok(())
    }
}

pub(crate) fn positive(text: &str) -> Result<f64, String> {
    let number = parse(text)?;
    if (0.001..=1000.0).contains(&number) { Ok(number) } else { Err(format!("{text} is not between 0.001 and 1000")) }
}

pub(crate) fn parse<T: FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("{text} is not a valid number"))
}
