"""The checks of links and mirrors, their clients, and the benchmark's parts."""
