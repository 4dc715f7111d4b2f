"""Installs Apache Kafka with Kafka Streams and its tools, and confluent-kafka. Downloads in `work` are used again."""

import site
import subprocess
from pathlib import Path

import nodes
from copying.install import Programs
from secure import clients


def install(work: Path, ottla: Path) -> Programs:
    """Afterwards this process can import confluent_kafka too."""
    work.mkdir(parents=True, exist_ok=True)
    jars = nodes.fetch_jars(work, "kafka_2.13", "kafka-tools", "kafka-streams", "kafka-streams-test-utils")
    sources = Path(__file__).parent.glob("*.java")
    subprocess.run(["javac", "-proc:none", "-cp", jars, "-d", work / "classes", *sources], check=True)
    python = clients.install("confluent-kafka", work, jars)[0]
    site.addsitedir(str(next(work.glob("venv/lib/python*/site-packages"))))
    return Programs(ottla.resolve(), python, f"{work}/classes:{jars}")
