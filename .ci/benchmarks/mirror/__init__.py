"""The parts of .ci/mirror-benchmark."""
