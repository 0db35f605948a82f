"""Figures as Markdown."""

import statistics
import textwrap
from dataclasses import replace

from . import grid as cell_grid
from .tables import BY_HAND, OURS, TABLES, Data, Row, Table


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
    """Returns the README's figures."""
    local = grid_summary("Local calls", TABLES["grid"], "a-grid-of-local-workloads", "actor library")
    remote = grid_summary("Remote calls", TABLES["remote-grid"], "a-grid-of-remote-workloads", "RPC library")
    return "\n\n".join([local, remote, cloned_summary(), other_summary()])


def grid_summary(title: str, source: Table, anchor: str, peer_is: str) -> str:
    spread = cell_grid.spread(source)
    return paragraph(
        f"**{title}.** Over [{len(source.rows)} workloads](docs/benchmarks.md#{anchor}), the median is "
        f"{cell_grid.times(spread.median.ratio)} times the rate of the {peer_is} {spread.peer}. "
        f"The best case has {cell_grid.times(spread.best.ratio)} times {spread.peer}'s rate: {spread.best.words}. "
        f"The worst has {cell_grid.times(spread.worst.ratio)} times {spread.peer}'s rate: {spread.worst.words}."
    )


def cloned_summary() -> str:
    def median(table: str, server: str) -> float:
        rates = cell_grid.over("tarpc", TABLES[table], Data.load(TABLES[table]))
        return statistics.median(rate for title, rate in rates.items() if title.split()[0] == server)

    return paragraph(
        f"**A cloned server** has a median of {median('remote-grid', 'cloned'):.2f} times tarpc's rate. "
        f"With one worker thread on each side, it has {median('remote-grid-one-worker', 'cloned'):.2f}."
    )


def other_summary() -> str:
    one_worker = cell_grid.spread(TABLES["remote-grid-one-worker"])
    visits = cell_grid.over("tarpc", TABLES["visit"], Data.load(TABLES["visit"]))
    source = TABLES["remote"].only(["remote-1m"])
    data = Data.load(source)
    ratios = data.ratios(source.rows[0])
    fastest = min(data.peers(source.rows[0]), key=ratios.__getitem__)
    return paragraph(
        f"**Other cases.** With one worker thread on each side, the remote median is {one_worker.median.ratio:.2f} times "
        f"tarpc's rate, and the worst case {one_worker.worst.ratio:.2f}. "
        f"A client that starts, calls once and shuts down has {min(visits.values()):.2f} times tarpc's rate. "
        f"With [16 messages of 1 MiB in flight](docs/benchmarks.md#remote-calls), this library has "
        f"{ratios[fastest]:.2f} times the rate of the fastest other library, {fastest.split(',')[0]}."
    )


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
