"""Installs Apache Kafka with Kafka Streams and its tools, and confluent-kafka."""

from pathlib import Path

from support import install
from support.processes import Programs


def programs(ottla: Path, *java_sources: Path) -> Programs:
    """Afterwards this process can import confluent_kafka too. `java_sources` are compiled with those of the suite."""
    jars = install.kafka_jars("kafka_2.13", "kafka-tools", "kafka-streams", "kafka-streams-test-utils")
    classes = install.java_classes([*Path(__file__).parent.glob("*.java"), *java_sources], jars)
    return Programs(ottla, install.importable(install.CONFLUENT_KAFKA), classes)
