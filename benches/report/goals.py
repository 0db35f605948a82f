"""The goals in `goals.txt`."""

import re
import statistics
from dataclasses import dataclass

from .tables import OURS, ROOT, TABLES, Data, Failure

ROWS = {row.id: (table.name, row) for table in TABLES.values() for row in table.rows}


@dataclass(frozen=True)
class Goal:
    row: str
    sign: str
    bound: float
    divisor: str
    divisor_row: str

    def measured(self, tables: dict[str, Data]) -> float | None:
        """Returns the median of the ratios of all rounds, or `None` if a figure was not measured."""
        ours = values(tables, self.row, OURS)
        theirs = values(tables, self.divisor_row, self.divisor) if self.divisor else [1.0] * len(ours)
        ratios = [one / other for one, other in zip(ours, theirs, strict=False)]
        return statistics.median(ratios) if ratios else None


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
        found = re.fullmatch(r"(\S+) *\| ([<>]=) ([\d.]+) *\| ?(.*?)(?: in (\S+))?", line)
        if not found or not {found[1], found[5] or found[1]} <= ROWS.keys():
            raise Failure(f"benches/goals.txt: this line is malformed, or names no row of tables.toml: {line}")
        goals.append(Goal(found[1], found[2], float(found[3]), found[4], found[5] or found[1]))
    return goals


def report(tables: dict[str, Data]) -> None:
    """Prints whether each goal was met whose figures are in these tables."""
    for goal in read():
        if (measured := goal.measured(tables)) is not None:
            is_met = measured <= goal.bound if goal.sign == "<=" else measured >= goal.bound
            divisor = f" x {goal.divisor} in {goal.divisor_row}" if goal.divisor else ""
            print(f"{goal.row} {goal.sign} {goal.bound:g}{divisor}: {measured:.3g}, {'met' if is_met else 'MISSED'}")
