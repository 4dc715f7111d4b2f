"""The checks of .ci/interop that are written in Python."""
