"""Figures as Markdown."""

import statistics
import textwrap

from .tables import BY_HAND, OURS, TABLES, Data, Excerpt, Failure, Row, Table

RATIO = "ratio within a round"


def table(table: Table, data: Data) -> str:
    """Returns a table with a column for each contender. The best figure of a row is bold."""
    found = dict.fromkeys(column for row in table.rows for column in data.figures[row.id])
    columns = sorted(found, key=lambda column: (column != OURS, column not in BY_HAND))
    columns += [RATIO] if table.ratio_to else []
    lines = []
    for row in table.rows:
        medians = data.medians(row)
        cells = {column: digits(figure) for column, figure in medians.items()}
        if table.ratio_to:
            pairs = zip(data.figures[row.id][OURS], data.figures[row.id][table.ratio_to], strict=True)
            cells[RATIO] = digits(statistics.median(ours / theirs for ours, theirs in pairs))
        elif len(cells) > 1:
            best = cells[row.best(medians)]
            cells = {column: f"**{cell}**" if cell == best else cell for column, cell in cells.items()}
        lines.append((row, [cells.get(column, "") for column in columns]))
    return f"{grid(table.row_is, columns, lines)}\n\n{paragraph(f'{origin(data)} Versions: ' + ', '.join(data.versions) + '.')}"


def excerpt(excerpt: Excerpt) -> str:
    """Returns a table that compares with the best peer of each row."""
    lines, origins = [], []
    for source in (TABLES[name] for name in excerpt.tables):
        data = Data.load(source)
        for row in source.rows:
            if not (peers := data.peers(row)):
                continue
            peer = row.best(peers)
            pair = {OURS: data.medians(row)[OURS], peer: peers[peer]}
            if row.id in excerpt.rows or row.best(pair) == peer:
                cells = [f"**{digits(pair[name])}**" if name == row.best(pair) else digits(pair[name]) for name in pair]
                lines.append((row, [*cells, peer]))
                origins.append(origin(data))
    if unknown := set(excerpt.rows) - {row.id for row, _ in lines}:
        raise Failure(f"tables.toml: an excerpt names rows that no peer has: {', '.join(sorted(unknown))}")
    return f"{grid(excerpt.row_is, [OURS, 'best peer', 'which peer'], lines)}\n\n{paragraph(' '.join(dict.fromkeys(origins)))}"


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
