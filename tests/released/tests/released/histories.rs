//! Draws histories of a stored type, with rollouts and rollbacks. Every entity keeps its values, or a start fails with the cure.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use actor_testkit::{
    __private::{Update, check_compatible},
    seeds,
};
use distributed_actor::MemoryStore;
use released::{
    histories::{self as forms, FORMS, Form, Host},
    store::{self, Store},
};

use crate::{
    program::{Build, Program},
    servers::Server,
};

const STEPS: usize = 10;
const KEYS: u64 = 3;

type Check = fn(&Path, Update) -> Result<(), String>;

macro_rules! checks {
    ($($form:ident)*) => { [$((stringify!($form), check_compatible::<forms::$form::Wallet> as Check)),*] };
}

/// The forms without options, which the test for compatibility cannot see.
const CHECKS: [(&str, Check); 12] =
    checks!(plain visited limited both kept_name read_alias renamed aliased hits carded recarded moved);

enum Running {
    Today(Host),
    Released(Box<Program>),
}

struct Member {
    form: &'static Form,
    /// For a form of version 2, the latest one of version 1 at its start.
    migrates_from: Option<&'static Form>,
    node: Running,
}

/// What the model knows of a history.
struct History {
    random: u64,
    store: Store,
    /// The nodes that run: the one of 0.2.0 if there is one, and those of the latest two starts.
    nodes: Vec<Member>,
    /// The forms that have started, in that order.
    started: Vec<&'static Form>,
    /// The value of each fact of each key.
    values: BTreeMap<(u64, &'static str), u64>,
    /// The file of `assert_compatible`, while that has approved each step, and each release was the last to start.
    file: Option<tempfile::TempPath>,
    steps: Vec<String>,
}

/// How often each kind of step has occurred.
#[derive(Debug, Default)]
struct Counts {
    approved: u32,
    refused: u32,
    rollbacks: u32,
    values: u32,
}

impl History {
    fn new(seed: u64, store: Store) -> Self {
        let file = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        std::fs::remove_file(&file).unwrap();
        let steps = vec![format!("seed {seed}")];
        Self {
            random: seed << 32,
            store,
            nodes: Vec::new(),
            started: Vec::new(),
            values: BTreeMap::new(),
            file: Some(file),
            steps,
        }
    }

    fn below(&mut self, limit: usize) -> usize {
        self.random += 1;
        (actor_wire::split_mix(self.random) % limit as u64) as usize
    }

    /// Runs the history. If the store has an `address`, a node of the last release runs the first form throughout.
    async fn run(mut self, address: Option<&str>, counts: &mut Counts) {
        let first = self.below(CHECKS.len());
        if let Some(address) = address {
            let mut program = Build::Released.start(&["host-form", address, &first.to_string()]);
            program.read_line().await;
            self.nodes.push(Member {
                form: &FORMS[first],
                migrates_from: None,
                node: Running::Released(Box::new(program)),
            });
            self.use_entities(counts).await;
        }
        self.release(&FORMS[first], counts).await;
        for _ in 0..STEPS {
            self.use_entities(counts).await;
            if self.below(4) == 0 {
                let earlier = self.below(self.started.len());
                self.roll_back(self.started[earlier], counts).await;
            } else {
                let form = &FORMS[self.below(FORMS.len())];
                self.release(form, counts).await;
            }
        }
        self.use_entities(counts).await;
        for member in self.nodes {
            member.node.end().await;
        }
    }

    async fn release(&mut self, form: &'static Form, counts: &mut Counts) {
        if form.facts.iter().any(|(fact, name)| self.is_another_fact(form, fact, name)) {
            return;
        }
        let check = CHECKS.iter().find(|(name, _)| *name == form.name).map(|(_, check)| check);
        let is_approved =
            check.zip(self.file.as_ref()).is_some_and(|(check, file)| check(file, Update::IfCompatible).is_ok());
        self.steps.push(format!("release {}", form.name));
        match form.start(self.store.clone()).await {
            Ok(host) => {
                counts.approved += u32::from(is_approved);
                if !is_approved {
                    self.file = None;
                }
                self.has_started(form, host).await;
            }
            Err(error) => {
                let error = error.to_string();
                let has_cure =
                    error.contains("remove_field") && error.contains("rename") || error.contains(".version(2)");
                assert!(has_cure && !is_approved, "{:?}: {error}", self.steps);
                self.steps.push("refused".into());
                counts.refused += 1;
            }
        }
    }

    async fn roll_back(&mut self, form: &'static Form, counts: &mut Counts) {
        // Going to a higher version is a release, even if that has run before.
        if version(form) > version(self.latest()) {
            return self.release(form, counts).await;
        }
        self.steps.push(format!("roll back to {}", form.name));
        let host = form.start(self.store.clone()).await.unwrap_or_else(|error| panic!("{:?}: {error}", self.steps));
        if form.name != self.latest().name {
            self.file = None;
        }
        counts.rollbacks += 1;
        self.has_started(form, host).await;
    }

    /// Returns `true` if a fact would come back under another name after a program without it. Its author has then removed a
    /// field and added another one, and expects no values.
    fn is_another_fact(&self, form: &Form, fact: &str, name: &str) -> bool {
        let same_version = || self.started.iter().filter(|other| version(other) == version(form));
        let is_absent = same_version().next_back().is_some_and(|latest| name_of(latest, fact).is_none());
        is_absent && same_version().any(|other| name_of(other, fact).is_some_and(|known| known != name))
    }

    async fn has_started(&mut self, form: &'static Form, host: Host) {
        let latest = self.started.iter().copied().rfind(|other| version(other) == 1);
        let migrates_from = if version(form) == 2 { latest } else { None };
        self.started.push(form);
        self.nodes.push(Member { form, migrates_from, node: Running::Today(host) });
        let is_today = |member: &Member| matches!(member.node, Running::Today(_));
        if self.nodes.iter().filter(|node| is_today(node)).count() > 2 {
            let oldest = self.nodes.iter().position(is_today).unwrap();
            self.nodes.remove(oldest).node.end().await;
        }
    }

    /// Lets the running nodes take turns with the entities, and checks all that they read.
    async fn use_entities(&mut self, counts: &mut Counts) {
        for _ in 0..6 {
            let key = self.below(KEYS as usize) as u64;
            let place = self.below(self.nodes.len());
            let form = self.nodes[place].form;
            let (fact, _) = form.facts[self.below(form.facts.len())];
            let value = 1 + self.below(1000) as u64;
            self.give_up(place, key);
            let before = self.nodes[place].node.exchange(format!("{key} {fact} {value}")).await;
            // An entity that is migrated waits for a program with its version.
            if version(form) == 1 && before.contains("has version 2") {
                continue;
            }
            for (read, (fact, _)) in before.split(' ').zip(form.facts) {
                assert!(read.starts_with(fact), "{:?}: {} has {before}", self.steps, form.name);
                if let Some(expected) = self.values.get(&(key, fact)) {
                    assert_eq!(read, format!("{fact}={expected}"), "{:?}: {} with key {key}", self.steps, form.name);
                    counts.values += 1;
                }
            }
            self.values.insert((key, fact), value);
        }
    }

    /// Forgets the facts of an entity that a node gives up on purpose: a removed one, and those that the program from which
    /// it migrates has not had.
    fn give_up(&mut self, place: usize, key: u64) {
        let Member { form, migrates_from, .. } = self.nodes[place];
        let is_given_up = |fact: &str| {
            form.name == "removing" && fact == "count" || migrates_from.is_some_and(|old| name_of(old, fact).is_none())
        };
        self.values.retain(|(of, fact), _| *of != key || !is_given_up(fact));
    }

    fn latest(&self) -> &'static Form {
        self.started.last().unwrap()
    }
}

impl Running {
    async fn exchange(&mut self, line: String) -> String {
        match self {
            Self::Today(host) => host.exchange(line).await,
            Self::Released(program) => {
                program.write_line(line).await;
                program.read_line().await
            }
        }
    }

    async fn end(self) {
        match self {
            Self::Today(host) => host.node.shutdown().await,
            Self::Released(program) => program.finish().await,
        }
    }
}

fn version(form: &Form) -> u32 {
    if matches!(form.name, "migrating" | "misspelling") { 2 } else { 1 }
}

fn name_of(form: &Form, fact: &str) -> Option<&'static str> {
    form.facts.iter().find(|(own, _)| *own == fact).map(|(_, name)| *name)
}

impl Counts {
    fn assert_varied(&self) {
        assert!(self.approved > 0 && self.refused > 0 && self.rollbacks > 0 && self.values > 0, "{self:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn each_history_of_a_type_keeps_its_values_or_fails_a_start() {
    let mut counts = Counts::default();
    for seed in seeds(3000) {
        History::new(seed, Arc::new(MemoryStore::new())).run(None, &mut counts).await;
    }
    counts.assert_varied();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the released program and a PostgreSQL server: see .ci/servers"]
async fn each_history_keeps_its_values_on_postgres_beside_a_node_of_the_last_release() {
    let server = Server::postgres().await;
    let (client, connection) = tokio_postgres::connect(&server.address, tokio_postgres::NoTls).await.unwrap();
    tokio::spawn(connection);
    let mut counts = Counts::default();
    for seed in seeds(100) {
        client.batch_execute(&format!("CREATE DATABASE history{seed}")).await.unwrap();
        let address = format!("{}history{seed}", server.address.strip_suffix("postgres").unwrap());
        History::new(seed, store::open(&address).await).run(Some(&address), &mut counts).await;
    }
    counts.assert_varied();
}
