"""Installs Apache Kafka with its tools, and confluent-kafka, and compiles the Java worker."""

from pathlib import Path

from support import install
from support.processes import Programs

HERE = Path(__file__).resolve().parent


def programs(ottla: Path) -> Programs:
    """Afterwards this process can import confluent_kafka too."""
    classes = install.java_classes([HERE / "Worker.java"], install.kafka_tools())
    return Programs(ottla, install.importable(install.CONFLUENT_KAFKA), classes)
