"""Recovery from a sick node, on real processes."""
