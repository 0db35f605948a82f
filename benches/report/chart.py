"""Figures as a picture, with a panel of bars for each row."""

from html import escape

from .markdown import digits
from .tables import BY_HAND, OURS, Data, Table

WIDTH, LABEL, BAR, LINE, HEAD = 1040, 140, 300, 17, 44
STYLE = """text { fill: #222 } .title { font-weight: bold } .unit { fill: #666 } .name { text-anchor: end }
.ours { fill: #d9480f } .hand { fill: #adb5bd } .peer { fill: #4c7fb0 }"""
LEGEND = "distributed-actor: orange; written by hand, without a framework: grey; other crates: blue"


def chart(tables: list[Table]) -> str:
    parts, bottoms = [text(16, 18, "unit", LEGEND)], [HEAD, HEAD]
    for table in tables:
        data = Data.load(table)
        for row in table.rows:
            side = bottoms.index(min(bottoms))
            x, y = side * WIDTH // 2 + 16, bottoms[side]
            parts.append(text(x, y, "title", row.title.replace("`", "")))
            parts.append(text(x, y + 14, "unit", f"{row.unit}; {row.better} is better"))
            y += 22
            medians = data.medians(row)
            for name, figure in medians.items():
                kind = "ours" if name == OURS else "hand" if name in BY_HAND else "peer"
                length = max(1, round(figure / max(medians.values()) * BAR))
                parts.append(text(x + LABEL - 6, y + 11, "name", name))
                parts.append(f'<rect x="{x + LABEL}" y="{y}" width="{length}" height="13" class="{kind}"/>')
                parts.append(text(x + LABEL + length + 5, y + 11, "figure", digits(figure)))
                y += LINE
            bottoms[side] = y + 26
    height = max(bottoms)
    head = f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="11">'
    return "\n".join(
        [head, f"<style>{STYLE}</style>", f'<rect width="{WIDTH}" height="{height}" fill="#fff"/>', *parts, "</svg>\n"]
    )


def text(x: int, y: int, kind: str, content: str) -> str:
    return f'<text x="{x}" y="{y}" class="{kind}">{escape(content)}</text>'
