//! The releases of `releases.txt`, and their fixtures.

use std::{env, fs, path::Path};

use crate::program::Build;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Release(&'static str);

impl Release {
    /// The oldest comes first.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        include_str!("../../releases.txt").lines().map(|line| Self(line.split(' ').next().unwrap()))
    }

    pub(crate) fn first() -> Self {
        Self::all().next().unwrap()
    }

    pub(crate) fn with_rooms() -> impl Iterator<Item = Self> {
        Self::all().filter(|release| release.has_rooms())
    }

    pub(crate) fn with_services() -> impl Iterator<Item = Self> {
        Self::all().filter(|release| release.has_services())
    }

    pub(crate) fn with_guests() -> impl Iterator<Item = Self> {
        Self::all().filter(|release| release.has_guests())
    }

    pub(crate) fn with_users() -> impl Iterator<Item = Self> {
        Self::all().filter(|release| release.has_users())
    }

    pub(crate) fn with_market() -> impl Iterator<Item = Self> {
        Self::all().filter(|release| release.has_market())
    }

    pub(crate) fn version(self) -> &'static str {
        self.0
    }

    /// Returns `true` if the program of this release has the module `rooms`.
    pub(crate) fn has_rooms(self) -> bool {
        self != Self::first()
    }

    /// Returns `true` if the program of this release has the module `ledgers`.
    pub(crate) fn has_ledgers(self) -> bool {
        !["0.1.0", "0.1.1"].contains(&self.0)
    }

    /// Returns `true` if the program of this release has the modules `services` and `results`.
    pub(crate) fn has_services(self) -> bool {
        self.has_ledgers() && self.0 != "0.1.2"
    }

    /// Returns `true` if the program of this release has the modules `guests` and `handover`.
    pub(crate) fn has_guests(self) -> bool {
        self.has_services() && self.0 != "0.1.3"
    }

    /// Returns `true` if the program of this release has the modules `users` and `workshop`.
    pub(crate) fn has_users(self) -> bool {
        self.has_guests() && self.0 != "0.1.4"
    }

    /// Returns `true` if the program of this release has the modules `market` and `lobby`.
    pub(crate) fn has_market(self) -> bool {
        self.has_users() && self.0 != "0.1.5"
    }

    /// Returns `true` if the program of this release has the modules `directory` and `kinds`.
    pub(crate) fn has_kinds(self) -> bool {
        self.has_market() && self.0 != "0.1.6"
    }

    /// Returns this release and today's build, in both orders.
    pub(crate) fn pairs(self) -> [[Build; 2]; 2] {
        [[Build::Released(self), Build::Today], [Build::Today, Build::Released(self)]]
    }

    /// Returns the text of a fixture. With `WRITE_FIXTURES` set, a missing one is made by `write`, which runs the release.
    pub(crate) async fn fixture(self, name: &str, write: impl AsyncFnOnce() -> String) -> String {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").join(self.0);
        let file = folder.join(name);
        if env::var_os("WRITE_FIXTURES").is_some() && !file.exists() {
            fs::create_dir_all(folder).unwrap();
            fs::write(&file, write().await).unwrap();
        }
        fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}; see RELEASING.md", file.display()))
    }
}
