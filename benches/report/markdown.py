"""Figures as Markdown."""

import statistics
import textwrap
from dataclasses import replace

from . import grid as cell_grid
from .tables import BY_HAND, OURS, TABLES, Data, Row, Table
from .words import describe


def table(table: Table, data: Data, usual_machine: str = "") -> str:
    """Returns a table with a column for each contender. It names its machine, unless that is the usual one."""
    found = dict.fromkeys(column for row in table.rows for column in data.figures[row.id])
    if not found:
        return f"This table has no recorded figures. `benches/figures measure {table.name}` measures them."
    origin_and_versions = f"{origin(data, usual_machine)} Versions: {', '.join(data.versions)}."
    if table.shapes:
        paragraphs = [paragraph(cell_grid.summary(table, data)), paragraph(origin_and_versions)]
        return "\n\n".join(["\n".join(cell_grid.lines(table, data)), *paragraphs])
    columns = sorted(found, key=lambda column: (column != OURS, column not in BY_HAND))
    rows = table.rows
    if table.relative:
        data = data.relative_to(rows[0])
        rows = [replace(row, unit="relative to the first row") for row in rows]
    lines = [(row, cells(row, data, columns)) for row in rows]
    return f"{grid(table.row_is, columns, lines)}\n\n{paragraph(origin_and_versions)}"


def cells(row: Row, data: Data, columns: list[str]) -> list[str]:
    """Returns the figures of these columns, with their ratios in brackets. The best figure and its ties are bold."""
    medians = data.medians(row)
    texts = {column: digits(medians[column]) for column in columns if column in medians}
    for winner in data.winners(row, list(texts)):
        texts[winner] = f"**{texts[winner]}**"
    for column, ratio in data.ratios(row).items():
        texts[column] += f" ({digits(ratio)}{', tie' if row.is_tie(ratio, 1) else ''})"
    return [texts.get(column, "") for column in columns]


def summary() -> str:
    """Returns the README's table."""
    remote = "[Remote calls](docs/benchmarks.md#a-grid-of-remote-workloads)"
    local = "[Local calls](docs/benchmarks.md#a-grid-of-local-workloads)"
    lines = [
        ("[Remote calls of one method](docs/benchmarks.md#remote-calls)", "tonic", rates_of_rows("remote", "tonic")),
        (remote, "tarpc", rates_of_cells("remote-grid", "tarpc")),
        ("Remote calls, with one worker thread", "tarpc", rates_of_cells("remote-grid-one-worker", "tarpc")),
        ("Remote calls", "the limit", rates_of_cells("remote-grid", "the limit")),
        (local, "kameo", rates_of_cells("grid", "kameo")),
    ]
    head = ["| workloads | beside | median | worst | the worst case |", "|---|---|---:|---:|---|"]
    return "\n".join(head + [summary_line(*line) for line in lines])


def summary_line(title: str, peer: str, rates: dict[str, float]) -> str:
    worst = min(rates, key=rates.__getitem__)
    median = statistics.median(rates.values())
    return f"| {title} | {peer} | {cell_grid.times(median)} | {cell_grid.times(rates[worst])} | {worst} |"


def rates_of_cells(name: str, column: str) -> dict[str, float]:
    """Returns our rate over this column's in a grid, by the description of each cell."""
    rates = cell_grid.over(column, TABLES[name], Data.load(TABLES[name]))
    return {describe(title): rate for title, rate in rates.items()}


def rates_of_rows(name: str, column: str) -> dict[str, float]:
    """Returns our rate over this column's, by the title of each row that has rates."""
    source = TABLES[name].only([row.id for row in TABLES[name].rows if row.better == "more"])
    return cell_grid.over(column, source, Data.load(source))


def grid(row_is: str, columns: list[str], lines: list[tuple[Row, list[str]]]) -> str:
    """Names the unit and what is better once if all rows agree, and otherwise in each row."""
    scales = [f"{row.unit}; {row.better} is better" for row, _ in lines]
    if len(set(scales)) == 1:
        head, bodies = [f"{row_is} ({scales[0]})"], [[row.title, *cells] for row, cells in lines]
    else:
        head, bodies = [row_is, "unit", "better"], [[row.title, row.unit, row.better, *cells] for row, cells in lines]
    rule = "|" + "---|" * len(head) + "---:|" * len(columns)
    first, *others = ("|" + "".join(f" {cell} |" if cell else " |" for cell in cells) for cells in [head + columns, *bodies])
    return "\n".join([first, rule, *others])


def origin(data: Data, usual_machine: str) -> str:
    counts = sorted({len(values) for columns in data.figures.values() for values in columns.values()})
    rounds = " or ".join(str(count) for count in counts)
    commit, _, changes = data.commit.partition(" ")
    how = "One round" if counts == [1] else f"Medians of {rounds} rounds"
    where = "" if data.machine == usual_machine else f", on {data.machine}"
    return f"{how} at commit {f'`{commit}` {changes}'.strip()}{where}."


def paragraph(text: str) -> str:
    return textwrap.fill(text, 140, break_on_hyphens=False)


def digits(figure: float) -> str:
    """Returns three significant digits, or all digits before the point."""
    if figure.is_integer():
        return f"{figure:,.0f}"
    decimals = 2 - int(f"{figure:.2e}".split("e")[1])
    return f"{figure:,.{max(decimals, 0)}f}"
