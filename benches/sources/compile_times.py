"""Compiles a crate of 30 services with 8 methods each, with distributed-actor and with a peer.

compile_times.py ROW..

The crate's dependencies are built first, so the times are those of the crate alone. `SERVICES` sets another number of services.
"""

import os
import resource
import shutil
import subprocess
import sys
from pathlib import Path

from cold_builds import PEERS, PROGRAMS, TOKIO, cargo

SERVICES = int(os.environ.get("SERVICES", "30"))
METHODS = 8
OURS = PROGRAMS["distributed-actor"][1]
# The prefix of the rows, the column, the file in `peers/services` that defines a service, and its dependencies.
CRATES = [
    ("compile", "distributed-actor", "ours", OURS),
    ("compile", "tarpc", "tarpc", PROGRAMS["tarpc"][1]),
    ("compile-local", "distributed-actor", "local", OURS),
    ("compile-local", "kameo", "kameo", TOKIO + 'kameo = "0.22"'),
]
SERDE = 'serde = { version = "1", features = ["derive"] }'


def create(folder: Path, definition: str, dependencies: str) -> None:
    """Writes the package, with cargo's default profiles."""
    (folder / "src").mkdir(parents=True, exist_ok=True)
    head = '[workspace]\n[package]\nname = "services"\nedition = "2024"\n'
    (folder / "Cargo.toml").write_text(f"{head}[dependencies]\n{SERDE}\n{dependencies}\n")
    shutil.copy(PEERS / "Cargo.lock", folder)
    shutil.copy(PEERS / "services/types.rs", folder / "src")
    shutil.copy(PEERS / f"services/{definition}.rs", folder / "src/service.rs")


def processor_seconds() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def build(folder: Path, profile: str) -> tuple[float, Path]:
    """Builds the program and runs it. Returns the processor time of its own crate, and its file."""
    main, output = folder / "src/main.rs", folder / "target" / ("debug" if profile == "dev" else profile)
    main.write_text("fn main() {}\n")
    cargo(folder, "build", f"--profile={profile}")
    shutil.rmtree(output / "incremental", ignore_errors=True)
    services = " ".join(f"s{number}" for number in range(SERVICES))
    main.write_text(f"#[macro_use]\nmod service;\n#[macro_use]\nmod types;\n\nservices!({services});\n")
    before = processor_seconds()
    cargo(folder, "build", f"--profile={profile}")
    seconds = processor_seconds() - before
    printed = subprocess.check_output([output / "services"], text=True).strip()
    if printed != f"{SERVICES * METHODS} calls":
        sys.exit(f"{output / 'services'} has printed {printed!r}")
    return seconds, output / "services"


def functions(program: Path) -> int:
    symbols = subprocess.check_output(["nm", "--defined-only", program], text=True).splitlines()
    return sum(symbol.split()[1] in "tTW" for symbol in symbols)


def stripped_megabytes(program: Path) -> float:
    stripped = program.with_suffix(".stripped")
    subprocess.run(["strip", "-o", stripped, program], check=True)
    return stripped.stat().st_size / 1e6


def main() -> None:
    rows = set(sys.argv[1:])
    for prefix, column, definition, dependencies in CRATES:
        folder = Path(os.environ["CARGO_TARGET_DIR"]) / "services" / definition
        create(folder, definition, dependencies)
        if rows & {f"{prefix}-debug", f"{prefix}-functions"}:
            seconds, program = build(folder, "dev")
            print(f"{prefix}-debug\t{column}\t{seconds}\n{prefix}-functions\t{column}\t{functions(program)}")
        if rows & {f"{prefix}-release", f"{prefix}-size"}:
            seconds, program = build(folder, "release")
            print(f"{prefix}-release\t{column}\t{seconds}\n{prefix}-size\t{column}\t{stripped_megabytes(program)}")


if __name__ == "__main__":
    main()
