"""Goodput over load as a picture, with a line for each contender."""

import math

from .chart import STYLE, frame, text
from .tables import OURS, Data, Table

WIDTH, HEIGHT = 760, 360
LEFT, RIGHT, TOP, BOTTOM = 56, 730, 76, 310
PERCENT_MAX = 110
PREFIX = "goodput-"
# Dashes keep lines visible that lie on each other, and tell them apart without colour.
LINE_STYLE = """polyline { fill: none; stroke-width: 2 } .middle { text-anchor: middle }
.rule { stroke: #8c959f; stroke-width: 1; opacity: 0.3 } .ideal { stroke: #8c959f; stroke-dasharray: 2 4 }
.distributed-actor { stroke: #d9480f } circle.distributed-actor { fill: #d9480f }
.tarpc { stroke: #4c7fb0 } circle.tarpc { fill: #4c7fb0 }
.tonic { stroke: #2f9e44 } polyline.tonic { stroke-dasharray: 7 5 } circle.tonic { fill: #2f9e44 }
.inline { stroke: #a371f7 } polyline.inline { stroke-dasharray: 3 3 } circle.inline { fill: #a371f7 }"""
# The style of each column.
KINDS = {OURS: "distributed-actor", "tarpc": "tarpc", "tonic": "tonic", "tonic, inline": "inline"}


def of_table(table: Table) -> str:
    """Returns a picture of the rows `goodput-LOAD`."""
    data = Data.load(table)
    medians = {float(row.id.removeprefix(PREFIX)): data.medians(row) for row in table.rows if row.id.startswith(PREFIX)}
    loads = sorted(medians)
    ticks = sorted({*loads, 1})
    parts = [*heading(), *axes(ticks)]
    parts.append(line("ideal", [(x_of(load, ticks), y_of(100 * min(load, 1))) for load in ticks]))
    for name, kind in KINDS.items():
        points = [(x_of(load, ticks), y_of(medians[load][name])) for load in loads if name in medians[load]]
        parts.append(line(kind, points))
        parts.extend(f'<circle cx="{x}" cy="{y}" r="3" class="{kind}"/>' for x, y in points)
    return frame(parts, WIDTH, HEIGHT, f"{STYLE}\n{LINE_STYLE}")


def heading() -> list[str]:
    parts = [
        text(16, 26, "title", "Replies within a deadline of 1 s, from a server that computes 5 to 15 ms for a call"),
        text(16, 40, "unit", "% of the capacity; more is better. tarpc and tonic have their defaults, without load shedding."),
    ]
    labels = KINDS | {"ideal": "ideal"}
    for index, (label, kind) in enumerate(labels.items()):
        x = LEFT + 146 * index
        parts.append(line(kind, [(x, 60), (x + 31, 60)]))
        parts.append(text(x + 38, 64, "figure", label))
    return parts


def axes(ticks: list[float]) -> list[str]:
    parts = [text((LEFT + RIGHT) // 2, BOTTOM + 38, "unit middle", "load, as a multiple of the capacity (logarithmic)")]
    for percent in range(0, 101, 25):
        y = y_of(percent)
        parts.append(line("rule", [(LEFT, y), (RIGHT, y)]))
        parts.append(text(LEFT - 10, y + 4, "name", str(percent)))
    for load in ticks:
        parts.append(text(x_of(load, ticks), BOTTOM + 20, "middle", f"{load:g}"))
    return parts


def x_of(load: float, ticks: list[float]) -> int:
    share = math.log(load / ticks[0]) / math.log(ticks[-1] / ticks[0])
    return round(LEFT + share * (RIGHT - LEFT))


def y_of(percent: float) -> int:
    return round(BOTTOM - percent / PERCENT_MAX * (BOTTOM - TOP))


def line(kind: str, points: list[tuple[int, int]]) -> str:
    path = " ".join(f"{x},{y}" for x, y in points)
    return f'<polyline points="{path}" class="{kind}"/>'
