"""The parts of .ci/queues-benchmark."""
