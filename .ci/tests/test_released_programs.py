"""Checks a small release that needs no library. A call of `old_name` stands for what today's crates no longer have."""

import contextlib
import io
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "python"))

from released_programs import Builder, check, parse_steps  # noqa: E402

FINE = "assert_eq!(1 + 1, 2);"
BROKEN = "old_name(1);"
STEP = "step: Call `drop`.\n\nfile: docs/start.md\n- old_name(\n+ drop(\n"


def page(*codes, marks="rust"):
    text = "```sh\nno Rust\n```\n" + "".join(f"Text.\n\n```{marks}\n{code}\n```\n" for code in codes)
    return {"Cargo.toml": "", "docs/start.md": text}


def example(word):
    source = f'fn main() {{ println!("{word}") }}'
    return {"Cargo.toml": "", "examples/hello.rs": source, "examples/expected/hello.txt": "hello\n"}


class Programs(unittest.TestCase):
    def problems(self, release, steps="", today=None, names=()):
        with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
            return check(release, today or page(), parse_steps(steps), Builder(Path(folder), []), list(names))

    def assert_only_problem(self, problems, part):
        self.assertEqual(len(problems), 1, problems)
        self.assertIn(part, problems[0])

    def test_an_unlisted_program_that_does_not_compile_fails(self):
        self.assert_only_problem(self.problems(page(FINE, BROKEN)), "docs/start.md#2 breaks")

    def test_a_program_that_panics_fails_unless_it_is_not_run(self):
        self.assert_only_problem(self.problems(page("panic!();")), "docs/start.md#1 breaks")
        self.assertEqual(self.problems(page("panic!();", marks="rust,no_run")), [])

    def test_an_example_has_to_print_what_it_did(self):
        self.assertEqual(self.problems(example("hello")), [])
        self.assert_only_problem(self.problems(example("bye")), "examples/hello.rs breaks")

    def test_a_listed_program_passes_with_its_change(self):
        self.assertEqual(self.problems(page(FINE, BROKEN), STEP), [])

    def test_a_change_may_be_needed_only_when_the_program_runs(self):
        self.assertEqual(self.problems(page("fn old_name(_: u8) { panic!() }\nold_name(1);"), STEP.replace("(\n", "(1\n")), [])

    def test_a_listed_program_that_works_without_its_change_fails(self):
        release = page(BROKEN, f"// {BROKEN}")
        self.assert_only_problem(self.problems(release, STEP), "docs/start.md#2 works without the change")
        self.assert_only_problem(self.problems(release, STEP, today=page("drop(1);", "// drop(1);")), "#2 works without")

    def test_a_step_may_build_on_an_earlier_one(self):
        steps = STEP.replace("+ drop(", "+ later_name(") + STEP.replace("old_name", "later_name")
        self.assertEqual(self.problems(page(BROKEN), steps), [])

    def test_a_change_has_to_match_a_program(self):
        self.assert_only_problem(self.problems(page(FINE), STEP.replace("old_name(", "Text.")), "concerns no program")
        with self.assertRaisesRegex(SystemExit, "docs/start.md does not contain"):
            self.problems(page(FINE), STEP)
        with self.assertRaisesRegex(SystemExit, ":2: this line is out of place"):
            self.problems(page(FINE), "step: Call `drop`.\n- old_name(\n")

    def test_a_program_that_equals_one_of_today_is_built_only_if_it_is_named(self):
        self.assertEqual(self.problems(page(BROKEN), today=page(FINE, BROKEN)), [])
        self.assert_only_problem(self.problems(page(BROKEN), today=page(BROKEN), names=["docs"]), "#1 breaks")


if __name__ == "__main__":
    unittest.main()
