"""The clients of the exactly-once check, and its parts."""
