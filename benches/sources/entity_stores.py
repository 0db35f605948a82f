"""Runs parts of the benchmark of `actor-entity` with a new PostgreSQL server, and prints their figures as rows.

entity_stores.py PROGRAM
"""

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

PARTS = ["changes", "transfers", "effect", "log"]
# How a line of the benchmark begins, its row, and what its figure is divided by.
ROWS = [
    ("durable changes per second", "entities-changes", 1e3),
    ("transfers by posts per second", "entities-transfers", 1e3),
    ("an outbox by hand", "entities-outbox", 1e3),
    ("the same in batches", "entities-outbox-batches", 1e3),
    ("one durable change when idle", "entities-change", 1e3),
    ("the effect of a post", "entities-post", 1e3),
    ("`push` to a `Log` of 0 lines", "entities-push-empty", 1e3),
    ("`push` to a `Log` of 100000 lines", "entities-push-long", 1e3),
]


@contextmanager
def postgres(folder: Path) -> Iterator[str]:
    """Runs a server with its default settings on a Unix socket, and yields how to connect to it."""
    programs = Path(shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"))).resolve().parent
    # The server refuses to run as root.
    user = "postgres" if os.geteuid() == 0 else None
    if user:
        shutil.chown(folder, user)

    def run(program: str, *arguments: str) -> None:
        subprocess.run(
            [programs / program, "-D", "data", *arguments], cwd=folder, user=user, stdout=subprocess.DEVNULL, check=True
        )

    run("initdb", "--username=postgres", "--auth=trust", "--encoding=UTF8", "--no-sync")
    run("pg_ctl", "--log=log", f"--options=-k {folder} -c listen_addresses=", "start")
    try:
        yield f"host={folder} user=postgres"
    finally:
        run("pg_ctl", "--mode=immediate", "stop")


def main() -> None:
    # The server is stopped on the way out.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    # Not in /tmp, which may be in memory.
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder, postgres(Path(folder)) as database:
        for part in PARTS:
            environment = os.environ | {"BENCH_PART": part, "DATABASE": database}
            store = ""
            for line in subprocess.check_output([sys.argv[1], "--bench"], cwd=folder, env=environment, text=True).splitlines():
                # A line that names no store continues the one before.
                if named := re.search("FileStore|PostgresStore", line):
                    store = "FileStore" if named[0] == "FileStore" else "PostgreSQL"
                for beginning, row, divisor in ROWS:
                    if line.startswith(beginning):
                        print(row, store, float(line.split()[-1]) / divisor, sep="\t")


if __name__ == "__main__":
    main()
