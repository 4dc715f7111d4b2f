"""Asks Ottla's registry, over one connection."""

import contextlib
import json
from http.client import HTTPConnection

from support import ports
from support.servers import OttlaWithRegistry

from suites.avro_pairs.generate import Pair


def load_old_schemas(pairs: list[Pair], node: OttlaWithRegistry) -> None:
    """Writes to the registry's topic, which is much faster than a transaction for each schema."""
    ids: dict[str, int] = {}
    lines = []
    for n, pair in enumerate(pairs):
        version = {"subject": f"pair-{n}", "version": 1}
        key = {"keytype": "SCHEMA", **version, "magic": 1}
        value = {**version, "id": ids.setdefault(pair.old, len(ids) + 1), "schema": pair.old, "deleted": False}
        lines.append(f"{json.dumps(key)}\t{json.dumps(value)}\n")
    node.ottla("topic", "create", "_schemas", "-p", "1", "-c", "cleanup.policy=compact", "--if-not-exists")
    node.ottla("produce", "_schemas", "--format", "lines", "-k", "\t", stdin="".join(lines))


def ask(connection: HTTPConnection, method: str, path: str, field: str, **body: str) -> str:
    """Returns one field of the response as text, or the error. An invalid schema is reported as Verdicts.java does."""
    connection.request(method, path, json.dumps(body).encode() if body else None, {"Content-Type": "application/json"})
    response = connection.getresponse()
    text = response.read().decode()
    if response.status == 422 and json.loads(text)["error_code"] == 42201:
        return "invalid schema"
    if response.status != 200:
        return f"HTTP {response.status}: {text}"
    value = json.loads(text)[field]
    return value if isinstance(value, str) else json.dumps(value)


def answers(pairs: list[Pair], sample: int, node: OttlaWithRegistry) -> dict[str, list[str]]:
    """Returns the verdicts on all pairs, and the texts of the first `sample` new schemas."""
    load_old_schemas(pairs, node)
    found: dict[str, list[str]] = {}
    with contextlib.closing(HTTPConnection("127.0.0.1", ports.number(node.registry), timeout=60)) as connection:
        last = f"/subjects/pair-{len(pairs) - 1}/versions/1"
        node.processes.wait(
            "the registry does not load the old schemas", lambda: ask(connection, "GET", last, "version") == "1"
        )
        for level in ("BACKWARD", "FORWARD"):
            answer = ask(connection, "PUT", "/config", "compatibility", compatibility=level)
            assert answer == level, answer
            found[level] = [
                ask(connection, "POST", f"/compatibility/subjects/pair-{n}/versions/1", "is_compatible", schema=pair.new)
                for n, pair in enumerate(pairs)
            ]
        for form, query in (("stored", ""), ("normalized", "?normalize=true")):
            found[form] = [
                ask(connection, "POST", f"/subjects/{form}-{n}/versions{query}", "schema", schema=pair.new)
                for n, pair in enumerate(pairs[:sample])
            ]
    return found
