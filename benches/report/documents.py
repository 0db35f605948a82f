"""Puts the tables into the documents, between `<!-- name: begin -->` and `<!-- name: end -->`."""

import difflib
import re
import statistics

from . import chart, grid, load_chart, markdown, speed_chart
from .tables import OUTSIDE_MANUAL, ROOT, TABLES, Data, Failure

DOCUMENTS = ["README.md", "docs/benchmarks.md"]
BLOCK = re.compile(r"<!-- ([\w-]+): begin -->.*?<!-- \1: end -->", re.DOTALL)
# A mark without its partner, or a column of numbers.
STRAY = re.compile(r"^.*(<!-- [\w-]+: (begin|end) -->|-: *\|).*$", re.MULTILINE)


def write() -> None:
    for path, text in generated().items():
        (ROOT / path).write_text(text)


def check() -> None:
    differences = [
        line
        for path, text in generated().items()
        for line in difflib.unified_diff(
            (ROOT / path).read_text().split("\n"), text.split("\n"), path, "benches/data", n=0, lineterm=""
        )
    ]
    if differences:
        raise Failure("\n".join([*differences, "the documents differ from the data files: run `benches/figures write`"]))
    print(f"all {len(TABLES) - len(OUTSIDE_MANUAL)} tables of figures in the documents equal their data files")


def generated() -> dict[str, str]:
    """Returns the text that each file should have."""
    data = {name: Data.load(table) for name, table in TABLES.items()}
    machine = statistics.mode(one.machine for one in data.values())
    blocks = {name: markdown.table(table, data[name], machine) for name, table in TABLES.items()}
    blocks["machine"] = markdown.paragraph(f"Unless a table names another machine, it was measured on {machine}.")
    blocks["summary"] = markdown.summary()
    files, placed = {}, set()
    for path in DOCUMENTS:
        text = (ROOT / path).read_text()
        names = set(BLOCK.findall(text))
        if unknown := names - blocks.keys():
            raise Failure(f"{path}: benches/tables.toml does not define {', '.join(sorted(unknown))}")
        if stray := STRAY.search(BLOCK.sub("", text)):
            raise Failure(f"{path}: this line is outside of a generated block: {stray[0]}")
        placed |= names
        files[path] = BLOCK.sub(lambda old: f"<!-- {old[1]}: begin -->\n\n{blocks[old[1]]}\n\n<!-- {old[1]}: end -->", text)
    if missing := blocks.keys() - placed - set(OUTSIDE_MANUAL):
        raise Failure(f"no document has the marks for {', '.join(sorted(missing))}")
    spreads = {"Local calls": grid.spread(TABLES["grid"]), "Remote calls": grid.spread(TABLES["remote-grid"])}
    return files | {
        "docs/benchmarks.svg": chart.of_table(TABLES["remote"]),
        "docs/load.svg": load_chart.of_table(TABLES["overload"]),
        "docs/speed.svg": speed_chart.of_grids(spreads),
    }
