"""Builds programs that say hello over TCP from nothing, and counts their crates.

cold_builds.py ROW..
"""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

PEERS = Path(__file__).resolve().parents[1] / "peers"
TOKIO = 'tokio = { version = "1", features = ["macros", "rt-multi-thread"] }\n'
# For each column: its program in `peers/hello`, and its dependencies.
PROGRAMS = {
    "distributed-actor": ("distributed_actor", TOKIO + f'distributed-actor.path = "{PEERS.parents[1]}"'),
    "tokio alone": ("tokio", TOKIO.replace('"macros"', '"io-util", "macros", "net"')),
    "tarpc": (
        "tarpc",
        TOKIO + 'futures = "0.3"\ntarpc = { version = "0.38", features = ["serde-transport", "serde-transport-bincode", "tcp"] }',
    ),
    "tonic": (
        "tonic",
        TOKIO + 'prost = "0.14"\ntonic = "0.14"\ntonic-prost = "0.14"\n[build-dependencies]\ntonic-build = "0.14"',
    ),
    "ractor_cluster": (
        "ractor_cluster",
        TOKIO + 'ractor = { version = "0.16", features = ["cluster"] }\nractor_cluster = "0.16"',
    ),
    "kameo": (
        "kameo",
        TOKIO + 'kameo = { version = "0.22", features = ["remote"] }\nserde = { version = "1", features = ["derive"] }',
    ),
}
# Their builds would take longer than all others together.
UNTIMED = ["tonic", "ractor_cluster", "kameo"]


def create(folder: Path, program: str, dependencies: str) -> None:
    (folder / "src").mkdir()
    head = '[workspace]\n[package]\nname = "hello"\nedition = "2024"\n'
    (folder / "Cargo.toml").write_text(f"{head}[dependencies]\n{dependencies}\n")
    shutil.copy(PEERS / f"hello/{program}.rs", folder / "src/main.rs")
    if (script := PEERS / f"hello/{program}_build.rs").exists():
        shutil.copy(script, folder / "build.rs")
    # The same versions as in the other tables. Cargo removes what is not needed.
    shutil.copy(PEERS / "Cargo.lock", folder)
    cargo(folder, "fetch")


def cargo(folder: Path, *arguments: str) -> str:
    # The figures are for cargo's default profiles, and a wrapper could be a cache.
    profiles = ("CARGO_PROFILE_", "CARGO_INCREMENTAL")
    environment = {name: value for name, value in os.environ.items() if not name.startswith(profiles)}
    environment |= {"CARGO_TARGET_DIR": str(folder / "target"), "RUSTC_WRAPPER": ""}
    return subprocess.check_output(["cargo", "--quiet", *arguments], cwd=folder, env=environment, text=True)


def main() -> None:
    for column, (program, dependencies) in PROGRAMS.items():
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            create(folder, program, dependencies)
            _hello, *tree = cargo(folder, "tree", "--edges=normal,build", "--prefix=none").splitlines()
            print(f"build-crates\t{column}\t{len({line.removesuffix(' (*)') for line in tree})}")
            if "build-seconds" in sys.argv and column not in UNTIMED:
                began = time.monotonic()
                cargo(folder, "build", "--release", "--offline")
                print(f"build-seconds\t{column}\t{time.monotonic() - began}")


if __name__ == "__main__":
    main()
