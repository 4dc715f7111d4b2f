"""The parts of .ci/queues."""
