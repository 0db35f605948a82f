"""Builds `tests/released/src` against the crates of the last release, and `tests/released/refused` against those of an older one.

    python3 .ci/python/released_nodes.py <folder for a workspace> <the last release's source> <the refused release's source>

The programs are the examples `last-release` and `refused-release` in the target directory.

They are built as additional members of a copy of today's workspace. So cargo picks the same versions, features and flags for
the crates of others as it does for the tests, and uses what those have built.
"""

import re
import subprocess
import sys
from pathlib import Path

TESTS = Path("tests/released").resolve()


def manifest(name: str, main: Path, dependencies: str) -> str:
    return f"""[package]
name = "{name}"
edition.workspace = true

[lints]

# With an example, cargo enables the features of all dev-dependencies, as it does for tests.
[[example]]
name = "{name}"
path = "{main}"

[dependencies]
{dependencies}
"""


def manifest_of_last(release: Path) -> str:
    dependencies = (TESTS / "Cargo.toml").read_text().split("[dependencies]\n")[1].split("\n\n")[0]
    dependencies = dependencies.replace("actor-core.workspace = true", f'actor-core.path = "{release}/actor-core"')
    dependencies = dependencies.replace("distributed-actor = { workspace = true", f'distributed-actor = {{ path = "{release}"')
    library = f'\n[lib]\nname = "released"\npath = "{TESTS}/src/lib.rs"\n'
    return manifest("last-release", TESTS / "src/main.rs", dependencies) + library


def manifest_of_refused(release: Path) -> str:
    dependencies = f'distributed-actor.path = "{release}"\ntokio = {{ workspace = true, features = ["full"] }}'
    return manifest("refused-release", TESTS / "refused/main.rs", dependencies)


def lock_file(releases: list[Path]) -> str:
    """Returns today's lock file, with the crates of others that only a release needs."""
    head, *packages = Path("Cargo.lock").read_text().split("[[package]]\n")
    for release in releases:
        packages += [one for one in (release / "Cargo.lock").read_text().split("[[package]]\n") if "\nsource = " in one]
    by_series: dict[tuple[str, str], str] = {}
    for package in packages:
        by_series.setdefault(series(package), package)
    return "[[package]]\n".join([head, *by_series.values()])


def series(package: str) -> tuple[str, str]:
    """Returns the name of a locked package, and its version up to the first number above 0. Cargo builds one version of these."""
    name, version = package.splitlines()[:2]
    return name, re.sub(r'("[0.]*\d+).*', r"\1", version)


def main() -> None:
    workspace, last, refused = (Path(argument).resolve() for argument in sys.argv[1:])
    workspace.mkdir(parents=True, exist_ok=True)
    for folder in set(subprocess.check_output(["git", "ls-tree", "-d", "--name-only", "HEAD"], text=True).split()):
        (workspace / folder).unlink(missing_ok=True)
        (workspace / folder).symlink_to(Path(folder).resolve())
    manifests = {"last-release": manifest_of_last(last), "refused-release": manifest_of_refused(refused)}
    for name, text in manifests.items():
        (workspace / name).mkdir(exist_ok=True)
        (workspace / name / "Cargo.toml").write_text(text)
    members = "".join(f'"{name}", ' for name in manifests)
    root = Path("Cargo.toml").read_text().replace("\nmembers = [", f"\nmembers = [{members}", 1)
    # Only simulations need optimized crates.
    (workspace / "Cargo.toml").write_text(re.sub(r"(?m)^actor-\w+\.opt-level = .*\n", "", root))
    (workspace / "Cargo.lock").write_text(lock_file([last, refused]))
    command = ["cargo", "build", "--quiet", "--profile=test", "--workspace", f"--manifest-path={workspace}/Cargo.toml"]
    sys.exit(subprocess.call([*command, *(f"--example={name}" for name in manifests)]))


if __name__ == "__main__":
    main()
