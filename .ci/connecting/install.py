"""Installs Kafka Connect, Debezium and the clients. Downloads that are in `work` already are used again."""

import site
import subprocess
from pathlib import Path

import nodes
from copying.install import Programs
from secure import clients

DEBEZIUM = ("io.debezium", "debezium-connector-postgres", "3.7.1.Final")


def install(work: Path, ottla: Path) -> Programs:
    """Afterwards this process can import confluent_kafka and psycopg too."""
    work.mkdir(parents=True, exist_ok=True)
    jars = nodes.fetch_jars(work, "connect-runtime", others=[DEBEZIUM])
    python = clients.install("confluent-kafka", work, jars)[0]
    subprocess.run([python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "psycopg[binary]"], check=True)
    site.addsitedir(str(next(work.glob("venv/lib/python*/site-packages"))))
    return Programs(ottla.resolve(), python, jars)
