//! `assert_compatible`: its verdicts, and its file.

mod approvals;
mod draws;
mod files;
mod table;
mod versions;

use std::{
    path::{Path, PathBuf},
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

use actor_testkit::__private::Update;

/// `check_compatible` for one version of an actor or a protocol.
type Check = fn(&Path, Update) -> Result<(), String>;

/// A path in a new folder, which is removed with this value.
struct Scratch(PathBuf);

impl Scratch {
    fn new() -> Self {
        static NEXT: AtomicUsize = AtomicUsize::new(0);
        let folder = format!("compatibility-{}-{}", std::process::id(), NEXT.fetch_add(1, Relaxed));
        Self(Path::new(env!("CARGO_TARGET_TMPDIR")).join(folder).join("api.txt"))
    }

    fn of(version: Check) -> Self {
        let file = Self::new();
        version(&file.0, Update::IfCompatible).unwrap();
        file
    }

    fn text(&self) -> String {
        std::fs::read_to_string(&self.0).unwrap()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(self.0.parent().unwrap());
    }
}

/// Returns the message if the file of `old` cannot be written again for `new` without force.
fn verdict(old: Check, new: Check) -> Result<(), String> {
    new(&Scratch::of(old).0, Update::IfCompatible)
}
