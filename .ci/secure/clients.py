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
import select
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import nodes

HERE = Path(__file__).resolve().parent
NAMES = ("java", "confluent-kafka", "franz-go", "kafkajs")


@dataclasses.dataclass(frozen=True)
class Login:
    address: str
    mechanism: str = ""  # Empty for mutual TLS.
    user: str = ""
    secret: str = ""  # A password or a token.
    certificate: str = ""  # A PEM file that also has the key.


def install(name: str, work: Path, jars: str) -> list[Any]:
    """Returns the client's command. Downloads that are in `work` already are used again."""
    if name == "java":
        subprocess.run(["javac", "-proc:none", "-cp", jars, "-d", work / "classes", HERE / "Client.java"], check=True)
        return [*nodes.JAVA, "-cp", f"{work}/classes:{jars}", "Client"]
    if name == "confluent-kafka":
        python = work / "venv/bin/python"
        if not python.exists():
            subprocess.run([sys.executable, "-m", "venv", work / "venv"], check=True)
        subprocess.run([python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", name], check=True)
        return [python, HERE / "confluent.py"]
    if name == "franz-go":
        # The module of the exactly-once check pins the version.
        subprocess.run(["go", "build", "-o", work / name, HERE / "franz.go"], cwd=HERE.parent / "eos", check=True)
        return [work / name]
    if not (work / "node_modules/kafkajs").exists():
        subprocess.run(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", work, "kafkajs@2.2.4"], check=True)
    return ["node", shutil.copy(HERE / "kafkajs.mjs", work)]


class Client:
    def __init__(self, name: str, command: list[Any], cluster: nodes.Cluster) -> None:
        self.name = name
        self.command = command
        self.cluster = cluster
        self.log: Path = cluster.work / f"{name}.log"
        self.start()

    def start(self) -> None:
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                self.command, cwd=self.cluster.work, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True
            )
        self.cluster.started.append(self.process)

    def attempt(self, action: str, login: Login, **fields: object) -> dict[str, Any]:
        assert self.process.stdin and self.process.stdout
        job = json.dumps({"action": action, "pause": 0, **fields, **dataclasses.asdict(login)})
        print(job, file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline() if select.select([self.process.stdout], [], [], 60)[0] else ""
        with self.log.open("a") as log:
            print(f"> {job[:1500]}\n< {answer}", file=log)
        if not answer:
            self.process.kill()
            self.start()
            raise AssertionError(f"{self.name} hangs or has ended\n{self.log.read_text()[-3000:]}")
        return json.loads(answer)

    def do(self, action: str, login: Login, **fields: object) -> dict[str, Any]:
        answer = self.attempt(action, login, **fields)
        assert "error" not in answer, f"{self.name}, {action}: {answer['error']}"
        return answer
