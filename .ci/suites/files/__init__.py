"""The checks of .ci/launch files."""
