"""Installs Kafka Connect, Debezium and the clients. Downloads that are in `work` already are used again."""

import shutil
import site
import subprocess
from pathlib import Path

import nodes
from copying.install import Programs
from secure import clients


def fetch_jars(work: Path) -> str:
    """Returns the class path of Kafka Connect with Debezium."""
    if not (work / "libs").exists():
        shutil.copy(Path(__file__).with_name("pom.xml"), work)
        copy = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=libs", f"-Dkafka.version={nodes.KAFKA}"]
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
