"""A table whose rows are the cells of a grid: its Markdown, and its best, median and worst case."""

import statistics
from dataclasses import dataclass

from .tables import Data, Row, Table
from .words import describe

# How the summary names a hand-written contender.
HAND_WRITTEN = {"tokio mpsc": "the channel", "the limit": "the limit"}


@dataclass(frozen=True)
class Case:
    # Our rate over the peer's.
    ratio: float
    words: str


@dataclass(frozen=True)
class Spread:
    peer: str
    best: Case
    median: Case
    worst: Case


def lines(table: Table, data: Data) -> list[str]:
    """Returns a line for each shape, with our rate over the peer's and over any hand-written one for each kind of work."""
    rows = {row.id: row for row in table.rows}
    result = [f"| {table.row_is} | {' | '.join(table.works)} |", "|---|" + "---:|" * len(table.works)]
    for shape in table.shapes:
        ids = [table.cell_id(shape, work) for work in table.works]
        cells = [cell(table, data, rows[id]) if id in rows else "" for id in ids]
        if any(cells):
            result.append(f"| {shape} |" + "".join(f" {text} |" if text else " |" for text in cells))
    return result


def cell(table: Table, data: Data, row: Row) -> str:
    ratios = data.ratios(row)
    by_hand = f" ({ratios[table.by_hand]:.2f})" if table.by_hand in ratios else ""
    return f"{ratios[table.peer]:.2f}{by_hand}"


def summary(table: Table, data: Data) -> str:
    """Returns sentences about the median cell and the worst one."""
    rates = over(table.peer, table, data)
    worst = min(rates, key=rates.__getitem__)
    median = f"{statistics.median(rates.values()):.2f} times {table.peer}'s rate"
    if by_hand := over(table.by_hand, table, data):
        median += f", and {statistics.median(by_hand.values()):.2f} times {HAND_WRITTEN[table.by_hand]}'s"
    return (
        f"The median of these {len(rates)} cells is {median}. "
        f"The worst cell is `{worst}`, with {rates[worst]:.2f} times {table.peer}'s rate."
    )


def spread(table: Table) -> Spread:
    rates = over(table.peer, table, Data.load(table))
    best = max(rates, key=rates.__getitem__)
    worst = min(rates, key=rates.__getitem__)
    return Spread(
        peer=table.peer,
        best=Case(rates[best], describe(best)),
        median=Case(statistics.median(rates.values()), f"of all {len(rates)} workloads"),
        worst=Case(rates[worst], describe(worst)),
    )


def over(column: str, table: Table, data: Data) -> dict[str, float]:
    """Returns our rate over this column's, by the title of each cell that has the column."""
    return {row.title: data.ratios(row)[column] for row in table.rows if column in data.figures[row.id]}


def times(ratio: float) -> str:
    return f"{ratio:.2f}" if ratio < 10 else f"{ratio:.1f}"
