"""Builds the program `tests/released/src` against the crates of each release.

    python3 .ci/python/released_nodes.py <folder for a workspace> <a release's source>..

Each source is in a folder that has the release's version as its name, and the oldest comes first. The programs are examples
in the target directory, named like `released-0.1.1` with dashes for dots.

They are built as additional members of a copy of today's workspace. So cargo picks the same versions, features and flags for
the crates of others as it does for the tests, and uses what those have built.
"""

import json
import re
import subprocess
import sys
import tomllib
from pathlib import Path

PROGRAM = Path("tests/released").resolve()


def name(release: Path) -> str:
    return "released-" + release.name.replace(".", "-")


def manifest(release: Path) -> str:
    """Returns the manifest of the program for one release. It enables the features of this release and of the earlier ones."""
    today = (PROGRAM / "Cargo.toml").read_text()
    dependencies = today.split("[dependencies]\n")[1].split("\n\n")[0]
    dependencies = dependencies.replace("actor-core.workspace = true", f'actor-core.path = "{release}/actor-core"')
    dependencies = dependencies.replace("distributed-actor = { workspace = true", f'distributed-actor = {{ path = "{release}"')
    needs = tomllib.loads(today)["features"]
    versions = [line.split()[0] for line in (PROGRAM / "releases.txt").read_text().splitlines()]
    enabled = versions[: versions.index(release.name) + 1]
    # A later version may need features that this release lacks, and cargo refuses those even if they are not enabled.
    features = "".join(f'"{one}" = {json.dumps(needs.get(one, []) if one in enabled else [])}\n' for one in versions)
    return f"""[package]
name = "{name(release)}"
edition.workspace = true

[lib]
name = "released"
path = "{PROGRAM}/src/lib.rs"

# With an example, cargo enables the features of all dev-dependencies, as it does for tests.
[[example]]
name = "{name(release)}"
path = "{PROGRAM}/src/main.rs"

[features]
default = {json.dumps(enabled)}
{features}
[dependencies]
{dependencies}
"""


def lock_file(releases: list[Path]) -> str:
    """Returns today's lock file, with the crates of others that only a release needs."""
    head, *packages = Path("Cargo.lock").read_text().split("[[package]]\n")
    for release in releases:
        packages += [one for one in (release / "Cargo.lock").read_text().split("[[package]]\n") if "\nsource = " in one]
    by_version: dict[tuple[str, ...], str] = {}
    for package in packages:
        by_version.setdefault(tuple(package.splitlines()[:2]), package)
    return "[[package]]\n".join([head, *by_version.values()])


def main() -> None:
    workspace, *releases = (Path(argument).resolve() for argument in sys.argv[1:])
    workspace.mkdir(parents=True, exist_ok=True)
    for folder in set(subprocess.check_output(["git", "ls-tree", "-d", "--name-only", "HEAD"], text=True).split()):
        (workspace / folder).unlink(missing_ok=True)
        (workspace / folder).symlink_to(Path(folder).resolve())
    for release in releases:
        (workspace / name(release)).mkdir(exist_ok=True)
        (workspace / name(release) / "Cargo.toml").write_text(manifest(release))
    members = "".join(f'"{name(release)}", ' for release in releases)
    root = Path("Cargo.toml").read_text().replace("\nmembers = [", f"\nmembers = [{members}", 1)
    # Only simulations need optimized crates.
    (workspace / "Cargo.toml").write_text(re.sub(r"(?m)^actor-\w+\.opt-level = .*\n", "", root))
    (workspace / "Cargo.lock").write_text(lock_file(releases))
    command = ["cargo", "build", "--quiet", "--profile=test", "--workspace", f"--manifest-path={workspace}/Cargo.toml"]
    sys.exit(subprocess.call([*command, *(f"--example={name(release)}" for release in releases)]))


if __name__ == "__main__":
    main()
