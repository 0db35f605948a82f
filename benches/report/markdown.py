"""Figures as Markdown."""

import textwrap

from . import grid as cell_grid
from .tables import BY_HAND, NO_WINNER, OURS, TABLES, Data, Excerpt, Row, Table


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
    lines = [(row, cells(row, data, columns)) for row in table.rows]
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


def summary(excerpt: Excerpt) -> str:
    """Counts the wins, ties and losses against the best peer of each row, and says where peers win."""
    topics = {id: topic for topic, ids in excerpt.topics.items() for id in ids}
    wins, ties, losses = 0, 0, 0
    peers_by_topic: dict[str, set[str]] = {}
    for source in (TABLES[name] for name in excerpt.tables):
        data = Data.load(source)
        for row in source.rows:
            if row.id in NO_WINNER or not (peers := data.peers(row)):
                continue
            winners = data.winners(row, [OURS, *peers])
            if winners == [OURS]:
                wins += 1
            elif OURS in winners:
                ties += 1
            else:
                losses += 1
                peers_by_topic.setdefault(topics.get(row.id, f'"{row.title}"'), set()).add(winners[0].split(",")[0])
    text = f"Against the fastest other library in each of {wins + ties + losses} benchmarks of calls and messages, "
    text += f"this one wins {wins}, ties {ties} and loses {losses}."
    if peers_by_topic:
        *others, last = (f"{topic} ({', '.join(sorted(peers))})" for topic, peers in peers_by_topic.items())
        text += f" Others are faster with {', '.join(others)}{', and ' if others else ''}{last}."
    return paragraph(text)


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
    rounds = min(len(values) for columns in data.figures.values() for values in columns.values())
    commit, _, changes = data.commit.partition(" ")
    how = "One round" if rounds == 1 else f"Medians of {rounds} rounds"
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
