"""The parts of .ci/testing-benchmark."""
