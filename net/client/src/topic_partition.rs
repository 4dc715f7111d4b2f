//! The name of a partition.

use ottla_net::wire::Str;

/// A topic's name and a partition's number.
pub type Place = (Str, i32);
