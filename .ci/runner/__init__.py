"""Runs the steps of the gate and of the deep run. `.ci/run` starts it."""
