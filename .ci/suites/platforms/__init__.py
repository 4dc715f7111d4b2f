"""Checks of the platforms other than Linux on x86-64."""
