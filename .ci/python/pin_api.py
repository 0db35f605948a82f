"""Adds a release to `tests/released/api`: a crate that uses every public item, and so fails to build after a break.

    python3 .ci/python/pin_api.py <the release's source, in a folder that has its version as name>

The checks of earlier releases stay as they are, and are not repeated. Hidden items are left out.

`cargo-semver-checks` does not follow exports from one crate to another, and the facade consists of those. Here the compiler
checks. This script runs once for each release, and reads version 57 of rustdoc's JSON (Rust 1.95).
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from checks import checks, is_hidden
from signatures import Definition, Json, Unnameable, Writer

OUTPUT = Path(__file__).parents[2] / "tests/released/api"
FACADE = "distributed_actor"
PATH = r"\w+(?:::\w+)+"
MANIFEST = """# Written by .ci/python/pin_api.py.
[package]
name = "released-api"
version = "0.0.0"
edition.workspace = true
rust-version.workspace = true
publish = false
description = "Uses every public item of each release, with the features that it needed."

[lib]
test = false
doctest = false
doc = false

[lints]
workspace = true

[dependencies]
"""
LIBRARY = """//! Uses every public item of each release. An error here means that a program of a user no longer builds.
//!
//! Written by `.ci/python/pin_api.py`.

#![allow(warnings, clippy::all, reason = "it is generated, and never runs")]

fn is<T: ?Sized>(_: &T) {}

fn pointee<'a, T>(_: *const T) -> &'a T {
    loop {}
}
"""
# Crates of others whose types are in signatures.
FOREIGN = ["axum", "bytes", "futures-core", "prost", "serde", "tokio", "tokio-postgres", "tokio-rustls", "tracing"]


@dataclass
class Line:
    """One check, with the forms that were not tried yet."""

    crate: str
    condition: str
    forms: list[str]


class Release:
    """The crates of a release, as cargo and rustdoc describe them."""

    def __init__(self, source: Path) -> None:
        self.source = source
        self.hidden: set[str] = set()
        metadata = json.loads(cargo(source, "metadata", "--no-deps", "--format-version=1").stdout)
        published = [package for package in metadata["packages"] if package["publish"] is None]
        self.packages = {library(package): package for package in sorted(published, key=library)}
        # The features of the new crate, each with the features of the release that it enables.
        self.features = {
            feature if name == FACADE else f"{dependency(name)}-{feature}": (name, feature)
            for name, package in self.packages.items()
            for feature in package["features"]
            if feature != "default"
        }

    def document(self, target: Path) -> None:
        flags = "-Zunstable-options --output-format=json --document-private-items --document-hidden-items"
        # With the new crate, so that the crates of others get the features with which it is checked later.
        selected = [f"--package={package['name']}" for package in self.packages.values()] + ["--package=released-api"]
        documented = cargo(
            self.source,
            "doc",
            "--lib",
            "--all-features",
            "--no-deps",
            f"--target-dir={target}",
            *selected,
            RUSTDOCFLAGS=flags,
        )
        documented.check_returncode()
        self.crates = {name: json.loads((target / f"doc/{name}.json").read_text()) for name in self.packages}
        self.items: dict[Definition, tuple[str, Json]] = {
            (*found["path"], found["kind"]): (name, crate["index"][number])
            for name, crate in self.crates.items()
            for number, found in crate["paths"].items()
            if found["crate_id"] == 0 and number in crate["index"]
        }

    def exports(
        self, crate: str, module: Json, path: str, needs: set[Definition]
    ) -> Iterator[tuple[str, Definition, set[Definition]]]:
        """Yields each public path below a module, with its definition and the features that it needs. Notes the hidden ones."""
        index, paths = self.crates[crate]["index"], self.crates[crate]["paths"]
        for item in (index[str(number)] for number in module["inner"]["module"]["items"]):
            use = item["inner"].get("use")
            name = use["name"] if use else item["name"]
            if item["visibility"] != "public" or name.startswith("__"):
                continue
            found = paths.get(str(use["id"] if use else item["id"]), {"path": [], "kind": ""})
            definition, here = (*found["path"], found["kind"]), needs | conditions(crate, item)
            inner = path if use and use["is_glob"] else f"{path}::{name}"
            if is_hidden(item) or (definition in self.items and is_hidden(self.items[definition][1])) or path in self.hidden:
                if inner == path:
                    continue
                self.hidden.add(inner)
            if inner != path:
                yield inner, definition, here
            if found["kind"] == "module" and definition in self.items:
                yield from self.exports(*self.items[definition], inner, here)

    def needs(self, crate: str, item: Json) -> set[Definition]:
        """Returns the features that an item needs, with those of the modules around it."""
        needs, file = conditions(crate, item), (item["span"] or {}).get("filename", "")
        for name, module in self.items.values():
            if name == crate and "module" in module["inner"] and module["span"]["begin"] == [1, 1]:
                if file.startswith(re.sub(r"/mod\.rs$", "/", module["span"]["filename"])):
                    needs |= conditions(crate, module)
        return needs

    def enabled(self, crate: str, feature: str) -> set[Definition]:
        found: set[Definition] = {(crate, feature)}
        for other in self.packages[crate]["features"][feature]:
            owner, _, name = other.rpartition("/")
            if not other.startswith("dep:") and "?" not in owner and owner.replace("-", "_") in ("", *self.packages):
                found |= self.enabled(owner.replace("-", "_") or crate, name)
        return found

    def condition(self, needs: set[Definition]) -> str:
        """Returns the attribute that holds for each feature of the new crate that gave the release these features."""
        parts = []
        for crate, *features in sorted(needs):
            givers = [name for name, one in self.features.items() if any((crate, f) in self.enabled(*one) for f in features)]
            listed = ", ".join(f'feature = "{name}"' for name in givers)
            parts.append("unix" if not features else f"any({listed})" if len(givers) > 1 else listed)
        joined = ", ".join(dict.fromkeys(parts))
        return "" if not parts else f"#[cfg(all({joined}))] " if len(set(parts)) > 1 else f"#[cfg({joined})] "

    def lines(self, pinned: set[str]) -> Iterator[Line]:
        roots = {name: crate["index"][str(crate["root"])] for name, crate in self.crates.items()}
        exported = [
            (name, *one) for name, root in roots.items() for one in self.exports(name, root, name, conditions(name, root))
        ]
        # An item keeps the path by which earlier checks name it. A new one gets its shortest path in its own crate.
        named = {path for line in pinned if " as _;" not in line for path in re.findall(PATH, line)}
        own = [one for one in exported if one[2][0] == one[0] or one[1] in named]
        own.sort(key=lambda one: (one[1] in named, one[1] not in self.hidden, -one[1].count("::")))
        public = {definition[:-1]: path for _, path, definition, _ in own if definition[-1] not in ("module", "macro")}
        gates = {path: needs for _, path, _, needs in own}
        visible = {definition for _, path, definition, _ in exported if path not in self.hidden}
        for crate, path, definition, needs in exported:
            if definition[-1] == "macro" and definition in self.items:
                # A macro is exported from the root, but exists only with the features of its module.
                needs = needs | self.needs(*self.items[definition])
            if path not in self.hidden:
                yield Line(crate, self.condition(needs), [f"use {path} as _;"])
            if public.get(definition[:-1]) != path or definition not in visible or definition not in self.items:
                continue
            owner, defined = self.items[definition]
            writer = Writer(self.crates[owner]["paths"], public, frozenset(self.crates))
            for item, write in checks(writer, self.crates[owner]["index"], path, defined):
                if is_hidden(item):
                    continue
                try:
                    forms = write()
                except Unnameable as error:
                    print(f"left out: {path} {item['name'] or ''} mentions {error}, which has no public path")
                    continue
                mentioned = [gates.get(one, set()) for one in re.findall(PATH, forms[0])]
                yield Line(crate, self.condition(needs.union(self.needs(owner, item), *mentioned)), forms)

    def manifest(self) -> str:
        text = MANIFEST + "".join(f"{name}.workspace = true\n" for name in FOREIGN)
        for name, package in self.packages.items():
            folder = Path("../../..") / Path(package["manifest_path"]).parent.relative_to(self.source)
            text += f'{dependency(name)} = {{ package = "{package["name"]}", path = "{folder}", default-features = false }}\n'
        text += f"\n[features]\ndefault = {json.dumps(list(self.features))}\n"
        return text + "".join(f'{name} = ["{dependency(crate)}/{one}"]\n' for name, (crate, one) in self.features.items())


def cargo(folder: Path, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "RUSTC_BOOTSTRAP": "1", **variables}
    return subprocess.run(["cargo", *arguments], cwd=folder, env=environment, stdout=subprocess.PIPE, text=True, check=False)


def library(package: Json) -> str:
    return str(next(target["name"] for target in package["targets"] if target["kind"][0] in ("lib", "proc-macro")))


def dependency(crate: str) -> str:
    return crate.replace("_", "-")


def conditions(crate: str, item: Json) -> set[Definition]:
    """Returns what `cfg` demands of an item: each is the crate with alternative features, or alone for Unix."""
    found: set[Definition] = set()
    for attribute in map(str, item["attrs"]):
        if "CfgTrace" in attribute:
            features = re.findall(r'name: "feature", value: Some\("([^"]+)"\)', attribute)
            found |= {(crate, *features)} if "Any(" in attribute else {(crate, one) for one in features}
            found |= {(crate,)} if 'name: "unix"' in attribute else set()
    return found


def text_of(line: Line, number: int) -> str:
    form = re.sub(r"(?<=[fgS])#", str(number), line.forms[0])
    return line.condition + re.sub(r"(?<=[};]) (?=fn f\d|impl<)", " " + line.condition, form)


def without_numbers(text: str) -> str:
    return re.sub(r"\b([fgS])\d+\b", r"\1", text)


def write(folder: Path, lines: list[Line], pinned: set[str]) -> dict[tuple[str, int], Line]:
    """Writes a file for each crate, with the checks that are not pinned yet. Returns the checks by file and line."""
    places = {}
    lines = [line for line in lines if line.forms and without_numbers(text_of(line, 0)) not in pinned]
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for crate in {line.crate for line in lines}:
        text = ["use crate::{is, pointee};"]
        for number, line in enumerate((one for one in lines if one.crate == crate), start=2):
            text.append(text_of(line, number))
            places[f"{crate}.in", number] = line
        (folder / f"{crate}.in").write_text("\n".join(text) + "\n")
    write_library(folder.parent)
    return places


def write_library(folder: Path) -> None:
    files = sorted(file.relative_to(folder) for file in folder.glob("*/*.in"))
    modules = (f'\nmod {file.parent}_{file.stem} {{\n    include!("{file}");\n}}\n' for file in files)
    (folder / "lib.rs").write_text(LIBRARY + "".join(modules))


def main() -> None:
    source = Path(sys.argv[1]).resolve()
    target, member, name = source.parent / "target", source / "tests/released/api", "v" + source.name.replace(".", "_")
    earlier = (file for file in OUTPUT.glob("src/*/*.in") if file.parent.name != name)
    pinned = {without_numbers(line) for file in earlier for line in file.read_text().splitlines()}
    release = Release(source)
    # The new checks are tried as a member of the release's own workspace.
    shutil.rmtree(member / "src")
    write(member / "src" / name, [], pinned)
    (member / "Cargo.toml").write_text(release.manifest())
    release.document(target)
    lines = list(release.lines(pinned))
    # A form that the release itself refuses gives way to the next one.
    while True:
        places = write(member / "src" / name, lines, pinned)
        checked = cargo(member, "check", "--quiet", "--message-format=json", f"--target-dir={target}")
        messages = [json.loads(line).get("message", {}) for line in checked.stdout.splitlines()]
        refused = {
            (Path(span["file_name"]).name, span["line_start"]): message["message"]
            for message in messages
            if message.get("level") == "error"
            for span in message["spans"]
            if span["is_primary"]
        }
        if not refused:
            checked.check_returncode()
            break
        for place, why in refused.items():
            form = places[place].forms.pop(0)
            if not places[place].forms:
                print(f"left out: {form[:200]}: {why}")
    write(OUTPUT / "src" / name, lines, pinned)
    shutil.copy(member / "Cargo.toml", OUTPUT)
    print(f"{len(places)} new checks")


if __name__ == "__main__":
    main()
