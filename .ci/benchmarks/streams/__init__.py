"""The parts of .ci/streams-benchmark."""
