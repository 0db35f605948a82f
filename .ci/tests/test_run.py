"""Runs `.ci/run` with steps that only note that they have run, and checks the lists and the inputs of the real steps."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

CI = Path(__file__).resolve().parents[1]
ROOT = CI.parent
STEPS = """
gate=(always one)
release=(one) beside_release=(two) undisturbed=(three)
declare -A title+=([programs]=Programs [always]=Always [one]=One [two]=Two [three]=Three)
keep_results "one two" notes.md
keep_results three notes.md code
programs() { :; }
always() { echo always >> target/ran; }
one() { [[ ! -e target/edits ]] || echo edited > code/lib.rs; echo one >> target/ran; }
two() { choose_seed; [[ ! -e target/broken ]]; echo two >> target/ran; }
three() { echo three >> target/ran; }
"""
ALL = ["one", "three", "two"]


class Results(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.folder / "first"
        shutil.copytree(CI, self.root / ".ci")
        (self.root / ".ci/gate").write_text("")
        (self.root / ".ci/release").write_text(STEPS)
        (self.root / ".ci/survey").write_text("")
        (self.root / ".gitignore").write_text("target")
        (self.root / "code").mkdir()
        (self.root / "code/lib.rs").write_text("first")
        (self.root / "target").mkdir()
        self.set_compiler("1.0")
        self.git("init")
        self.git("add", ".")
        self.git("commit", "--message=Begin")

    def set_compiler(self, version):
        (self.folder / "rustc").write_text(f"#!/bin/sh\necho {version}")
        (self.folder / "rustc").chmod(0o755)

    def git(self, *arguments):
        git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
        return subprocess.check_output([*git, *arguments], cwd=self.root, text=True, stderr=subprocess.STDOUT).strip()

    def check(self, *arguments, **variables):
        """Returns the exit code and the steps that have run to their end, in alphabetical order."""
        (self.root / "target").mkdir(exist_ok=True)
        (self.root / "target/ran").write_text("")
        environment = {
            "CARGO_TARGET_DIR": str(self.root / "target"),
            "XDG_CACHE_HOME": str(self.folder / "cache"),
            "PATH": f"{self.folder}:{os.environ['PATH']}",
        }
        command = [self.root / ".ci/run", *arguments]
        done = subprocess.run(command, capture_output=True, text=True, env=environment | variables)
        self.printed = done.stdout
        return done.returncode, sorted((self.root / "target/ran").read_text().split())

    def test_a_second_run_repeats_only_what_has_failed(self):
        (self.root / "target/broken").touch()
        self.assertEqual(self.check("release"), (1, ["one", "three"]))
        self.assertRegex(self.printed, r"two +FAILED")
        seed = re.search(r"FIRST_SEED=\d+ ", self.printed)[0]
        (self.root / "target/broken").unlink()
        self.assertEqual(self.check("release"), (0, ["two"]))
        self.assertIn(seed, self.printed)

    def test_a_result_outlasts_a_commit_an_ignored_file_and_its_checkout(self):
        (self.root / "code/lib.rs").write_text("second")
        self.assertEqual(self.check("release"), (0, ALL))
        self.assertEqual(self.git("status", "--porcelain"), "M code/lib.rs")
        (self.root / "notes.md").write_text("A note.")
        self.git("add", ".")
        self.git("commit", "--message=Next")
        self.git("clone", ".", "../second")
        self.root = self.folder / "second"
        self.assertEqual(self.check("release"), (0, []))

    def test_any_change_of_a_file_repeats_the_steps_that_read_it(self):
        self.check("release")
        code = self.root / "code"
        changes = {
            "edited": lambda: (code / "lib.rs").write_text("second"),
            "executable": lambda: (code / "lib.rs").chmod(0o755),
            "added": lambda: (code / "new file.rs").touch(),
            "renamed": lambda: (code / "new file.rs").rename(code / "other.rs"),
            "deleted": lambda: (code / "lib.rs").unlink(),
        }
        for name, change in changes.items():
            change()
            self.assertEqual(self.check("release"), (0, ["one", "two"]), name)

    def test_another_compiler_or_setting_repeats_all_steps(self):
        self.check("release")
        self.assertEqual(self.check("release", SEEDS="1"), (0, ALL))
        self.assertEqual(self.check("release", RUSTFLAGS="--cfg loom"), (0, ALL))
        self.set_compiler("1.1")
        self.assertEqual(self.check("release"), (0, ALL))

    def test_a_named_step_runs_again_and_its_failure_replaces_its_result(self):
        self.check("release")
        self.assertEqual(self.check("one"), (0, ["one"]))
        (self.root / "target/broken").touch()
        self.assertEqual(self.check("two"), (1, []))
        self.assertEqual(self.check("release"), (1, []))

    def test_a_file_that_changes_during_a_step_leaves_no_result(self):
        (self.root / "target/edits").touch()
        self.check("one")
        (self.root / "target/edits").unlink()
        self.assertEqual(self.check("changed", "one"), (0, ["one"]))
        (self.root / "code/lib.rs").write_text("first")
        self.assertEqual(self.check("changed", "one"), (0, ["one"]))

    def test_the_gate_always_runs_a_step_that_keeps_no_result(self):
        self.assertEqual(self.check(), (0, ["always", "one"]))
        self.assertEqual(self.check(), (0, ["always"]))


class RealSteps(unittest.TestCase):
    TEXT = "".join((CI / name).read_text() for name in ["gate", "release", "survey"])
    STEPS = sorted(re.findall(r"(?m)^    \[(\w+)\]=", TEXT))

    def test_each_step_belongs_to_one_command(self):
        lists = re.findall(r"(?m)^ *(?:gate|beside|release|beside_release|undisturbed|survey)=\((.*)\)$", self.TEXT)
        self.assertEqual(sorted([*" ".join(lists).split(), "programs"]), self.STEPS)

    def test_each_step_runs_in_a_workflow(self):
        workflows = "".join(path.read_text() for path in (ROOT / ".github/workflows").iterdir())
        commands = re.findall(r"(?:\.ci/run|steps:|like the steps) ([a-z_ ]+)", workflows)
        # These only order the steps of the gate.
        self.assertEqual(set(self.STEPS) - set(" ".join(commands).split()), {"begin", "finish"})

    def test_no_rust_file_that_a_step_reads_names_a_file_that_it_ignores(self):
        everything = self.inputs("format")
        named = {file: self.named_by(file, everything) for file in everything if file.endswith(".rs")}
        for step in self.STEPS:
            inputs = self.inputs(step)
            missed = {file: named[file] - inputs for file in inputs & named.keys() if named[file] - inputs}
            self.assertEqual(missed, {}, step)

    def inputs(self, step):
        return set(subprocess.check_output([CI / "run", "inputs", step], text=True).splitlines())

    def named_by(self, file, everything):
        """Returns the files that a string with `../` in this file leads to, from its folder or from one above it."""
        if not (ROOT / file).exists():
            return set()
        paths = re.findall(r'"/?((?:\.\./)+[\w./-]+)"', (ROOT / file).read_text())
        found = set()
        for path in paths:
            places = [os.path.normpath(folder / path) for folder in Path(file).parents]
            found.update([place for place in places if place in everything][:1])
        return found


if __name__ == "__main__":
    unittest.main()
