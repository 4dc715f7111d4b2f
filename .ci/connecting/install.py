"""Installs Kafka Connect, Debezium and the clients."""

from pathlib import Path

from support import install
from support.processes import Programs

DEBEZIUM = "io.debezium:debezium-connector-postgres:3.7.1.Final"
PSYCOPG = "psycopg[binary]==3.3.11"


def programs(ottla: Path) -> Programs:
    """Afterwards this process can import confluent_kafka and psycopg too."""
    jars = install.kafka_jars("connect-runtime", others=[DEBEZIUM])
    return Programs(ottla, install.importable(install.CONFLUENT_KAFKA, PSYCOPG), jars)
