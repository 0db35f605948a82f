"""Opens `tests/editor` in rust-analyzer, edits it, and checks the answers after each edit. `.ci/editor` runs this."""

import re
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from language_server import LanguageServer, RequestFailed

ROOT = Path(__file__).resolve().parents[2] / "tests/editor"
CALLS = "src/calls.rs"
GENERIC = "src/generic.rs"
LIBRARY = "library/src/lib.rs"
OTHERS = "src/others.rs"
SHOP = "src/shop.rs"
OPTIONS = {
    "cachePriming": {"enable": False},
    "checkOnSave": False,
    "completion": {"autoimport": {"enable": False}},
    # Debian's rust-analyzer has the first name, and that of Rust 1.100 the second.
    "diagnostics": {"disabled": ["inactive-code", "inactive_code"], "experimental": {"enable": True}},
}
CALL = re.compile(r"let (?P<reply>_reply) = actor\.(?P<method>\w+).*; // (?P<type>.*)")


def main() -> None:
    wrong = 0
    with closing(LanguageServer(ROOT)) as server:
        server.load(OPTIONS)
        for file in (CALLS, GENERIC, LIBRARY, OTHERS, SHOP):
            server.write(file, (ROOT / file).read_text())
        for step, found in steps(server):
            print(f"{step}: {len(found)} wrong answers", *found, sep="\n    ", flush=True)
            wrong += len(found)
    if wrong:
        sys.exit(f"rust-analyzer has given {wrong} wrong answers")


def steps(server: LanguageServer) -> Iterator[tuple[str, list[str]]]:
    """Makes one edit after the other, and yields the name of each with the wrong answers after it."""
    first_expansions = expansions(server)
    first_texts = dict(server.texts)
    yield "opened", faults(server)

    yield "typed in a method", type_statement(server) + faults(server)

    for file in (GENERIC, LIBRARY, OTHERS, SHOP):
        replace(server, file, "\npub struct", "\npub struct Above;\n\nimpl Above {}\n\npub struct")
        replace(server, file, "#[distributed_actor]\nimpl", "/// A comment.\n#[distributed_actor]\nimpl")
    yield "inserted lines above", faults(server)

    audit = item(server, SHOP, "fn audit")
    refund = audit.replace("audit", "refund")
    call = "let _reply = actor.refund().await; // Result<u64, CallError>\n"
    replace(server, SHOP, audit, refund + audit)
    replace(server, CALLS, "let _reply = actor.audit", call + "let _reply = actor.audit")
    yield "added an impl", faults(server)

    replace(server, SHOP, refund, "")
    stale = [] if "refund" in str(server.diagnostics(CALLS)) else ["the call of a removed method is not reported"]
    replace(server, CALLS, call, "")
    yield "removed an impl", stale + faults(server)

    for file, text in ((SHOP, "fn sell"), (GENERIC, "Named for Cache"), (OTHERS, "Named for Bare")):
        moved = item(server, file, text)
        replace(server, file, moved, "")
        server.diagnostics(file)
        server.write(file, server.texts[file] + moved)
    yield "reordered impls", faults(server)

    replace(server, SHOP, audit, "")
    server.write(GENERIC, server.texts[GENERIC] + audit.replace("Shop", "crate::shop::Shop"))
    yield "moved an impl to another file", faults(server)

    server.write(SHOP, server.texts[SHOP].replace("Shop", "Store"))
    for file in (GENERIC, CALLS):
        server.write(file, server.texts[file].replace("shop::Shop", "shop::Store").replace("Cache", "Shelf"))
    yield "renamed types", faults(server)

    unreported = []
    for whole, broken in (("count: u32) -> u32", "count: ) ->"), ("Named for Store {", "Named for {"), ("(extend)", "(ext)")):
        replace(server, SHOP, whole, broken)
        if not server.diagnostics(SHOP):
            unreported.append(f"`{broken}` is not reported")
        server.diagnostics(CALLS)
        replace(server, SHOP, broken, whole)
    yield "broke and repaired impls", unreported + faults(server)

    for file, text in first_texts.items():
        # The comment gives each attribute a position that it has not had yet.
        server.write(file, text.replace("\n#[distributed_actor", "\n// Undone.\n#[distributed_actor"))
    pairs = zip(first_expansions, expansions(server), strict=True)
    changed = [f"an expansion of {len(old)} bytes has changed, and has {len(new)}" for old, new in pairs if old != new]
    yield "undid all edits", changed + faults(server)


def type_statement(server: LanguageServer) -> list[str]:
    """Types a statement into a method, key by key, and returns the completions that were missing."""
    missing = []
    before, after = server.texts[SHOP].split("self.stock -= count;")
    for key in "self.stock = self.stock.saturating_sub(count);":
        before += key
        server.write(SHOP, before + after)
        offered = completions(server, SHOP, len(before))
        for typed, expected in (("self.", "stock"), ("stock.", "saturating_sub")):
            if before.endswith(typed) and expected not in offered:
                missing.append(f"`{expected}` is not offered after `{typed}`")
    return missing


def replace(server: LanguageServer, file: str, old: str, new: str) -> None:
    before, after = server.texts[file].split(old, 1)
    server.write(file, before + new + after)


def item(server: LanguageServer, file: str, text: str) -> str:
    """Returns the item under the macro that contains `text`."""
    items: list[str] = re.findall(r"^#\[distributed_actor.*?^}\n", server.texts[file], re.DOTALL | re.MULTILINE)
    (found,) = (one for one in items if text in one)
    return found


def expansions(server: LanguageServer) -> list[str]:
    found = []
    for file in (SHOP, GENERIC):
        for attribute in re.finditer(r"#\[(distributed_actor)", server.texts[file]):
            expansion = server.ask("rust-analyzer/expandMacro", file, attribute.start(1))
            found.append(expansion["expansion"])
    return found


def faults(server: LanguageServer) -> list[str]:
    """Returns all diagnostics, since the program is correct, and each wrong answer about a call."""
    found = []
    for file in server.texts:
        try:
            for diagnostic in server.diagnostics(file):
                found.append(f"{file}:{diagnostic['range']['start']['line'] + 1}: {diagnostic['message']}")
        except RequestFailed as error:
            found.append(f"{file}: {error}")
    text = server.texts[CALLS]
    calls = list(CALL.finditer(text))
    if len(calls) != text.count("_reply"):
        sys.exit(f"a call in {CALLS} does not match {CALL.pattern}")
    for call in calls:
        line = text.count("\n", 0, call.start()) + 1
        found.extend(f"{CALLS}:{line}: `{call['method']}` {fault}" for fault in faults_of_call(server, call))
    return found


def faults_of_call(server: LanguageServer, call: re.Match[str]) -> Iterator[str]:
    hover = server.ask("textDocument/hover", CALLS, call.start("reply"))
    shown = hover["contents"]["value"].strip().splitlines()[0].removeprefix("let _reply: ")
    # These arguments are the defaults of `CallError`.
    shown = shown.replace(", SystemError>", ">").replace("<Never>", "")
    if shown != call["type"]:
        yield f"returns {shown}, instead of {call['type']}"
    if call["method"] not in completions(server, CALLS, call.start("method")):
        yield "is not offered"
    targets = definitions(server, call.start("method"))
    if targets != {call["method"]}:
        yield f"is defined at {sorted(targets)}"


def completions(server: LanguageServer, file: str, offset: int) -> list[str]:
    reply = server.ask("textDocument/completion", file, offset)
    return [one["filterText"] for one in reply["items"]] if reply else []


def definitions(server: LanguageServer, offset: int) -> set[str]:
    """Returns the text at each place to which the editor jumps from a call."""
    texts = {server.uri(file): text for file, text in server.texts.items()}
    found = set()
    for place in server.ask("textDocument/definition", CALLS, offset) or []:
        start = place["range"]["start"]
        line = texts[place["uri"]].splitlines()[start["line"]]
        found.add(line[start["character"] : place["range"]["end"]["character"]])
    return found


if __name__ == "__main__":
    main()
