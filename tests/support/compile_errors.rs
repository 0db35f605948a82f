//! Compares the errors of programs that misuse the macro with the expected text beside each.
//!
//! The programs are checked against the libraries that the tests have built; `trybuild` would build all of those again.

use std::{
    collections::BTreeSet,
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use serde_json::Value;

const LIBRARIES: [&str; 4] = ["actor_core", "actor_testkit", "distributed_actor", "serde"];
const FOLDER: &str = env!("CARGO_MANIFEST_DIR");

/// Checks the programs in a folder of this package, and returns their number. `cargo test` with the arguments
/// `selection` builds their libraries.
pub(crate) fn check_folder(folder: &str, selection: &[&str]) -> usize {
    let libraries = libraries(selection);
    let programs = programs(&Path::new(FOLDER).join(folder));
    let share = programs.len().div_ceil(thread::available_parallelism().unwrap().get());
    let check_all = |programs: &[PathBuf]| programs.iter().filter(|program| !check(program, &libraries)).count();
    let wrong: usize = thread::scope(|scope| {
        let threads: Vec<_> = programs.chunks(share).map(|share| scope.spawn(|| check_all(share))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).sum()
    });
    assert_eq!(wrong, 0, "programs have other errors than expected");
    programs.len()
}

/// Returns the arguments with which `rustc` finds the libraries.
fn libraries(selection: &[&str]) -> Vec<String> {
    let mut cargo = Command::new(env!("CARGO"));
    // Build scripts watch these variables, and would run again.
    for (name, _) in
        env::vars().filter(|(name, _)| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_"))
    {
        cargo.env_remove(name);
    }
    cargo.args(["test", "--no-run", "--message-format=json"]).args(selection);
    let output = cargo.current_dir(Path::new(FOLDER).join("../..")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let mut arguments = BTreeSet::new();
    for line in String::from_utf8(output.stdout).unwrap().lines() {
        let built: Value = serde_json::from_str(line).unwrap();
        let Some(name) = built["target"]["name"].as_str() else { continue };
        for file in built["filenames"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            // Each crate has a folder of its own.
            arguments.insert(format!("-Ldependency={}", Path::new(file).parent().unwrap().display()));
            if LIBRARIES.contains(&name) {
                arguments.insert(format!("--extern={name}={file}"));
            }
        }
    }
    arguments.into_iter().collect()
}

fn programs(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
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
    let errors = portable(&String::from_utf8_lossy(&output.stderr));
    let file = program.with_extension("stderr");
    if env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(&file, &errors).unwrap();
    }
    // The compiler's hints differ between its versions, so only the gate compares them.
    let is_whole = env::var_os("WHOLE_ERRORS").is_some();
    let counts = |line: &&str| is_whole || line.starts_with("error");
    let is_expected = fs::read_to_string(&file)
        .is_ok_and(|expected| expected.lines().filter(counts).eq(errors.lines().filter(counts)));
    if !is_expected {
        println!("{} differs from:\n\n{errors}", file.display());
    }
    is_expected
}

/// Removes what depends on the machine, and the excerpts of other files than the program, which change with each edit.
fn portable(errors: &str) -> String {
    let mut text = String::new();
    let mut is_elsewhere = false;
    for line in errors.lines() {
        let rest = line.trim_start_matches(|letter: char| letter == ' ' || letter.is_ascii_digit());
        if let Some(place) = rest.strip_prefix("--> ").or_else(|| rest.strip_prefix("::: ")) {
            is_elsewhere = !place.starts_with("tests") && !place.starts_with("ui");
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
