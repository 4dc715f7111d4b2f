"""Installs Kafka Connect, Debezium and the clients. Downloads that are in `work` already are used again."""

import site
import subprocess
from pathlib import Path

import nodes
from copying.install import Programs
from secure import clients

ARTIFACTS = [
    ("org.apache.kafka", "connect-runtime", nodes.KAFKA),
    ("io.debezium", "debezium-connector-postgres", "3.7.1.Final"),
    ("org.apache.logging.log4j", "log4j-slf4j-impl", "2.25.1"),
]


def fetch_jars(work: Path) -> str:
    """Returns the class path of Kafka Connect with Debezium."""
    named = "<groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version>".format
    needed = "".join(f"<dependency>{named(*artifact)}</dependency>" for artifact in ARTIFACTS)
    project = f"<modelVersion>4.0.0</modelVersion>{named('ci', 'ci', 1)}<dependencies>{needed}</dependencies>"
    if not (work / "libs").exists():
        (work / "pom.xml").write_text(f"<project>{project}</project>")
        copy = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=libs"]
        assert any(subprocess.run(copy, cwd=work, check=False).returncode == 0 for _ in range(3)), "Maven fetches no jars"
    return f"{work}/libs/*"


def install(work: Path, ottla: Path) -> Programs:
    """Afterwards this process can import confluent_kafka and psycopg too."""
    work.mkdir(parents=True, exist_ok=True)
    jars = fetch_jars(work)
    python = clients.install("confluent-kafka", work, jars)[0]
    subprocess.run([python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "psycopg[binary]"], check=True)
    site.addsitedir(str(next(work.glob("venv/lib/python*/site-packages"))))
    return Programs(ottla.resolve(), python, jars)
