"""A table whose rows are the cells of a grid, as Markdown."""

import statistics

from .tables import Data, Row, Table

PEER = "kameo"
BY_HAND = "tokio mpsc"


def lines(table: Table, data: Data) -> list[str]:
    """Returns a line for each shape, with our rate over the peer's and over the hand-written one for each kind of work."""
    rows = {row.id: row for row in table.rows}
    result = [f"| {table.row_is} | {' | '.join(table.works)} |", "|---|" + "---:|" * len(table.works)]
    for shape in table.shapes:
        ids = [table.cell_id(shape, work) for work in table.works]
        cells = [cell(data, rows[id]) if id in rows else "" for id in ids]
        if any(cells):
            result.append(f"| {shape} |" + "".join(f" {text} |" if text else " |" for text in cells))
    return result


def cell(data: Data, row: Row) -> str:
    ratios = data.ratios(row)
    return f"{ratios[PEER]:.2f} ({ratios[BY_HAND]:.2f})"


def over_peer(table: Table, data: Data) -> dict[str, float]:
    """Returns our rate over the peer's, by the title of each cell."""
    return {row.title: data.ratios(row)[PEER] for row in table.rows}


def summary(table: Table, data: Data) -> str:
    """Returns sentences about the median cell and the worst one."""
    rates = over_peer(table, data)
    over_by_hand = [data.ratios(row)[BY_HAND] for row in table.rows]
    worst = min(rates, key=rates.__getitem__)
    return (
        f"The median of these {len(rates)} cells is {statistics.median(rates.values()):.2f} times {PEER}'s rate, "
        f"and {statistics.median(over_by_hand):.2f} times the channel's. "
        f"The worst cell is `{worst}`, with {rates[worst]:.2f} times {PEER}'s rate."
    )
