"""The clients of the schema registry check, and its parts."""
