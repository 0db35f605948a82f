"""Shows that the checks of `benches/figures` can fail. The tests work on a copy, whose programs only print numbers."""

import json
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TABLE = """
[tables.new]
row_is = "work"
rounds = 3
run = '''{run}'''
rows = [["new-a", "ns", "less", "A"]]
"""


class Figures(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "benches", self.root / "benches", ignore=shutil.ignore_patterns("target", "src"))
        (self.root / "docs").mkdir()
        for name in ["README.md", "docs/benchmarks.md", "docs/benchmarks.svg", "docs/load.svg", "docs/speed.svg"]:
            shutil.copy(ROOT / name, self.root / name)
        git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
        for arguments in [["init"], ["commit", "--allow-empty", "--message=Begin"]]:
            subprocess.run([*git, *arguments], cwd=self.root, check=True, capture_output=True)

    def figures(self, *arguments, fails_with=None):
        done = subprocess.run([self.root / "benches/figures", *arguments], capture_output=True, text=True)
        self.assertEqual(done.returncode, 1 if fails_with else 0, done.stderr)
        self.assertIn(fails_with or "", done.stderr)
        return done.stdout

    def replace(self, name, old, new):
        text = (self.root / name).read_text()
        self.assertIn(old, text)
        (self.root / name).write_text(text.replace(old, new, 1))

    def add_table(self, run):
        self.replace("benches/tables.toml", "[tables.local]", TABLE.format(run=run) + "[tables.local]")
        self.replace("docs/benchmarks.md", "## Measuring", "<!-- new: begin --><!-- new: end -->\n## Measuring")

    def test_an_edited_block_fails_until_it_is_written_again(self):
        charts = [(f"docs/{name}.svg", '"figure">') for name in ["benchmarks", "load", "speed"]]
        for name, old in [("README.md", "| kameo | "), ("docs/benchmarks.md", "| **"), *charts]:
            self.replace(name, old, old + "1")
            self.figures("check", fails_with=name)
            self.figures("write")
            self.figures("check")

    def test_a_typed_table_fails(self):
        self.replace("docs/benchmarks.md", "## Measuring", "| | ns |\n|---|---:|\n| call | 1 |\n")
        self.figures("check", fails_with="outside of a generated block")

    def test_a_block_without_its_marks_fails(self):
        self.replace("README.md", "<!-- summary: end -->", "")
        self.figures("check", fails_with="summary: begin")

    def test_a_table_needs_no_marks_only_if_it_is_listed_as_outside_the_manual(self):
        self.figures("check")
        self.assertIn("| Savina benchmark (seconds; less is better) |", self.figures("show", "savina"))
        self.replace("benches/tables.toml", '"savina", "scale"', '"scale"')
        self.figures("check", fails_with="no document has the marks for savina")

    def test_a_new_table_shows_the_median_and_the_best(self):
        self.add_table(r"printf 'new-a\tother\t7\nnew-a\tdistributed-actor\t%s.55\n' $((10 ** ROUND))")
        self.figures("check", fails_with="the table new")
        self.figures("measure", "new")
        text = (self.root / "docs/benchmarks.md").read_text()
        self.assertIn(
            "| work (ns; less is better) | distributed-actor | other |\n|---|---:|---:|\n| A | 10.6 | **7** (1.51) |", text
        )

    def test_the_ratios_within_rounds_decide_which_figure_is_best(self):
        self.add_table(r"a=(1 20 30) b=(2 40 3); printf 'new-a\tdistributed-actor\t%s\nnew-a\tx\t%s\n' ${a[ROUND]} ${b[ROUND]}")
        self.figures("measure", "new")
        self.assertIn("| A | **20** | 3 (0.500) |", (self.root / "docs/benchmarks.md").read_text())

    def test_figures_within_a_sixth_tie_unless_they_are_exact(self):
        self.add_table(r"printf 'new-a\tdistributed-actor\t100\nnew-a\tx\t90\nnew-a\ty\t110\nnew-a\tz\t120\n'")
        self.figures("measure", "new")
        page = self.root / "docs/benchmarks.md"
        self.assertIn("| A | **100** | **90** (1.11, tie) | 110 (0.909, tie) | 120 (0.833) |", page.read_text())
        self.replace("benches/tables.toml", '"new-a", "ns"', '"new-a", "functions"')
        self.figures("write")
        self.assertIn("| A | 100 | **90** (1.11) | 110 (0.909) | 120 (0.833) |", page.read_text())

    def test_a_row_with_fewer_rounds_is_left_out_of_the_later_ones(self):
        self.add_table(r"echo $ROWS >> asked; printf '%s\tdistributed-actor\t1\n' $ROWS")
        self.replace("benches/tables.toml", '"less", "A"]', '"less", "A"], ["new-b", "ns", "less", "B", 2]')
        self.figures("measure", "new")
        self.assertEqual((self.root / "asked").read_text(), "new-a new-b\nnew-a new-b\nnew-a\n")
        self.assertIn("Medians of 2 or 3 rounds", (self.root / "docs/benchmarks.md").read_text())

    def test_a_relative_table_divides_by_the_first_row_of_each_round(self):
        self.add_table(r"a=(2 40 3) b=(1 20 30); printf '%s\tdistributed-actor\t%s\n' new-a ${a[ROUND]} new-b ${b[ROUND]}")
        self.replace("benches/tables.toml", '"less", "A"]]', '"less", "A"], ["new-b", "ns", "less", "B"]]\nrelative = true')
        self.figures("measure", "new")
        self.assertIn("| A | 1 |\n| B | 0.500 |", (self.root / "docs/benchmarks.md").read_text())

    def test_a_table_from_another_machine_names_it(self):
        self.replace("benches/data/overload.json", '"machine": "', '"machine": "an abacus and ')
        self.figures("write")
        overload = (self.root / "docs/benchmarks.md").read_text().split("<!-- overload: ")[1]
        self.assertIn("on an abacus", overload)

    def test_a_row_whose_winner_depends_on_the_machine_has_none(self):
        self.add_table(r"printf 'new-a\tdistributed-actor\t1\nnew-a\tx\t2\n'")
        self.replace("benches/tables.toml", "no_winner = [", 'no_winner = ["new-a", ')
        self.figures("measure", "new")
        self.assertIn("| A | 1 | 2 (0.500) |", (self.root / "docs/benchmarks.md").read_text())

    def test_a_failed_measurement_writes_no_figures(self):
        self.add_table("RUN")
        previous = "RUN"
        for run, error in [("exit 3", "failed"), (": quiet", "no figure"), (r"printf 'new-a\tx\tnan\n'", "expected a row")]:
            self.replace("benches/tables.toml", f"'''{previous}'''", f"'''{run}'''")
            self.figures("measure", "new", fails_with=error)
            self.assertFalse((self.root / "benches/data/new.json").exists())
            previous = run

    def test_a_failed_round_is_repeated_only_if_its_table_says_so(self):
        self.add_table(r"printf 'new-a\tdistributed-actor\t5\n'; [[ -e tried$ROUND ]] || { touch tried$ROUND; exit 1; }")
        self.figures("measure", "new", fails_with="failed")
        self.replace("benches/tables.toml", "[tables.new]", "[tables.new]\nattempts = 2")
        self.figures("measure", "new")
        figures = json.loads((self.root / "benches/data/new.json").read_text())["figures"]
        self.assertEqual(figures["new-a"]["distributed-actor"], [5, 5, 5])

    def readme_with_rate(self, table, row, column, factor):
        """Returns the README's text, if a contender has this multiple of our rate in one row."""
        file = self.root / f"benches/data/{table}.json"
        data = json.loads(file.read_text())
        figures = data["figures"][row]
        figures[column] = [rate * factor for rate in figures["distributed-actor"]]
        file.write_text(json.dumps(data))
        self.figures("write")
        return " ".join((self.root / "README.md").read_text().split())

    def test_the_readme_and_its_chart_describe_the_worst_local_cell(self):
        text = self.readme_with_rate("grid", "grid/ask/8/1/socket", "kameo", 10)
        self.assertIn("| 0.10 | 8 tasks call one actor, and the method awaits a socket |", text)
        self.assertIn("8 tasks call one actor", (self.root / "docs/speed.svg").read_text())

    def test_the_chart_describes_the_best_remote_cell(self):
        self.readme_with_rate("remote-grid", "remote-grid/cloned/ask/32/32/download:250000", "tarpc", 0.01)
        self.assertIn("32 clients each download", (self.root / "docs/speed.svg").read_text())

    def test_each_cell_has_words_of_its_own(self):
        script = "from report import tables, words\nfor row in tables.TABLES[input()].rows: print(words.describe(row.title))"
        for table, cells in [("grid", 111), ("remote-grid", 112)]:
            output = subprocess.check_output(["python3", "-c", script], input=table, cwd=self.root / "benches", text=True)
            self.assertEqual(len(set(output.splitlines())), cells)

    def test_a_goal_for_several_rows_judges_their_worst_or_their_median(self):
        self.add_table(r"printf '%s\tdistributed-actor\t%s\n' new-a 1 new-b 5")
        self.replace("benches/tables.toml", '"less", "A"]', '"less", "A"], ["new-b", "ns", "less", "B"]')
        (self.root / "benches/goals.txt").write_text("new-.* | >= 2 |\nnew-.* | <= 4 |\nmedian of new-.* | >= 2 |\n")
        output = self.figures("try", "new")
        self.assertIn(">= 2: 1, MISSED (new-a, the worst of 2)", output)
        self.assertIn("<= 4: 5, MISSED (new-b, the worst of 2)", output)
        self.assertIn(">= 2: 3, met (the median of 2)", output)

    def test_a_goal_that_matches_no_row_fails(self):
        (self.root / "benches/goals.txt").write_text("nothing/.* | >= 1 |\n")
        self.figures("check", fails_with="names no row")

    def test_the_readme_names_the_worst_row_beside_tonic(self):
        text = self.readme_with_rate("remote", "remote-1m", "tonic", 20)
        self.assertIn("| 0.05 | 1 MiB there and back, 16 calls in flight |", text)

    def speed(self, count, recorded, released, fails_with=None):
        file = self.root / "benches/data/instructions.json"
        data = json.loads(file.read_text())
        data["figures"]["count-local"]["distributed-actor"] = [recorded]
        file.write_text(json.dumps(data))
        (self.root / "benches/released.toml").write_text(f'version = "1.0.0"\n[counts]\n{released}')
        (self.root / "benches/sources/count_instructions.py").write_text(f"print('count-local\\tdistributed-actor\\t{count}')")
        self.figures("speed", "count-local", fails_with=fails_with)

    def count_without_building(self):
        self.replace("benches/tables.toml", 'instructions]\nbuild = "cargo build', 'instructions]\nbuild = ":')
        self.replace("benches/tables.toml", '"getconf GNU_LIBC_VERSION", "valgrind --version | tr - \' \'"', "")

    def test_the_speed_check_fails_from_five_percent(self):
        self.count_without_building()
        for count, error in [(500, None), (1049, None), (1050, "count-local: at least 5% more instructions than at")]:
            self.speed(count, 1000, "count-local = 2000", fails_with=error)

    def test_new_records_do_not_hide_a_rise_since_the_release(self):
        self.count_without_building()
        self.speed(1049, 1049, "count-local = 1000")
        self.speed(1050, 1050, "count-local = 1000", fails_with="than in release 1.0.0")
        self.speed(1050, 1050, 'count-local = { count = 1000, reason = " " }', fails_with="than in release")
        self.speed(1050, 1050, 'count-local = { count = 1000, reason = "a check" }')
        self.speed(1200, 1050, 'count-local = { count = 1000, reason = "a check" }', fails_with="than at commit")
        self.speed(1000, 1000, "", fails_with="lacks count-local")


if __name__ == "__main__":
    unittest.main()
