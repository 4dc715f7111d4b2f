"""The checks of `ottla connect` with PostgreSQL, and the benchmark's parts."""
