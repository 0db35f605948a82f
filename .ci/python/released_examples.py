"""Builds the examples of the releases against today's libraries, runs them, and compares what they print.

    python3 .ci/python/released_examples.py <folder for the programs> <a release's source>..

It calls rustc with the libraries that the tests have built, since another cargo project would build all of them again. No
program is built twice: one whose files are still those of today is run by `.ci/examples`, and two releases may share one.
"""

import json
import os
import subprocess
import sys
import tomllib
from pathlib import Path


def libraries() -> list[str]:
    """Returns the arguments with which rustc finds the libraries."""
    # Only the tests still use some libraries that the examples of the releases need.
    targets = ["--workspace", "--examples", "--bins", "--tests"]
    command = ["cargo", "build", "--quiet", "--profile=test", *targets, "--message-format=json"]
    built = [json.loads(line) for line in subprocess.check_output(command, text=True).splitlines()]
    files: dict[str, str] = {}
    arguments: set[str] = set()
    for message in built:
        is_library = message["reason"] == "compiler-artifact" and message["target"]["kind"][0] in ("lib", "proc-macro")
        if is_library and not message["profile"]["test"]:
            file = next(name for name in message["filenames"] if Path(name).parent.name == "deps")
            # Cargo links the members of the workspace into the folder above, and names only their metadata in this one.
            files[message["target"]["name"]] = file.replace(".rmeta", ".rlib")
            arguments.add(f"-Ldependency={Path(file).parent}")
        elif message["reason"] == "build-script-executed":
            arguments.update(f"-L{path}" for path in message["linked_paths"])
    return sorted(arguments) + [f"--extern={name}={file}" for name, file in files.items()]


def build(source: Path, output: Path, name: str, kind: str, externs: list[str]) -> Path:
    file = output / (f"lib{name}.rlib" if kind == "lib" else name)
    command = ["rustc", "--edition=2024", "--cap-lints=allow", f"--crate-name={name}", f"--crate-type={kind}"]
    subprocess.run([*command, f"-Ldependency={output}", *externs, "-o", file, source], check=True)
    return file


def programs(examples: Path) -> dict[str, Path]:
    """Returns the main file of each example, by name."""
    found = {file.stem: file for file in examples.glob("*.rs")}
    found |= {file.parent.name: file for file in examples.glob("*/main.rs")}
    found |= {file.parents[1].name: file for file in examples.glob("*/src/main.rs")}
    manifest = tomllib.loads((examples.parent / "Cargo.toml").read_text())
    found |= {entry["name"]: examples.parent / entry["path"] for entry in manifest.get("example", []) if "path" in entry}
    if len(found) < 29:
        sys.exit(f"{examples} has only {len(found)} examples")
    return found


def content(examples: Path, name: str, program: Path) -> tuple[bytes, ...]:
    """Returns all files that make up an example, with what it has to print."""
    files = sorted(program.parent.rglob("*")) if program.name == "main.rs" else [program]
    return tuple(file.read_bytes() for file in [*files, examples / f"expected/{name}.txt"] if file.is_file())


def run(name: str, program: Path, output: Path, externs: list[str]) -> str:
    """Builds an example, and returns what it prints."""
    output.mkdir(parents=True, exist_ok=True)
    crate = name.replace("-", "_")
    own = [one for one in externs if not one.startswith(f"--extern={crate}=") or program.name != "main.rs"]
    if (library := program.with_name("lib.rs")).exists():
        own.append(f"--extern={crate}={build(library, output, crate, 'lib', own)}")
    return subprocess.check_output(
        [build(program, output, crate, "bin", own)],
        stdin=subprocess.DEVNULL,
        env={**os.environ, "EXAMPLES_END": "1"},
        text=True,
        timeout=60,
    )


def main() -> None:
    output, *releases = map(Path, sys.argv[1:])
    externs, today = libraries(), Path("examples")
    checked = {content(today, name, program): "today" for name, program in programs(today).items()}
    for release in releases:
        examples = release / "examples"
        for name, program in sorted(programs(examples).items()):
            if (files := content(examples, name, program)) in checked:
                print(f"{name} of {release.name}: is that of {checked[files]}")
                continue
            printed, expected = run(name, program, output / release.name, externs), examples / f"expected/{name}.txt"
            if printed != expected.read_text():
                sys.exit(f"{name} has printed this instead of {expected}:\n{printed}")
            checked[files] = release.name
            print(f"{name} of {release.name}: as released")


if __name__ == "__main__":
    main()
