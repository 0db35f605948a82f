"""The best, the median and the worst case of grids as a picture. Bars start at the peer's rate, on a logarithmic axis."""

import math
import textwrap

from .chart import STYLE, frame, text
from .grid import Spread, times

WIDTH, LEFT, RIGHT = 760, 440, 690
ROW, PANEL = 36, 170
TICKS = [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50]
AXIS_STYLE = """text { font-size: 12px } .middle { text-anchor: middle }
line { stroke: #8c959f } .rule { opacity: 0.25 } .equal { stroke-width: 2 }"""


class Axis:
    """Reaches at least from 0.5 to 25, and further if a ratio needs that."""

    def __init__(self, spreads: list[Spread]) -> None:
        self.low = min(0.5, *(spread.worst.ratio for spread in spreads))
        self.high = max(25, *(spread.best.ratio for spread in spreads))
        self.ticks = [tick for tick in TICKS if self.low <= tick <= self.high]

    def x_of(self, ratio: float) -> int:
        share = math.log(ratio / self.low) / math.log(self.high / self.low)
        return round(LEFT + share * (RIGHT - LEFT))


def of_grids(spreads: dict[str, Spread]) -> str:
    """Returns a picture with a panel for each title."""
    axis = Axis(list(spreads.values()))
    parts = []
    for index, (title, spread) in enumerate(spreads.items()):
        parts.extend(panel(title, spread, axis, 38 + index * PANEL))
    bottom = len(spreads) * PANEL + 14
    parts.append(text(16, bottom, "unit", "distributed-actor's rate over the other library's, on a logarithmic axis"))
    return frame(parts, WIDTH, bottom + 14, f"{STYLE}\n{AXIS_STYLE}")


def panel(title: str, spread: Spread, axis: Axis, top: int) -> list[str]:
    bottom = top + 3 * ROW
    parts = [
        text(16, top - 10, "title", f"{title}, compared with {spread.peer}"),
        text(axis.x_of(1) - 8, top - 10, "unit name", "← slower"),
        text(axis.x_of(1) + 8, top - 10, "unit", f"faster than {spread.peer} →"),
    ]
    for tick in axis.ticks:
        x = axis.x_of(tick)
        parts.append(f'<line x1="{x}" y1="{top}" x2="{x}" y2="{bottom}" class="{"equal" if tick == 1 else "rule"}"/>')
        parts.append(text(x, bottom + 15, "unit middle", f"{tick:g}"))
    for index, (name, case) in enumerate([("best", spread.best), ("median", spread.median), ("worst", spread.worst)]):
        middle = top + index * ROW + ROW // 2
        parts.extend(label(name, case.words, middle))
        parts.extend(bar(case.ratio, axis, middle))
    return parts


def label(name: str, words: str, middle: int) -> list[str]:
    lines = textwrap.wrap(words, 54, break_on_hyphens=False)
    first = middle + 4 - 7 * (len(lines) - 1)
    return [text(16, middle + 4, "case", name), *(text(76, first + 14 * index, "unit", line) for index, line in enumerate(lines))]


def bar(ratio: float, axis: Axis, middle: int) -> list[str]:
    left, right = sorted([axis.x_of(1), axis.x_of(ratio)])
    kind = "ours" if ratio >= 1 else "peer"
    return [
        f'<rect x="{left}" y="{middle - 9}" width="{max(right - left, 2)}" height="18" class="{kind}"/>',
        text(right + 6, middle + 4, "figure", f"{times(ratio)}\N{MULTIPLICATION SIGN}"),
    ]
