"""Writes a schema as JSON, in a random one of its many spellings.

The checker has Avro 1.11, and the registry follows 1.12. So the text avoids what only one of them accepts: a union's
default always fits the first branch, and no name is defined twice. The generator's names are plain ASCII."""

import json
import random
from typing import Any

from suites.avro_pairs.model import NAMED, Field, Type

DEFAULTS: dict[str, list[object]] = {
    "null": [None],
    "boolean": [False, True],
    "int": [0, -1, 2**31 - 1],
    "long": [0, 7, -(2**63)],
    "float": [0, 1.5, 0.1, -1e10],
    # Java 17 prints some larger numbers with needless digits, such as 1.25e22 as 1.2499999999999999E22.
    "double": [1, 0.1, 1e3, 1e-7, 1.25e12],
    "string": ["", "text", 'é / "\t'],
    "bytes": ["", "ab", "\x00\xff"],
}


class Invalid(Exception):
    """The graph is not a valid schema."""


def outline(node: Type) -> object:
    return node.name, node.size, node.symbols, [field.name for field in node.fields]


class Renderer:
    """Writes one schema."""

    def __init__(self, draw: random.Random) -> None:
        self.draw = draw
        self.defined: dict[str, Type] = {}
        self.unfinished: list[Type] = []

    def text(self, root: Type) -> str:
        text = json.dumps(self.type(root, ""))
        # Normalization moves a type without a namespace into the enclosing one, which could define an equal type twice.
        outlines = [outline(node) for node in self.defined.values()]
        if any(not node.namespace and outlines.count(outline(node)) > 1 for node in self.defined.values()):
            raise Invalid
        return text

    def shuffled(self, members: dict[str, Any]) -> dict[str, Any]:
        return dict(self.draw.sample(list(members.items()), len(members))) if self.draw.random() < 0.3 else members

    def type(self, node: Type, namespace: str) -> Any:
        if node.kind in NAMED:
            return self.reference(node, namespace) if node.full_name in self.defined else self.definition(node, namespace)
        if node.kind == "union":
            kinds = {branch.full_name or branch.kind for branch in node.inner}
            if "union" in kinds or len(kinds) < len(node.inner):
                raise Invalid
            return [self.type(branch, namespace) for branch in node.inner]
        members = {"type": node.kind, **node.properties}
        if node.inner:
            members["items" if node.kind == "array" else "values"] = self.type(node.inner[0], namespace)
        return node.kind if len(members) == 1 and self.draw.random() < 0.9 else self.shuffled(members)

    def reference(self, node: Type, namespace: str) -> str:
        is_shadowed = not node.namespace and f"{namespace}.{node.name}" in self.defined
        if self.defined[node.full_name] is not node or is_shadowed:
            raise Invalid
        return node.name if node.namespace == namespace and self.draw.random() < 0.5 else node.full_name

    def definition(self, node: Type, namespace: str) -> dict[str, Any]:
        self.defined[node.full_name] = node
        members = {"type": node.kind, "name": node.name, **node.properties}
        if node.namespace and self.draw.random() < 0.3:
            members["name"] = node.full_name
        elif node.namespace != namespace or self.draw.random() < 0.2:
            members["namespace"] = node.namespace
        if node.aliases:
            members["aliases"] = node.aliases
        if node.kind == "fixed":
            members["size"] = node.size
        elif node.kind == "enum":
            members["symbols"] = node.symbols
            if node.has_default:
                members["default"] = node.symbols[0]
        else:
            if len({field.name for field in node.fields}) < len(node.fields):
                raise Invalid
            self.unfinished.append(node)
            members["fields"] = [self.field(field, node.namespace) for field in node.fields]
            self.unfinished.pop()
        return self.shuffled(members)

    def field(self, field: Field, namespace: str) -> dict[str, Any]:
        members = {"name": field.name, "type": self.type(field.type, namespace), **field.properties}
        if field.aliases:
            members["aliases"] = field.aliases
        if field.has_default:
            members["default"] = self.default(field.type, self.unfinished)
        return self.shuffled(members)

    def default(self, node: Type, enclosing: list[Type]) -> object:
        if node in enclosing:
            raise Invalid
        if node.kind == "record":
            return {field.name: self.default(field.type, [*enclosing, node]) for field in node.fields}
        if node.kind == "union":
            return self.default(node.inner[0], enclosing)
        if node.inner:
            values = [self.default(node.inner[0], enclosing)] if self.draw.random() < 0.4 else []
            return values if node.kind == "array" else dict(zip("k", values))
        if node.kind == "fixed":
            return "x" * node.size
        return self.draw.choice(node.symbols) if node.kind == "enum" else self.draw.choice(DEFAULTS[node.kind])
