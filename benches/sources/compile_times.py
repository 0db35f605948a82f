"""Compiles a crate of 30 services with 8 methods each, or one of 20 small actors, with distributed-actor and with a peer.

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
# The column, the file in `peers/small` that defines an actor, and its dependencies.
SMALL_CRATES = [
    ("distributed-actor", "ours", OURS),
    ("actix", "actix", TOKIO + 'actix = { version = "0.13", default-features = false }'),
]
SERDE = 'serde = { version = "1", features = ["derive"] }'


def create(name: str, dependencies: str, modules: dict[str, str]) -> Path:
    """Writes a package with cargo's default profiles, and returns its folder. `modules` has each module's file in `peers`."""
    folder = Path(os.environ["CARGO_TARGET_DIR"]) / name
    (folder / "src").mkdir(parents=True, exist_ok=True)
    head = '[workspace]\n[package]\nname = "services"\nedition = "2024"\n'
    (folder / "Cargo.toml").write_text(f"{head}[dependencies]\n{dependencies}\n")
    shutil.copy(PEERS / "Cargo.lock", folder)
    for module, file in modules.items():
        shutil.copy(PEERS / f"{file}.rs", folder / f"src/{module}.rs")
    return folder


def processor_seconds() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def compile_seconds(folder: Path, source: str, *command: str) -> float:
    """Returns the processor time of a command of cargo for the program `source`, without its dependencies."""
    main = folder / "src/main.rs"
    main.write_text("fn main() {}\n")
    cargo(folder, *command)
    for cache in folder.glob("target/*/incremental"):
        shutil.rmtree(cache)
    main.write_text(source)
    before = processor_seconds()
    cargo(folder, *command)
    return processor_seconds() - before


def build(folder: Path, source: str, profile: str, calls: int) -> tuple[float, Path]:
    """Builds the program and runs it. Returns the processor time of its own crate, and its file."""
    seconds = compile_seconds(folder, source, "build", f"--profile={profile}")
    program = folder / "target" / ("debug" if profile == "dev" else profile) / "services"
    printed = subprocess.check_output([program], text=True).strip()
    if printed != f"{calls} calls":
        sys.exit(f"{program} has printed {printed!r}")
    return seconds, program


def functions(program: Path) -> int:
    symbols = subprocess.check_output(["nm", "--defined-only", program], text=True).splitlines()
    return sum(symbol.split()[1] in "tTW" for symbol in symbols)


def stripped_megabytes(program: Path) -> float:
    stripped = program.with_suffix(".stripped")
    subprocess.run(["strip", "-o", stripped, program], check=True)
    return stripped.stat().st_size / 1e6


def measure_services(rows: set[str]) -> None:
    services = " ".join(f"s{number}" for number in range(SERVICES))
    source = f"#[macro_use]\nmod service;\n#[macro_use]\nmod types;\n\nservices!({services});\n"
    for prefix, column, definition, dependencies in CRATES:
        modules = {"service": f"services/{definition}", "types": "services/types"}
        folder = create(f"services/{definition}", f"{SERDE}\n{dependencies}", modules)
        if rows & {f"{prefix}-debug", f"{prefix}-functions"}:
            seconds, program = build(folder, source, "dev", SERVICES * METHODS)
            print(f"{prefix}-debug\t{column}\t{seconds}\n{prefix}-functions\t{column}\t{functions(program)}")
        if rows & {f"{prefix}-release", f"{prefix}-size"}:
            seconds, program = build(folder, source, "release", SERVICES * METHODS)
            print(f"{prefix}-release\t{column}\t{seconds}\n{prefix}-size\t{column}\t{stripped_megabytes(program)}")


def measure_small_actors(rows: set[str]) -> None:
    source = (PEERS / "small/main.rs").read_text()
    for column, definition, dependencies in SMALL_CRATES:
        folder = create(f"small/{definition}", dependencies, {"actor": f"small/{definition}"})
        if "compile-small-check" in rows:
            print(f"compile-small-check\t{column}\t{compile_seconds(folder, source, 'check')}")
        if "compile-small-debug" in rows:
            seconds, _ = build(folder, source, "dev", calls=40)
            print(f"compile-small-debug\t{column}\t{seconds}")


def main() -> None:
    rows = set(sys.argv[1:])
    measure_services(rows)
    measure_small_actors(rows)


if __name__ == "__main__":
    main()
