"""The check of .ci/failover, and its client."""
