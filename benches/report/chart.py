"""Figures as a picture, with a panel of bars for each row."""

from html import escape

from .markdown import digits
from .tables import BY_HAND, OURS, Data, Row, Table

LABEL, FIGURE, LINE = 150, 70, 17
# The picture has a background of its own, because the page's theme need not be that of the reader's system.
STYLE = """.paper { fill: #f6f8fa } text { fill: #1f2328 } .title { font-weight: bold } .unit { fill: #59636e }
.name { text-anchor: end } .ours { fill: #d9480f } .hand { fill: #adb5bd } .peer { fill: #4c7fb0 }
@media (prefers-color-scheme: dark) { .paper { fill: #151b23 } text { fill: #f0f6fc } .unit { fill: #9198a1 } }"""
LEGEND = "distributed-actor: orange; written by hand, without a framework: grey; other crates: blue"

# A row, and the figure of each of its bars.
Panel = tuple[Row, dict[str, float]]


def of_table(table: Table) -> str:
    """Returns a picture of all rows and columns."""
    data = Data.load(table)
    return picture([(row, data.medians(row)) for row in table.rows], 1040, LEGEND)


def picture(panels: list[Panel], width: int, legend: str) -> str:
    parts = [text(16, 18, "unit", legend)]
    bottoms = [44, 44]
    for row, figures in panels:
        side = bottoms.index(min(bottoms))
        x, y = side * width // 2 + 16, bottoms[side]
        parts.append(text(x, y, "title", row.title.replace("`", "")))
        parts.append(text(x, y + 14, "unit", f"{row.unit}; {row.better} is better"))
        y += 22
        for name, figure in figures.items():
            kind = "ours" if name == OURS else "hand" if name in BY_HAND else "peer"
            length = max(1, round(figure / max(figures.values()) * (width // 2 - LABEL - FIGURE)))
            parts.append(text(x + LABEL - 6, y + 11, "name", name))
            parts.append(f'<rect x="{x + LABEL}" y="{y}" width="{length}" height="13" class="{kind}"/>')
            parts.append(text(x + LABEL + length + 5, y + 11, "figure", digits(figure)))
            y += LINE
        bottoms[side] = y + 26
    return frame(parts, width, max(bottoms) - 14, STYLE)


def frame(parts: list[str], width: int, height: int, style: str) -> str:
    head = f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="11">'
    paper = f'<rect width="{width}" height="{height}" rx="8" class="paper"/>'
    return "\n".join([head, f"<style>{style}</style>", paper, *parts, "</svg>\n"])


def text(x: int, y: int, kind: str, content: str) -> str:
    return f'<text x="{x}" y="{y}" class="{kind}">{escape(content)}</text>'
