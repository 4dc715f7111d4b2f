"""Draws a schema and mutates it. There are few names, so that names and aliases often collide."""

import contextlib
import json
import random
from typing import NamedTuple

from suites.avro_pairs.model import NAMED, Field, Type
from suites.avro_pairs.render import DEFAULTS, Invalid, Renderer

NAMES, FIELDS, SYMBOLS = "PQRSTU", "abcdefg", "ABCDE"
NAMESPACES = ("", "n", "n", "m", "n.sub")
PROMOTIONS = (("int", "long", "float", "double"), ("string", "bytes"))
LOGICAL = {
    "int": ("date", "time-millis"),
    "long": ("timestamp-millis", "timestamp-micros", "time-micros"),
    "string": ("uuid", "unknown"),
    "bytes": ("decimal",),
    "fixed": ("decimal", "duration"),
}
PROPERTIES: list[tuple[str, object]] = [
    ("doc", "é\n"),
    ("doc", ""),
    ("zz", 1),
    ("aa", [1, 2.0]),
    ("mm", {"y": None, "x": True}),
]


class Pair(NamedTuple):
    old: str
    new: str


class Generator:
    def __init__(self, draw: random.Random) -> None:
        self.draw = draw
        self.named: list[Type] = []

    def chance(self, probability: float) -> bool:
        return self.draw.random() < probability

    def properties(self, kind: str) -> dict[str, object]:
        found = dict(self.draw.sample(PROPERTIES, 2)) if self.chance(0.1) else {}
        if kind == "field" and self.chance(0.1):
            found["order"] = self.draw.choice(("ascending", "descending", "ignore"))
        if kind in LOGICAL and self.chance(0.3):
            found["logicalType"] = self.draw.choice(LOGICAL[kind])
            if found["logicalType"] == "decimal":
                found.update(scale=self.draw.randrange(3), precision=self.draw.randint(2, 9))
        return found

    def type(self, depth: int) -> Type:
        if self.named and self.chance(0.12):
            # A record that is still being filled makes the schema recursive.
            used = self.draw.choice(self.named)
            return self.draw.choice([used, Type("array", [used]), Type("union", [Type("null"), used])])
        if depth == 0 or self.chance(0.3):
            kind = self.draw.choice(list(DEFAULTS))
            return Type(kind, properties=self.properties(kind))
        kind = self.draw.choice((*NAMED, "record", "enum", "union", "union", "array", "map"))
        if kind in NAMED:
            return self.named_type(kind, depth)
        count = self.draw.randint(1, 3) if kind == "union" else 1
        return Type(kind, [self.type(depth - 1) for _ in range(count)], properties=self.properties(kind))

    def named_type(self, kind: str, depth: int) -> Type:
        node = Type(
            kind, name=self.draw.choice(NAMES), namespace=self.draw.choice(NAMESPACES), properties=self.properties(kind)
        )
        self.named.append(node)
        if self.chance(0.15):
            node.aliases = [self.draw.choice(("", "n.", "m.")) + name for name in self.draw.sample(NAMES, 2)]
        if kind == "record":
            node.fields = [self.field(name, depth - 1) for name in self.draw.sample(FIELDS, self.draw.randint(1, 4))]
        elif kind == "enum":
            node.symbols, node.has_default = self.draw.sample(SYMBOLS, self.draw.randint(1, 4)), self.chance(0.3)
        else:
            node.size = self.draw.choice((4, 12))
        return node

    def field(self, name: str, depth: int) -> Field:
        aliases = self.draw.sample(FIELDS + "uvwxyz", 2) if self.chance(0.04) else []
        return Field(name, self.type(depth), self.chance(0.4), aliases, self.properties("field"))

    def mutate(self, node: Type) -> None:
        if node.kind in NAMED and self.chance(0.3):
            self.rename(node)
        elif node.kind == "record":
            self.mutate_record(node)
        elif node.kind == "enum":
            node.symbols = sorted(set(node.symbols) ^ {self.draw.choice(SYMBOLS)}) or ["Z"]
            node.has_default ^= self.chance(0.2)
        elif node.kind == "fixed":
            node.size, node.properties = self.draw.choice((4, 12)), self.properties("fixed")
        elif node.kind == "union" and self.chance(0.7):
            node.inner.append(self.branch(self.draw.choice(node.inner)))
            self.draw.shuffle(node.inner)
        elif node.inner:
            node.inner[0] = self.replacement(node.inner[0])
        else:
            node.kind = self.draw.choice(next((kinds for kinds in PROMOTIONS if node.kind in kinds), tuple(DEFAULTS)))
            node.properties = self.properties(node.kind)

    def rename(self, node: Type) -> None:
        if self.chance(0.7):
            node.aliases.append(self.draw.choice((node.name, node.full_name)))
        if self.chance(0.7):
            node.name = self.draw.choice(NAMES)
        if self.chance(0.5):
            node.namespace = self.draw.choice(NAMESPACES)

    def mutate_record(self, node: Type) -> None:
        change = self.draw.choice(("add", "remove", "rename", "retype", "default", "reorder")) if node.fields else "add"
        if change == "add":
            node.fields.append(self.field(self.draw.choice(FIELDS), 2))
            return
        field = self.draw.choice(node.fields)
        if change == "remove":
            node.fields.remove(field)
        elif change == "rename":
            field.aliases = [field.name] if self.chance(0.7) else []
            field.name = self.draw.choice(FIELDS)
        elif change == "retype":
            field.type = self.replacement(field.type)
        elif change == "default":
            field.has_default = not field.has_default
        else:
            self.draw.shuffle(node.fields)

    def branch(self, sibling: Type) -> Type:
        """Often has its sibling's short name, so that a reader has two candidates."""
        if sibling.kind in NAMED and self.chance(0.5):
            node = self.named_type(sibling.kind, 1)
            node.name = sibling.name
            if node.fields and self.chance(0.3):
                # An ambiguous alias shows which branches a checker visits.
                node.fields[0].aliases = list(FIELDS)
            return node
        return self.type(1)

    def replacement(self, node: Type) -> Type:
        if self.chance(0.3):
            return self.type(1)
        return self.draw.choice(node.inner) if node.kind == "union" else Type("union", [self.branch(node), node])

    def pair(self) -> Pair:
        root = self.named_type("record", 4) if self.chance(0.85) else self.type(3)
        before = Renderer(self.draw).text(root)
        for _ in range(self.draw.randint(1, 3)):
            self.mutate(self.draw.choice(root.reachable()))
        after = Renderer(self.draw).text(self.replacement(root) if self.chance(0.03) else root)
        return Pair(before, after) if self.chance(0.5) else Pair(after, before)


def meanings(text: str, kinds: tuple[str, ...]) -> set[tuple[object, object]]:
    """The logical types that a schema gives to these kinds, each with its scale."""
    found: set[tuple[object, object]] = set()

    def note(node: dict[str, object]) -> dict[str, object]:
        if node.get("type") in kinds and "logicalType" in node:
            found.add((node["logicalType"], node.get("scale")))
        return node

    json.loads(text, object_hook=note)
    return found


def may_change_meaning(pair: Pair) -> bool:
    """Unlike Confluent, Ottla refuses another logical type or scale, and a change between a decimal and a string."""
    for kinds in (("int", "long"), ("bytes",), ("fixed",)):
        if any(old != new for old in meanings(pair.old, kinds) for new in meanings(pair.new, kinds)):
            return True
    return any(meanings(one, ("bytes",)) and '"string"' in other for one, other in (pair, pair[::-1]))


def generate(seed: int, count: int) -> list[Pair]:
    """Returns distinct pairs. A smaller count gives the first pairs of a larger one."""
    draw = random.Random(seed)
    found: dict[Pair, None] = {}
    while len(found) < count:
        with contextlib.suppress(Invalid):
            pair = Generator(draw).pair()
            if pair.old != pair.new and not may_change_meaning(pair):
                found[pair] = None
    return list(found)
