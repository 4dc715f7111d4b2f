"""What the manual of an earlier release shows of the Rust libraries, checked against the working tree."""
