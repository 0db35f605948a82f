//! The macro's error messages: `ui/` has one program for each misuse, with the expected text beside it.
//!
//! `UPDATE_EXPECT=1 cargo test --workspace --test macro_errors` writes the texts anew. The programs are checked against the
//! libraries that the tests have built; `trybuild` would build all of those again.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use serde_json::Value;

const LIBRARIES: [&str; 4] = ["actor_core", "actor_testkit", "distributed_actor", "serde"];
const WITH_OPTIONAL_PARTS: bool = cfg!(feature = "optional");
const FOLDER: &str = env!("CARGO_MANIFEST_DIR");

#[test]
fn each_misuse_is_an_error_that_says_what_to_write_instead() {
    let (libraries, programs) = (libraries(), programs(&Path::new(FOLDER).join("tests/ui")));
    assert!(programs.len() >= 40, "{programs:?}");
    let share = programs.len().div_ceil(thread::available_parallelism().unwrap().get());
    let check_all = |programs: &[PathBuf]| programs.iter().filter(|program| !check(program, &libraries)).count();
    let wrong: usize = thread::scope(|scope| {
        let threads: Vec<_> = programs.chunks(share).map(|share| scope.spawn(|| check_all(share))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).sum()
    });
    assert_eq!(wrong, 0, "programs have other errors than expected");
}

/// Returns the arguments with which `rustc` finds the libraries.
fn libraries() -> Vec<String> {
    let mut cargo = Command::new(env!("CARGO"));
    // Build scripts watch these variables, and would run again.
    for (name, _) in
        env::vars().filter(|(name, _)| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_"))
    {
        cargo.env_remove(name);
    }
    cargo.args(["test", "--test", "macro_errors", "--no-run", "--message-format=json"]);
    cargo.args(WITH_OPTIONAL_PARTS.then_some("--workspace"));
    let output = cargo.current_dir(Path::new(FOLDER).join("../..")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let mut arguments = Vec::new();
    for line in String::from_utf8(output.stdout).unwrap().lines() {
        let built: Value = serde_json::from_str(line).unwrap();
        if let Some(name) = built["target"]["name"].as_str().filter(|name| LIBRARIES.contains(name))
            && let Some(file) = built["filenames"][0].as_str()
        {
            arguments.push(format!("-Ldependency={}", Path::new(file).parent().unwrap().display()));
            arguments.push(format!("--extern={name}={file}"));
        }
    }
    arguments
}

fn programs(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let paths = paths.filter(|path| WITH_OPTIONAL_PARTS || !(path.ends_with("process") || path.ends_with("protobuf")));
    let paths = paths.flat_map(|path| if path.is_dir() { programs(&path) } else { vec![path] });
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "rs")).collect()
}

/// Returns `true` if the program has the expected errors.
fn check(program: &Path, libraries: &[String]) -> bool {
    let mut rustc = Command::new(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
    rustc.args([
        "--edition=2024",
        "--emit=metadata",
        "--color=never",
        "--verbose",
        "--diagnostic-width=140",
        "-Adead_code",
    ]);
    rustc.args(["--out-dir", env!("CARGO_TARGET_TMPDIR")]).args(libraries);
    let output = rustc.arg(program.strip_prefix(FOLDER).unwrap()).current_dir(FOLDER).output().unwrap();
    assert!(!output.status.success(), "{} compiles", program.display());
    let (errors, file) = (portable(&String::from_utf8_lossy(&output.stderr)), program.with_extension("stderr"));
    if WITH_OPTIONAL_PARTS && env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(&file, &errors).unwrap();
    }
    // The compiler's hints list the types of optional parts, so the whole text is compared only when those are built.
    let counts = |line: &&str| WITH_OPTIONAL_PARTS || line.starts_with("error");
    let is_expected = fs::read_to_string(&file)
        .is_ok_and(|expected| expected.lines().filter(counts).eq(errors.lines().filter(counts)));
    if !is_expected {
        println!("{} differs from:\n\n{errors}", file.display());
    }
    is_expected
}

/// Removes what depends on the machine, and the excerpts of other files than the program, which change with each edit.
fn portable(errors: &str) -> String {
    let (mut text, mut is_elsewhere) = (String::new(), false);
    for line in errors.lines() {
        let rest = line.trim_start_matches(|letter: char| letter == ' ' || letter.is_ascii_digit());
        if let Some(place) = rest.strip_prefix("--> ").or_else(|| rest.strip_prefix("::: ")) {
            is_elsewhere = !place.starts_with("tests");
        } else if !rest.starts_with(['|', '.']) {
            is_elsewhere = false;
        }
        let is_summary =
            ["error: aborting", "For more information", "Some errors have"].iter().any(|start| line.starts_with(start));
        let counts_others = rest.starts_with("and ") && rest.ends_with(" others");
        // The messages of other crates are listed if a member of the workspace happens to use them.
        let is_foreign = ["prost_", "tonic_"].iter().any(|start| rest.starts_with(start));
        if !is_elsewhere && !is_summary && !counts_others && !is_foreign {
            // The width of the margin depends on the line numbers of all excerpts.
            let line = if rest.starts_with('|') { rest } else { line.trim() };
            text += &if line.contains("tests\\") { line.replace('\\', "/") } else { line.into() };
            text.push('\n');
        }
    }
    text.trim_end().to_owned() + "\n"
}
