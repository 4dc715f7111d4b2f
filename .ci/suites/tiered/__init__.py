"""The checks of .ci/tiered."""
