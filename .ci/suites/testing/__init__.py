"""The checks of .ci/testing."""
