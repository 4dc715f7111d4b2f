"""Installs Apache Kafka, MirrorMaker and the clients. Downloads that are in `work` already are used again."""

import dataclasses
import site
import subprocess
from pathlib import Path

import nodes
from secure import clients

HERE = Path(__file__).resolve().parent


@dataclasses.dataclass(frozen=True)
class Programs:
    ottla: Path
    python: Path
    class_path: str


def install(work: Path, ottla: Path) -> Programs:
    """Afterwards this process can import confluent_kafka too."""
    work.mkdir(parents=True, exist_ok=True)
    jars = nodes.fetch_jars(work, "kafka_2.13", "connect-runtime", "connect-mirror", "connect-mirror-client")
    subprocess.run(["javac", "-proc:none", "-cp", jars, "-d", work / "classes", *HERE.glob("*.java")], check=True)
    python = clients.install("confluent-kafka", work, jars)[0]
    site.addsitedir(str(next(work.glob("venv/lib/python*/site-packages"))))
    return Programs(ottla.resolve(), python, f"{work}/classes:{jars}")
