"""The definitions in `tables.toml`, and the data files."""

import json
import statistics
import tomllib
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any, Self

ROOT = Path(__file__).resolve().parents[2]
OURS = "distributed-actor"
# Even the median of 15 ratios can differ by a sixth between two runs.
TIE_RATIO_MAX = 7 / 6


class Failure(Exception):
    """An error whose message is for the user."""


@dataclass(frozen=True)
class Row:
    id: str
    unit: str
    better: str
    title: str
    rounds_max: int | None = None

    def __post_init__(self) -> None:
        if self.better not in ("less", "more"):
            raise Failure(f"tables.toml: the row {self.id} must say 'less' or 'more', not '{self.better}'")

    def is_in_round(self, number: int) -> bool:
        return self.rounds_max is None or number < self.rounds_max

    def best(self, figures: dict[str, float]) -> str:
        """Returns the column with the best figure."""
        return (min if self.better == "less" else max)(figures, key=figures.__getitem__)

    def is_tie(self, one: float, other: float) -> bool:
        """Returns whether another run could put these figures in the other order."""
        return max(one, other) <= min(one, other) * (1 if self.unit in EXACT_UNITS else TIE_RATIO_MAX)


@dataclass(frozen=True)
class Table:
    """See the head of `tables.toml`."""

    name: str
    row_is: str
    run: str
    rounds: int
    rows: list[Row]
    build: str = ""
    attempts: int = 1
    relative: bool = False
    tools: list[str] = field(default_factory=list)
    shapes: list[str] = field(default_factory=list)
    works: list[str] = field(default_factory=list)
    peer: str = ""
    by_hand: str = ""

    def cell_id(self, shape: str, work: str) -> str:
        return "/".join([self.name, *shape.split(), work])

    @property
    def file(self) -> Path:
        return ROOT / "benches/data" / f"{self.name}.json"

    def only(self, ids: list[str]) -> Self:
        """Returns the table with these rows, or with all if there are none."""
        known = [row.id for row in self.rows]
        if unknown := [id for id in ids if id not in known]:
            raise Failure(f"the table {self.name} has no row '{unknown[0]}'; it has: {' '.join(known)}")
        return replace(self, rows=[row for row in self.rows if not ids or row.id in ids])


@dataclass(frozen=True)
class Data:
    commit: str
    machine: str
    versions: list[str]
    # For each row and column, all measured values.
    figures: dict[str, dict[str, list[float]]]

    @classmethod
    def load(cls, table: Table) -> Self:
        try:
            data = cls(**json.loads(table.file.read_text()))
        except (OSError, ValueError, TypeError) as error:
            raise Failure(f"cannot read the figures of the table {table.name}: {error}") from error
        if missing := [row.id for row in table.rows if row.id not in data.figures]:
            raise Failure(f"{table.file.name} lacks {', '.join(missing)}: run `benches/figures measure {table.name}`")
        return data

    def save(self, table: Table) -> None:
        """Writes a line for each row, which keeps diffs readable."""
        head = "".join(f' "{key}": {json.dumps(value)},\n' for key, value in asdict(self).items() if key != "figures")
        rows = ",\n".join(f"  {json.dumps(id)}: {json.dumps(columns)}" for id, columns in self.figures.items())
        table.file.write_text(f'{{\n{head} "figures": {{\n{rows}\n }}\n}}\n')

    def relative_to(self, row: Row) -> Self:
        """Returns all figures divided by ours in this row of the same round."""

        def divide(values: list[float]) -> list[float]:
            return [value / base for value, base in zip(values, self.figures[row.id][OURS], strict=True)]

        figures = {id: {column: divide(values) for column, values in columns.items()} for id, columns in self.figures.items()}
        return replace(self, figures=figures)

    def medians(self, row: Row) -> dict[str, float]:
        return {column: statistics.median(values) for column, values in self.figures[row.id].items()}

    def ratios(self, row: Row) -> dict[str, float]:
        """Returns for each other column the median of the rounds' ratios: our figure, divided by that column's."""
        columns = self.figures[row.id]
        return {
            column: statistics.median(ours / theirs for ours, theirs in zip(columns[OURS], values, strict=True))
            for column, values in columns.items()
            if OURS in columns and column != OURS and all(values)
        }

    def winners(self, row: Row, columns: list[str]) -> list[str]:
        """Returns the best of these columns and all that tie with it, by the ratios within rounds if there are any."""
        if len(columns) < 2 or row.id in NO_WINNER:
            return []
        ratios = self.ratios(row) | {OURS: 1.0}
        if all(ratios.get(column) for column in columns):
            figures = {column: 1 / ratios[column] for column in columns}
        else:
            figures = {column: self.medians(row)[column] for column in columns}
        best = row.best(figures)
        return [best, *(column for column in columns if column != best and row.is_tie(figures[column], figures[best]))]

    def peers(self, row: Row) -> dict[str, float]:
        """Returns the medians of the other frameworks."""
        return {column: figure for column, figure in self.medians(row).items() if column not in [OURS, *BY_HAND]}


def read_table(name: str, fields: dict[str, Any]) -> Table:
    shared = DEFINITIONS["programs"][fields.pop("program")] if "program" in fields else {}
    table = Table(name, **(shared | fields | {"rows": [Row(*row) for row in fields.get("rows", [])]}))
    for shape in table.shapes:
        for work in table.works:
            # One actor that sleeps makes too few calls for their processor time to be measured.
            if work != "timer" or not shape.endswith(" 1"):
                table.rows.append(Row(table.cell_id(shape, work), "thousand/s", "more", f"{shape} {work}"))
    return table


DEFINITIONS = tomllib.loads((ROOT / "benches/tables.toml").read_text())
BY_HAND: list[str] = DEFINITIONS["by_hand"]
NO_WINNER: list[str] = DEFINITIONS["no_winner"]
EXACT_UNITS: list[str] = DEFINITIONS["exact_units"]
TABLES = {name: read_table(name, fields) for name, fields in DEFINITIONS["tables"].items()}
OUTSIDE_MANUAL = DEFINITIONS["outside_manual"]
NO_WINNER.extend(row.id for name in DEFINITIONS["no_contest"] for row in TABLES[name].rows)
