"""The checks of `ottla connect` with PostgreSQL."""
