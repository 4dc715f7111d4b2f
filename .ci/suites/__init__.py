"""The suites, one in each folder. A suite starts at its `__main__.py`, or at its shell script `run`."""
