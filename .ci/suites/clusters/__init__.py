"""The checks of links and mirrors, and their clients."""
