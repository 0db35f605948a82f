"""The speed check: compares the instructions for each call with the recorded ones."""

from .measure import build, measure
from .tables import OURS, Data, Failure, Table

RISE_MAX = 0.05


def check(table: Table) -> None:
    recorded = Data.load(table)
    build([table])
    compare(table, recorded, measure(table, rounds=1))


def compare(table: Table, recorded: Data, counted: Data) -> None:
    changes = {}
    for row in table.rows:
        before, now = recorded.medians(row)[OURS], counted.medians(row)[OURS]
        changes[row.id] = (now - before) / before
        print(f"{row.id:24} {before:8,.0f} -> {now:8,.0f} {changes[row.id]:+7.1%}")
    advice = f"`benches/figures measure {table.name}` records new counts"
    if risen := [id for id, change in changes.items() if change >= RISE_MAX]:
        lines = [f"{', '.join(risen)}: at least {RISE_MAX:.0%} more instructions than at commit {recorded.commit}"]
        if (counted.versions, counted.machine) != (recorded.versions, recorded.machine):
            lines += [
                f"recorded with {', '.join(recorded.versions)}, on {recorded.machine}",
                f"counted with {', '.join(counted.versions)}, on {counted.machine}",
                "another compiler, C library or architecture changes the counts: then record them without your change first",
            ]
        raise Failure("\n".join([*lines, f"if the rise is intended, {advice}"]))
    if min(changes.values()) <= -RISE_MAX:
        print(f"to keep this gain: {advice}")
