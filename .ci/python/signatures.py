"""Writes the types of rustdoc's JSON as Rust, with paths that another crate can use."""

from dataclasses import dataclass, replace
from typing import Any

Json = Any
Definition = tuple[str, ...]
# Crates whose items programs name through another one.
EXPORTED_BY = {"axum_core": "axum", "http": "axum::http", "tracing_core": "tracing"}


class Unnameable(Exception):
    """A signature mentions something that has no public path."""


def foreign_path(path: Definition) -> str:
    """Returns the public path of an item of another project, given the path of its definition."""
    crate, name = path[0], path[-1]
    if crate == "alloc" and path[1] == "collections" and name == "Iter":
        return f"std::collections::{'btree_map' if path[2] == 'btree' else path[2]}::{name}"
    if crate in ("core", "alloc", "std"):
        return "::".join(("std", *path[1:3], name) if path[2] == "atomic" else ("std", path[1], name))
    if crate in ("serde", "serde_core"):
        return f"serde::{path[1]}::{name}"
    if crate == "tokio":
        return "::".join(("tokio", *path[1:3], name) if path[1] == "sync" and len(path) > 3 else ("tokio", path[1], name))
    if crate == "tokio_postgres" and path[1] == "tls":
        return f"tokio_postgres::tls::{name}"
    if crate == "rustls":
        return f"transport_security::rustls::{name}"
    if crate == "rustls_pki_types":
        return f"transport_security::rustls::pki_types::{name}"
    return f"{EXPORTED_BY.get(crate, crate)}::{name}"


@dataclass(frozen=True)
class Writer:
    """Writes the signatures of one crate."""

    definitions: Json
    public: dict[Definition, str]
    crates: frozenset[str]
    this: str = "Self"
    elided: str = "'_"

    def can_name(self, path: Json) -> bool:
        try:
            return not path or bool(self.path(path))
        except Unnameable:
            return False

    def path(self, path: Json) -> str:
        definition = tuple(self.definitions.get(str(path["id"]), {"path": ["?"]})["path"])
        if definition[0] == "?" or (definition[0] in self.crates and definition not in self.public):
            raise Unnameable(path["path"])
        return (self.public.get(definition) or foreign_path(definition)) + self.arguments(path.get("args"))

    def arguments(self, arguments: Json) -> str:
        if not arguments:
            return ""
        if function := arguments.get("parenthesized"):
            return self.call(function["inputs"], function["output"])
        listed = [self.argument(argument) for argument in arguments["angle_bracketed"]["args"]]
        for constraint in arguments["angle_bracketed"]["constraints"]:
            binding = constraint["binding"]
            if "equality" in binding:
                listed.append(f"{constraint['name']} = {self.type(binding['equality']['type'])}")
            else:
                listed.append(f"{constraint['name']}: {self.bounds(binding['constraint'])}")
        return f"<{', '.join(listed)}>" if listed else ""

    def argument(self, argument: Json) -> str:
        if "lifetime" in argument:
            return self.lifetime(argument["lifetime"])
        return self.type(argument["type"]) if "type" in argument else str(argument["const"]["expr"])

    def call(self, inputs: list[Json], output: Json) -> str:
        inner = replace(self, elided="'_")
        return f"({', '.join(map(inner.type, inputs))})" + (f" -> {inner.type(output)}" if output else "")

    def lifetime(self, name: str | None) -> str:
        return self.elided if name is None or name == "'_" else name

    def type(self, written: Json) -> str:
        ((kind, inner),) = written.items()
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic":
                return self.this if inner == "Self" else str(inner)
            case "primitive":
                return "!" if inner == "never" else str(inner)
            case "tuple":
                return "(" + ", ".join(map(self.type, inner)) + ("," if len(inner) == 1 else "") + ")"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref":
                lifetime = f"{self.lifetime(inner['lifetime'])} ".replace("'_ ", "")
                return f"&{lifetime}{'mut ' if inner['is_mutable'] else ''}{self.type(inner['type'])}"
            case "dyn_trait":
                traits = [self.binder(one["generic_params"]) + self.path(one["trait"]) for one in inner["traits"]]
                lifetimes = [self.lifetime(inner["lifetime"])] if inner["lifetime"] else []
                return f"(dyn {' + '.join(traits + lifetimes)})"
            case "impl_trait":
                return f"(impl {self.bounds(inner)})"
            case "function_pointer":
                return "fn" + self.call([one for _, one in inner["sig"]["inputs"]], inner["sig"]["output"])
            case "qualified_path":
                owner, trait = self.type(inner["self_type"]), inner["trait"]
                owner = f"<{owner} as {self.path(trait)}>" if trait and trait["path"] else owner
                return f"{owner}::{inner['name']}{self.arguments(inner['args'])}"
        raise Unnameable(kind)

    def binder(self, parameters: list[Json]) -> str:
        return f"for<{', '.join(one['name'] for one in parameters)}> " if parameters else ""

    def bounds(self, bounds: list[Json]) -> str:
        return " + ".join(map(self.bound, bounds))

    def bound(self, bound: Json) -> str:
        if "outlives" in bound:
            return self.lifetime(bound["outlives"])
        if "use" in bound:
            return f"use<{', '.join(name for one in bound['use'] for name in one.values())}>"
        trait = bound["trait_bound"]
        return str(self.binder(trait["generic_params"]) + "?" * (trait["modifier"] == "maybe") + self.path(trait["trait"]))

    def generics(self, *all_generics: Json) -> tuple[list[str], list[str]]:
        """Returns the parameters and the predicates."""
        parameters, predicates = [], []
        for generics in all_generics:
            for one in declared(generics):
                name, kind = one["name"], one["kind"]
                parameters.append(f"const {name}: {self.type(kind['const']['type'])}" if "const" in kind else name)
                if bounds := kind.get("type", {}).get("bounds"):
                    predicates.append(f"{name}: {self.bounds(bounds)}")
            for predicate in generics["where_predicates"]:
                if one := predicate.get("bound_predicate"):
                    binder = self.binder(one["generic_params"])
                    predicates.append(f"{binder}{self.type(one['type'])}: {self.bounds(one['bounds'])}")
                elif one := predicate.get("lifetime_predicate"):
                    predicates.append(f"{one['lifetime']}: {' + '.join(one['outlives'])}")
        return parameters, predicates


def declared(generics: Json) -> list[Json]:
    """Returns the parameters without those that stand for `impl Trait`."""
    return [one for one in generics["params"] if not one["kind"].get("type", {}).get("is_synthetic")]


def names(generics: Json, lifetimes: bool = True) -> list[str]:
    return [one["name"] for one in declared(generics) if lifetimes or "lifetime" not in one["kind"]]


def angled(parameters: list[str], prefix: str = "") -> str:
    ordered = sorted(parameters, key=lambda parameter: not parameter.startswith("'"))
    return f"{prefix}<{', '.join(ordered)}>" if ordered else ""


def where(predicates: list[str]) -> str:
    return f" where {', '.join(predicates)}" if predicates else ""
