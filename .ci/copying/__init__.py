"""The checks of links and mirrors, their clients, and the parts of .ci/mirror-benchmark and .ci/failover."""
