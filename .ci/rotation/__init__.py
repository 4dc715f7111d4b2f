"""Chooses the suites of a CI run, and runs them side by side."""
