"""The parts of the comparison with Confluent's Avro checker."""
