"""The parts of .ci/connect-benchmark."""
