"""The public items of the Rust libraries, compared with those of earlier commits."""
