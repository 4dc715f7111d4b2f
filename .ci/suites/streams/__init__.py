"""The checks of .ci/streams."""
