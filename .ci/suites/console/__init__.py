"""The checks of the console in a real browser."""
