"""The checks of .ci/streams, and the measurements of .ci/streams-benchmark."""
