"""The check of Apache Kafka's command-line tools."""
