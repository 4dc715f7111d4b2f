"""Checks of what a maintainer publishes."""
