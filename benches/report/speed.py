"""The speed check: compares the instructions for each call with the recorded ones, and with those of the last release."""

import tomllib
from dataclasses import dataclass

from .measure import build, measure
from .tables import OURS, ROOT, Data, Failure, Table

RISE_MAX = 0.05
RELEASED = "benches/released.toml"


@dataclass(frozen=True)
class Released:
    """A count of the last release, and the reason why today's may be higher."""

    count: float
    reason: str = ""


def check(table: Table) -> None:
    recorded, release = Data.load(table), tomllib.loads((ROOT / RELEASED).read_text())
    released = {id: Released(**row) if isinstance(row, dict) else Released(row) for id, row in release["counts"].items()}
    if missing := [row.id for row in table.rows if row.id not in released]:
        raise Failure(f"{RELEASED} lacks {', '.join(missing)}")
    build([table])
    compare(table, release["version"], released, recorded, measure(table, rounds=1))


def compare(table: Table, version: str, released: dict[str, Released], recorded: Data, counted: Data) -> None:
    changes, unexplained = {}, []
    print(f"{'':24} {version:>8} {'recorded':>8} {'counted':>8}  change since {version}")
    for row in table.rows:
        then, before, now = released[row.id], recorded.medians(row)[OURS], counted.medians(row)[OURS]
        changes[row.id], since_release = (now - before) / before, (now - then.count) / then.count
        print(f"{row.id:24} {then.count:8,.0f} {before:8,.0f} {now:8,.0f} {since_release:+7.1%} {then.reason}".rstrip())
        if since_release >= RISE_MAX and not then.reason.strip():
            unexplained.append(row.id)
    advice = f"`benches/figures measure {table.name}` records new counts"
    lines = []
    if risen := [id for id, change in changes.items() if change >= RISE_MAX]:
        lines.append(f"{', '.join(risen)}: at least {RISE_MAX:.0%} more instructions than at commit {recorded.commit}")
        lines.append(f"if the rise is intended, {advice}")
    if unexplained:
        lines.append(f"{', '.join(unexplained)}: at least {RISE_MAX:.0%} more instructions than in release {version}")
        lines.append(f"if the rise is intended, give its reason in {RELEASED}")
    if lines and (counted.versions, counted.machine) != (recorded.versions, recorded.machine):
        lines += [
            f"recorded with {', '.join(recorded.versions)}, on {recorded.machine}",
            f"counted with {', '.join(counted.versions)}, on {counted.machine}",
            "another compiler, C library or architecture changes the counts: then count the release again, too",
        ]
    if lines:
        raise Failure("\n".join(lines))
    if min(changes.values()) <= -RISE_MAX:
        print(f"to keep this gain: {advice}")
