"""Writes Rust that compiles only while an item can be used as it is declared.

Each function yields checks. A check is a list of forms, the strictest first, in which `#` stands for a unique number.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from signatures import Json, Writer, angled, names, where

Check = tuple[Json, Callable[[], list[str]]]
STATIC = "'static"
# Traits that rustdoc lists, but that programs cannot name or that no release promises.
IGNORED = {"Freeze", "StructuralPartialEq", "UnsafeUnpin", "TrivialClone", "UnwindSafe", "RefUnwindSafe", "Drop", "Collect"}
# A hidden trait that a public type of another crate implements.
IGNORED |= {"Internals"}


def is_hidden(item: Json) -> bool:
    return "doc(hidden)" in str(item["attrs"])


def checks(writer: Writer, index: Json, path: str, item: Json) -> Iterator[Check]:
    ((kind, inner),) = item["inner"].items()
    if kind == "function":
        yield item, partial(call, writer, path, inner, [], [])
    elif kind in ("constant", "static"):
        yield item, lambda: [f"fn f#() -> &'static {replace(writer, elided=STATIC).type(inner['type'])} {{ &{path} }}"]
    elif kind == "type_alias":
        yield item, partial(alias, writer, path, inner)
    elif kind == "trait":
        yield from trait(writer, index, path, item)
    elif kind in ("struct", "enum"):
        yield item, partial(shape, writer, index, path, item)
        yield from impls(writer, index, inner["impls"], inner["generics"])


def call(writer: Writer, path: str, function: Json, outer: list[str], required: list[str]) -> list[str]:
    parameters, predicates = writer.generics(function["generics"])
    inputs = function["sig"]["inputs"]
    types = [writer.type(one) for _, one in inputs]
    if inputs and inputs[0][0] == "self" and types[0].startswith("&") and not types[0].startswith("&'"):
        types[0], parameters, writer = "&'this " + types[0][1:], ["'this", *parameters], replace(writer, elided="'this")
    output = writer.type(function["sig"]["output"] or {"tuple": []})
    outputs = [output]
    if function["header"]["is_async"]:
        outputs = [f"impl Future<Output = {output}>{send}" for send in (" + Send", "")]
    arguments = [f"a{number}" for number in range(len(types))]
    declared = ", ".join(f"{name}: {one}" for name, one in zip(arguments, types, strict=True))
    body = f"{path}{angled(names(function['generics'], lifetimes=False), '::')}({', '.join(arguments)})"
    head = f"{'const ' * function['header']['is_const']}fn f#{angled(outer + parameters)}({declared})"
    return [f"{head} -> {one}{where(required + predicates)} {{ {body} }}" for one in outputs]


def alias(writer: Writer, path: str, inner: Json) -> list[str]:
    parameters, predicates = writer.generics(inner["generics"])
    name = path + angled(names(inner["generics"]))
    return [f"fn f#{angled(parameters)}(a: Box<{name}>) -> Box<{writer.type(inner['type'])}>{where(predicates)} {{ a }}"]


def shape(writer: Writer, index: Json, path: str, item: Json) -> list[str]:
    """Matches a value with all fields and variants, and without a wildcard unless a program needs one."""
    ((kind, inner),) = item["inner"].items()
    name = path + angled(names(inner["generics"]))
    writer = replace(writer, this=name)

    def arm(path: str, owner: Json) -> str:
        ((_, content),) = owner["inner"].items()
        layout = content["kind"] if isinstance(content["kind"], dict) else {}
        ids = layout.get("tuple") or (layout.get("plain") or layout.get("struct") or {}).get("fields", [])
        fields = [index[str(one)] for one in ids]
        shown = [one for one in fields if one["visibility"] in ("public", "default") and not is_hidden(one)]
        if kind == "struct":
            shown = [one for one in shown if one["visibility"] == "public"]
        rest = [".."] * (len(shown) < len(fields) or "non_exhaustive" in owner["attrs"])
        pattern = ", ".join([f"{one['name']}: ref a{number}" for number, one in enumerate(shown)] + rest)
        types = (writer.type(one["inner"]["struct_field"]) for one in shown)
        return f"{path} {{ {pattern} }} => {{ {''.join(f'is::<{one}>(a{number}); ' for number, one in enumerate(types))}}}"

    if kind == "struct":
        arms = [arm(path, item)]
    else:
        variants = [index[str(one)] for one in inner["variants"]]
        arms = [arm(f"{path}::{one['name']}", one) for one in variants] + ["_ => {}"] * ("non_exhaustive" in item["attrs"])
    parameters, predicates = writer.generics(inner["generics"])
    return [f"fn f#{angled(parameters)}(a: *const {name}){where(predicates)} {{ match *pointee(a) {{ {' '.join(arms)} }} }}"]


def impls(writer: Writer, index: Json, ids: list[int], generics: Json) -> Iterator[Check]:
    """Calls the inherent methods, and requires the traits."""
    alike: dict[str, list[Json]] = defaultdict(list)
    for block in (index[str(one)] for one in ids):
        inner = block["inner"]["impl"]
        if inner["trait"] is None:
            for member in (index[str(one)] for one in inner["items"]):
                if member["visibility"] == "public":
                    yield {**member, "attrs": member["attrs"] + block["attrs"]}, partial(inherent, writer, inner, member)
        elif not (inner["blanket_impl"] or inner["is_negative"] or inner["trait"]["path"].split("::")[-1] in IGNORED):
            if not writer.can_name(inner["trait"]) or not writer.can_name(inner["for"].get("resolved_path")):
                continue
            plain = not inner["generics"]["params"] and not inner["trait"].get("args") and "CfgTrace" not in str(block)
            alike[str(inner["for"]) if plain else str(block["id"])].append(block)
    for blocks in alike.values():
        yield blocks[0], partial(implements, writer, [block["inner"]["impl"] for block in blocks], generics)


def inherent(writer: Writer, block: Json, member: Json) -> list[str]:
    writer = replace(writer, this=replace(writer, elided="'owner").type(block["for"]))
    parameters, predicates = writer.generics(block["generics"])
    return member_of(writer, f"<{writer.this}>", member, parameters + ["'owner"] * ("'owner" in writer.this), predicates)


def member_of(writer: Writer, owner: str, member: Json, parameters: list[str], predicates: list[str]) -> list[str]:
    path = f"{owner}::{member['name']}"
    if function := member["inner"].get("function"):
        return call(writer, path, function, parameters, predicates)
    if constant := member["inner"].get("assoc_const"):
        written = replace(writer, elided=STATIC).type(constant["type"])
        return [f"fn f#{angled(parameters)}() -> {written}{where(predicates)} {{ {path} }}"]
    bounds = writer.bounds(member["inner"]["assoc_type"]["bounds"])
    return [required(parameters, predicates, f"{path}: {bounds}", "This")]


def implements(writer: Writer, blocks: list[Json], of_type: Json) -> list[str]:
    writer = replace(writer, elided="'owner")
    writer = replace(writer, this=writer.type(blocks[0]["for"]))
    parameters, predicates = writer.generics(blocks[0]["generics"])
    if blocks[0]["is_synthetic"]:
        # For `Send` and its like, rustdoc leaves out the bounds of the type itself.
        predicates = [one for one in predicates if not one.endswith(": ?std::marker::Sized")] + writer.generics(of_type)[1]
    bound = f"{writer.this}: {' + '.join(writer.path(block['trait']) for block in blocks)}"
    return [required(parameters + ["'owner"] * ("'owner" in bound), predicates, bound, writer.this)]


def required(parameters: list[str], predicates: list[str], bound: str, owner: str) -> str:
    if not parameters:
        return f"fn f#(){where([bound])} {{}}"
    arguments = angled([one.removeprefix("const ").split(":")[0] for one in parameters if one[0] != "'"], "::")
    head = f"#{angled(parameters)}(a: &{owner})"
    return f"fn g{head}{where([*predicates, bound])} {{}} fn f{head}{where(predicates)} {{ g#{arguments}(a) }}"


def trait(writer: Writer, index: Json, path: str, item: Json) -> Iterator[Check]:
    inner = item["inner"]["trait"]
    name = path + angled(names(inner["generics"]))
    members = [index[str(one)] for one in inner["items"]]
    user = replace(writer, this="This")

    def use(member: Json) -> list[str]:
        parameters, predicates = user.generics(inner["generics"])
        return member_of(user, f"<This as {name}>", member, ["This", *parameters], [f"This: {name}", *predicates])

    def as_object() -> list[str]:
        parameters, predicates = writer.generics(inner["generics"])
        return [f"fn f#{angled(parameters)}(_: &dyn {name}){where(predicates)} {{}}"]

    yield from ((member, partial(use, member)) for member in members if not is_hidden(member))
    yield from impls(writer, index, inner["implementations"], None)
    if inner["is_dyn_compatible"] and not any("assoc_type" in member["inner"] for member in members):
        yield item, as_object
    # Only the macro implements a trait that has hidden members without a default.
    members = [member for member in members if is_required(member)]
    if not any(map(is_hidden, members)):
        yield item, partial(implementation, writer, name, inner, members)


def is_required(member: Json) -> bool:
    ((kind, inner),) = member["inner"].items()
    return not inner[{"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]]


def implementation(writer: Writer, name: str, inner: Json, members: list[Json]) -> list[str]:
    """Implements a trait with the members that it requires."""
    written = []
    for member in members:
        forwarded = f"<This as {name}>::{member['name']}"
        if function := member["inner"].get("function"):
            parameters, predicates = writer.generics(function["generics"])
            inputs = [f"{'self' if one == 'self' else '_'}: {writer.type(of)}" for one, of in function["sig"]["inputs"]]
            output = writer.type(function["sig"]["output"] or {"tuple": []})
            body = "async { loop {} }" if output.startswith("(impl std::future") else "loop {}"
            head = f"{'async ' * function['header']['is_async']}fn {member['name']}{angled(parameters)}"
            written.append(f"{head}({', '.join(inputs)}) -> {output}{where(predicates)} {{ {body} }}")
        elif constant := member["inner"].get("assoc_const"):
            written.append(f"const {member['name']}: {writer.type(constant['type'])} = {forwarded};")
        else:
            written.append(f"type {member['name']} = {forwarded};")
    parameters, predicates = writer.generics(inner["generics"])
    predicates += [f"This: {name}"] + [f"Self: {writer.bounds(inner['bounds'])}"] * bool(inner["bounds"])
    head = f"impl{angled(['This', *parameters])} {name} for S#<This>{where(predicates)}"
    return [f"struct S#<This>(This); {head} {{ {' '.join(written)} }}"]
