"""Installs Apache Kafka, MirrorMaker and the clients."""

from pathlib import Path

from support import install
from support.processes import Programs

from suites.connect.install import PSYCOPG

HERE = Path(__file__).resolve().parent


def mirror_maker() -> str:
    """Returns the class path of MirrorMaker and of Remote.java."""
    return install.java_classes([HERE / "Remote.java"], install.kafka_connectors())


def streams() -> str:
    """Returns the class path of Kafka Streams and of Count.java."""
    return install.java_classes([HERE / "Count.java"], install.kafka_jars("kafka-streams"))


def programs(ottla: Path) -> Programs:
    """Afterwards this process can import confluent_kafka and psycopg too."""
    mirror_maker()
    streams()
    clients = install.java_classes([HERE / "Consume.java", HERE / "Produce.java"], install.kafka_tools())

    return Programs(ottla, install.importable(install.CONFLUENT_KAFKA, PSYCOPG), clients)
