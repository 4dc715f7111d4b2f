"""Installs Apache Kafka, MirrorMaker and the clients."""

from pathlib import Path

from support import install
from support.processes import Programs

HERE = Path(__file__).resolve().parent


def programs(ottla: Path) -> Programs:
    """Afterwards this process can import confluent_kafka too."""
    jars = install.kafka_jars("kafka_2.13", "connect-runtime", "connect-mirror", "connect-mirror-client")
    return Programs(ottla, install.importable(install.CONFLUENT_KAFKA), install.java_classes(HERE.glob("*.java"), jars))
