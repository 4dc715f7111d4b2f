"""Installs the clients, and gives them jobs.

Each client is one process, which reads a job as a line of JSON and answers with a line of JSON. Every job has new
connections. A job has the fields of a Login, and:

    action   produce, or consume in the group named like the topic and commit
    topic
    values   what to produce; a consumer stops when it has as many
    pause    milliseconds after each produced record (Java and confluent-kafka)

The answer has `error`, or else the consumed `values` or the producer's statistics. Client.java has further actions."""

import dataclasses
import json
from pathlib import Path
from typing import Any

from support import install
from support.java import JAVA
from support.json_lines import JsonProcess, NoResponse
from support.processes import Processes

HERE = Path(__file__).resolve().parent
NAMES = ("java", "confluent-kafka", "franz-go", "kafkajs")


@dataclasses.dataclass(frozen=True)
class Login:
    address: str
    mechanism: str = ""  # Empty for mutual TLS.
    user: str = ""
    secret: str = ""  # A password or a token.
    certificate: str = ""  # A PEM file that also has the key.


def command(name: str) -> list[object]:
    """Installs a client, and returns its command."""
    if name == "java":
        return [*JAVA, "-cp", install.java_classes([HERE / "Client.java"], install.kafka_tools()), "Client"]
    if name == "confluent-kafka":
        return [install.python(install.CONFLUENT_KAFKA), HERE / "confluent.py"]
    if name == "franz-go":
        return [install.go_program(HERE / "franz.go")]
    return ["node", install.node_script(HERE / "kafkajs.mjs", install.KAFKAJS)]


class Client:
    def __init__(self, name: str, processes: Processes) -> None:
        self.name = name
        self.log = processes.folder / f"{name}.log"
        self.process = JsonProcess(command(name), self.log, cwd=processes.folder)
        processes.cleanup.callback(self.process.close)

    def record(self, line: str) -> None:
        with self.log.open("a") as log:
            print(line, file=log)

    def attempt(self, action: str, login: Login, **fields: object) -> dict[str, Any]:
        job = {"action": action, "pause": 0, **fields, **dataclasses.asdict(login)}
        self.record(f"> {json.dumps(job)[:1500]}")
        try:
            answer = self.process.ask(job)
        except NoResponse as failure:
            raise AssertionError(f"{self.name}: {failure}") from None
        self.record(f"< {json.dumps(answer)}")
        return answer

    def do(self, action: str, login: Login, **fields: object) -> dict[str, Any]:
        answer = self.attempt(action, login, **fields)
        assert "error" not in answer, f"{self.name}, {action}: {answer['error']}"
        return answer
