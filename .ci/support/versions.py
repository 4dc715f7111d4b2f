"""The versions of the third-party software that several suites use. Those of Go modules are in go/go.mod."""

KAFKA = "4.4.0"
# Of MirrorMaker and the file connectors, whose jars of that release could not be obtained.
KAFKA_CONNECTORS = "4.3.1"
LOG4J = "2.25.1"
CONFLUENT_KAFKA = "2.16.2"
KAFKAJS = "2.2.4"
