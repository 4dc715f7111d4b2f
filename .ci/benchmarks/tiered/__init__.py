"""The parts of .ci/tiered-benchmark."""
