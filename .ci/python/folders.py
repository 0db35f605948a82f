"""Checks that each folder of a crate uses only the folders below it. `.ci/folders.toml` has their order."""

import re
import sys
import tomllib
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

RustPath = tuple[str, ...]

# The standard library and tokio have methods of these names, too.
FOREIGN_METHODS = ["abort", "inspect"]


def main() -> None:
    crates = tomllib.loads(Path(".ci/folders.toml").read_text())
    complaints = [complaint for name, rules in crates.items() for complaint in check(Path(name, "src"), rules)]
    if complaints:
        sys.exit("\n".join(complaints))


def check(source: Path, rules: dict[str, Any]) -> Iterator[str]:
    """Yields a line for each use of a higher layer that is no exception, and for each exception that is not needed."""
    ranks = {name: rank for rank, layer in enumerate(rules["layers"]) for name in layer}
    files = {file.relative_to(source): code_of(file) for file in sorted(source.rglob("*.rs")) if not is_test(file)}
    root = files.pop(Path("lib.rs"))
    reexported = {path[-1]: path for path in paths_in(root.split("pub mod __")[0], ())}
    methods = homes_of_methods(files, rules["shared_types"])
    unneeded = {(start, above) for start, folders in rules["exceptions"].items() for above in folders}
    exceptions = unneeded.copy()
    for file, code in files.items():
        module = tuple(part for part in file.with_suffix("").parts if part != "mod")
        if module[0] not in ranks:
            yield f"{source / file}: `{module[0]}` is in no layer"
            continue
        used = {path if path[0] in ranks else reexported.get(path[0], path) for path in paths_in(code, module)}
        used |= {methods[name] for name in re.findall(r"\.(\w+)\(", code) if name in methods}
        for path in sorted(used):
            name = "::".join(path)
            if path[0] == module[0] or ranks.get(path[0], -1) < ranks[module[0]] or is_shared(name, rules):
                continue
            fitting = {(start, above) for start, above in exceptions if fits(file, start) and above == path[0]}
            unneeded -= fitting
            if not fitting:
                yield f"{source / file} may not use {name}"
    for start, above in sorted(unneeded):
        yield f"{source / start} no longer uses `{above}`: remove the exception"


def is_test(file: Path) -> bool:
    return any(part.endswith("tests") for part in file.with_suffix("").parts)


def is_shared(name: str, rules: dict[str, Any]) -> bool:
    return any(f"{name}::".startswith(f"{start}::") for start in rules["shared"])


def fits(file: Path, start: str) -> bool:
    return file.as_posix().startswith(start)


def code_of(file: Path) -> str:
    """Returns the text without its comments and its module of tests."""
    code = re.sub(r"(?m)^\s*//.*", "", file.read_text())
    return re.sub(r"(?ms)^mod \w*tests \{$.*?^\}", "", code)


def paths_in(code: str, module: RustPath) -> Iterator[RustPath]:
    """Yields the paths into the crate that the code names, from the crate's root."""
    starts = r"crate|super|self" if module else r"crate|self|(?<=use )\w+"
    for start in re.finditer(rf"(?<![\w:$])(?:{starts})::", code):
        tokens = (token[0] for token in re.compile(r"::|\w+|\S").finditer(code, start.start()))
        for path in read_tree(tokens, (), next(tokens))[0]:
            steps = path.count("super")
            base = module[: len(module) - steps] if path[0] in ("super", "self") else ()
            if absolute := base + tuple(part for part in path if part not in ("crate", "super", "self")):
                yield absolute


def read_tree(tokens: Iterator[str], before: RustPath, token: str) -> tuple[list[RustPath], str]:
    """Reads a tree such as `a::{b, c::d}`, which begins with `token`. Returns its paths, and the token after it."""
    if token == "{":
        paths: list[RustPath] = []
        while token != "}" and (token := next(tokens)) != "}":
            more, token = read_tree(tokens, before, token)
            paths += more
        return paths, next(tokens)
    after = next(tokens)
    if after == "::":
        return read_tree(tokens, (*before, token), next(tokens))
    if after == "as":
        _alias = next(tokens)
        after = next(tokens)
    return [(*before, token)], after


def homes_of_methods(files: dict[Path, str], types: list[str]) -> dict[str, RustPath]:
    """Finds the methods of types whose `impl` blocks stand in several layers. It skips names that occur twice."""
    counts = Counter(name for code in files.values() for name in re.findall(r"\bfn (\w+)", code))
    counts.update(FOREIGN_METHODS)
    homes: dict[str, RustPath] = {}
    for file, code in files.items():
        for block in re.finditer(r"(?ms)^impl(?:<[^\n]*?>)? (\w+)(?:<[^\n]*>)? \{$.*?^\}", code):
            if block[1] in types and not re.search(rf"\b(struct|enum) {block[1]}\b", code):
                names = re.findall(r"\bpub\S* (?:async )?fn (\w+)", block[0])
                homes |= {name: (*file.with_suffix("").parts, name) for name in names if counts[name] == 1}
    return homes


if __name__ == "__main__":
    main()
