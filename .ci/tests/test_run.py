"""Runs `.ci/run` with steps that only note that they have run, and checks that each real step belongs to a command."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

CI = Path(__file__).parents[1]
STEPS = """
release=(one two three)
title+=([one]=One [two]=Two [three]=Three)
one() { echo one >> target/ran; }
two() { choose_seed; [[ ! -e target/broken ]]; echo two >> target/ran; }
three() { echo three >> target/ran; }
"""


class Release(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(CI, self.root / ".ci")
        (self.root / ".ci/release").write_text(STEPS)
        (self.root / ".gitignore").write_text("target")
        (self.root / "target").mkdir()
        self.git("init")
        self.git("add", ".")
        self.git("commit", "--message=Begin")

    def git(self, *arguments):
        git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
        return subprocess.check_output([*git, *arguments], cwd=self.root, text=True, stderr=subprocess.STDOUT).strip()

    def release(self, *arguments):
        """Returns the exit code and the steps that have run to their end."""
        (self.root / "target/ran").write_text("")
        environment = os.environ | {"CARGO_TARGET_DIR": str(self.root / "target")}
        command = [self.root / ".ci/run", "release", *arguments]
        done = subprocess.run(command, capture_output=True, text=True, env=environment)
        self.printed = done.stdout
        return done.returncode, (self.root / "target/ran").read_text().split()

    def test_a_second_run_repeats_only_what_has_failed(self):
        (self.root / "target/broken").touch()
        self.assertEqual(self.release(), (1, ["one", "three"]))
        self.assertRegex(self.printed, r"two +FAILED")
        seed = re.search(r"FIRST_SEED=\d+ ", self.printed)[0]
        (self.root / "target/broken").unlink()
        self.assertEqual(self.release(), (0, ["two"]))
        self.assertIn(seed, self.printed)

    def test_another_commit_or_a_changed_file_repeats_all_steps(self):
        self.release()
        self.git("commit", "--allow-empty", "--message=Next")
        self.assertEqual(self.release(), (0, ["one", "two", "three"]))
        (self.root / "new").touch()
        for _ in range(2):
            self.assertEqual(self.release(), (1, ["one", "two", "three"]))

    def test_going_on_at_a_step_lists_the_earlier_ones_with_their_commits(self):
        self.assertEqual(self.release("three"), (1, ["three"]))
        self.release()
        first = self.git("rev-parse", "--short", "HEAD")
        self.git("commit", "--allow-empty", "--message=Next")
        self.assertEqual(self.release("two"), (1, ["two", "three"]))
        self.assertRegex(self.printed, rf"one +stale +{first} +\d+ s")

    def test_each_step_is_in_the_gate_or_in_the_release_check(self):
        text = (CI / "gate").read_text() + (CI / "release").read_text()
        listed = " ".join(re.findall(r"(?m)^(?:gate|beside|release)=\((.*)\)$", text)).split()
        self.assertEqual(sorted(listed), sorted(re.findall(r"(?m)^    \[(\w+)\]=", text)))


if __name__ == "__main__":
    unittest.main()
