"""The goals in `goals.txt`."""

import re
import statistics
from dataclasses import dataclass

from .tables import OURS, ROOT, TABLES, Data, Failure

ROWS = {row.id: (table.name, row) for table in TABLES.values() for row in table.rows}


@dataclass(frozen=True)
class Goal:
    """See the head of `goals.txt`."""

    is_for_median: bool
    pattern: str
    sign: str
    bound: float
    divisor: str
    divisor_row: str | None

    def measured(self, tables: dict[str, Data]) -> dict[str, float]:
        """Returns the median of the ratios of all rounds, for each of its rows whose figures were measured."""
        medians = {}
        for row in matching(self.pattern):
            ours = values(tables, row, OURS)
            theirs = values(tables, self.divisor_row or row, self.divisor) if self.divisor else [1.0] * len(ours)
            if ratios := [one / other for one, other in zip(ours, theirs, strict=False)]:
                medians[row] = statistics.median(ratios)
        return medians

    def verdict(self, rows: dict[str, float]) -> str:
        if self.is_for_median:
            figure = statistics.median(rows.values())
            source = f" (the median of {len(rows)})"
        else:
            worst = (max if self.sign == "<=" else min)(rows, key=rows.__getitem__)
            figure = rows[worst]
            source = "" if worst == self.pattern else f" ({worst}, the worst of {len(rows)})"
        is_met = figure <= self.bound if self.sign == "<=" else figure >= self.bound
        divisor = f" x {self.divisor}" if self.divisor else ""
        where = f" in {self.divisor_row}" if self.divisor_row else ""
        return f"{self.pattern} {self.sign} {self.bound:g}{divisor}{where}: {figure:.3g}, {'met' if is_met else 'MISSED'}{source}"


def matching(pattern: str) -> list[str]:
    return [row for row in ROWS if re.fullmatch(pattern, row)]


def values(tables: dict[str, Data], id: str, column: str) -> list[float]:
    name, row = ROWS[id]
    if name not in tables or id not in tables[name].figures:
        return []
    if column == "fastest peer":
        column = row.best(tables[name].peers(row))
    return tables[name].figures[id].get(column, [])


def read() -> list[Goal]:
    goals = []
    for line in (ROOT / "benches/goals.txt").read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        found = re.fullmatch(r"(median of )?(\S+) *\| ([<>]=) ([\d.]+) *\| ?(.*?)(?: in (\S+))?", line)
        if not found or not matching(found[2]) or (found[6] and found[6] not in ROWS):
            raise Failure(f"benches/goals.txt: this line is malformed, or names no row of tables.toml: {line}")
        goals.append(Goal(bool(found[1]), found[2], found[3], float(found[4]), found[5], found[6]))
    return goals


def report(tables: dict[str, Data]) -> None:
    """Prints whether each goal was met whose figures are in these tables."""
    for goal in read():
        if rows := goal.measured(tables):
            print(goal.verdict(rows))
