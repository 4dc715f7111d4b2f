"""The clients of the security check, and its parts."""
