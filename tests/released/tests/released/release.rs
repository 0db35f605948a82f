//! The releases of `releases.txt`, and their fixtures.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Release(&'static str);

impl Release {
    /// The oldest comes first.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        include_str!("../../releases.txt").lines().map(|line| Self(line.split(' ').next().unwrap()))
    }

    pub(crate) fn last() -> Self {
        Self::all().last().unwrap()
    }

    /// Returns `true` if this is the release with that version, or a later one.
    pub(crate) fn is_since(self, version: &str) -> bool {
        let position = |version| Self::all().position(|release| release.0 == version).unwrap();
        position(self.0) >= position(version)
    }

    /// Returns the text of a fixture. With `WRITE_FIXTURES` set, a missing one of the last release is made by `write`, which
    /// runs that release.
    pub(crate) async fn fixture(self, name: &str, write: impl AsyncFnOnce() -> String) -> String {
        let file = self.folder().join(name);
        if env::var_os("WRITE_FIXTURES").is_some() && self == Self::last() && !file.exists() {
            fs::create_dir_all(self.folder()).unwrap();
            fs::write(&file, write().await).unwrap();
        }
        fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}; see RELEASING.md", file.display()))
    }

    pub(crate) fn folder(self) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").join(self.0)
    }
}
