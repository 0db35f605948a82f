"""Figures as Markdown."""

import textwrap
from dataclasses import replace

from .tables import BY_HAND, NO_WINNER, OURS, TABLES, Data, Excerpt, Failure, Row, Table


def table(table: Table, data: Data) -> str:
    """Returns a table with a column for each contender."""
    found = dict.fromkeys(column for row in table.rows for column in data.figures[row.id])
    if not found:
        return f"This table has no recorded figures. `benches/figures measure {table.name}` measures them."
    columns = sorted(found, key=lambda column: (column != OURS, column not in BY_HAND))
    lines = [(row, cells(row, data, columns)) for row in table.rows]
    return f"{grid(table.row_is, columns, lines)}\n\n{paragraph(f'{origin(data)} Versions: ' + ', '.join(data.versions) + '.')}"


def cells(row: Row, data: Data, columns: list[str]) -> list[str]:
    """Returns the figures of these columns, with their ratios in brackets. The best figure is bold."""
    medians, ratios = data.medians(row), data.ratios(row)
    texts = {column: digits(medians[column]) for column in columns if column in medians}
    if winner := data.winner(row, list(texts)):
        texts[winner] = f"**{texts[winner]}**"
    return [texts.get(column, "") + (f" ({digits(ratios[column])})" if column in ratios else "") for column in columns]


def excerpt(excerpt: Excerpt) -> str:
    """Returns a table that compares with the best peer of each row, and a paragraph on the rows that peers win."""
    lines, origins, compared = [], [], 0
    wins: dict[str, list[str]] = {}
    for source in (TABLES[name] for name in excerpt.tables):
        data = Data.load(source)
        for row in source.rows:
            if row.id in NO_WINNER or not (peers := data.peers(row)):
                continue
            compared += 1
            peer = data.winner(row, list(peers)) or row.best(peers)
            if data.winner(row, [OURS, peer]) == peer:
                wins.setdefault(peer, []).append(row.title)
            if row.id in excerpt.rows:
                origins.append(origin(data))
                lines.append((replace(row, title=excerpt.rows[row.id]), [*cells(row, data, [OURS, peer]), peer]))
    if unknown := set(excerpt.rows) - {row.id for row, _ in lines}:
        raise Failure(f"tables.toml: an excerpt names rows that no peer has: {', '.join(sorted(unknown))}")
    shown = grid(excerpt.row_is, [OURS, "best peer", "which peer"], lines)
    return "\n\n".join([shown, paragraph(" ".join(dict.fromkeys(origins))), wins_of_peers(wins, compared)])


def wins_of_peers(wins: dict[str, list[str]], compared: int) -> str:
    count = sum(map(len, wins.values()))
    sentences = [f"Peers win {count} of the {compared} benchmarks of calls and messages."]
    for peer, titles in wins.items():
        *others, last = (f'"{title}"' for title in titles)
        sentences.append(f"**{peer}** wins {', '.join(others)}{' and ' if others else ''}{last}.")
    return paragraph(" ".join(sentences))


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


def origin(data: Data) -> str:
    rounds = min(len(values) for columns in data.figures.values() for values in columns.values())
    commit, _, changes = data.commit.partition(" ")
    how = "One round" if rounds == 1 else f"Medians of {rounds} rounds"
    return f"{how} at commit {f'`{commit}` {changes}'.strip()}, on {data.machine}."


def paragraph(text: str) -> str:
    return textwrap.fill(text, 140, break_on_hyphens=False)


def digits(figure: float) -> str:
    """Returns three significant digits, or all digits before the point."""
    if figure.is_integer():
        return f"{figure:,.0f}"
    decimals = 2 - int(f"{figure:.2e}".split("e")[1])
    return f"{figure:,.{max(decimals, 0)}f}"
