"""Builds the examples of a release against today's libraries, runs them, and compares what they print.

    python3 .ci/python/released_examples.py <the release's source> <folder for the programs>

It calls rustc with the libraries that the tests have built, since another cargo project would build all of them again. An
example whose files are still those of the release is the very program that `.ci/examples` runs.
"""

import json
import os
import subprocess
import sys
from pathlib import Path


def libraries() -> list[str]:
    """Returns the arguments with which rustc finds the libraries."""
    command = ["cargo", "build", "--quiet", "--profile=test", "--workspace", "--examples", "--bins", "--message-format=json"]
    built = [json.loads(line) for line in subprocess.check_output(command, text=True).splitlines()]
    files: dict[str, str] = {}
    arguments: set[str] = set()
    for message in built:
        if message["reason"] == "compiler-artifact" and message["target"]["kind"][0] in ("lib", "proc-macro"):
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


def is_unchanged(file: Path, release: Path) -> bool:
    today = file.relative_to(release)
    return today.exists() and today.read_bytes() == file.read_bytes()


def main() -> None:
    release, output = map(Path, sys.argv[1:])
    output.mkdir(parents=True, exist_ok=True)
    examples, externs = release / "examples", libraries()
    programs = {file.stem: file for file in examples.glob("*.rs")}
    programs |= {file.parents[1].name: file for file in examples.glob("*/src/main.rs")}
    if len(programs) < 29:
        sys.exit(f"{examples} has only {len(programs)} examples")
    for name, program in sorted(programs.items()):
        crate, expected = name.replace("-", "_"), examples / f"expected/{name}.txt"
        files = list(program.parent.rglob("*.rs")) if program.name == "main.rs" else [program]
        if all(is_unchanged(file, release) for file in [*files, expected]):
            print(f"{name}: is today's example")
            continue
        own = [one for one in externs if not one.startswith(f"--extern={crate}=") or program.name != "main.rs"]
        if (library := program.with_name("lib.rs")).exists():
            own.append(f"--extern={crate}={build(library, output, crate, 'lib', own)}")
        printed = subprocess.check_output(
            [build(program, output, crate, "bin", own)],
            stdin=subprocess.DEVNULL,
            env={**os.environ, "EXAMPLES_END": "1"},
            text=True,
            timeout=60,
        )
        if printed != expected.read_text():
            sys.exit(f"{name} has printed this instead of {expected}:\n{printed}")
        print(f"{name}: as released")


if __name__ == "__main__":
    main()
