//! The Rust samples of the manual are compiled as tests. `tests/tidy.rs` checks the house rules.

#[doc = include_str!("../../README.md")]
mod readme {}

#[doc = include_str!("../guides/client.md")]
mod client {}

#[doc = include_str!("../guides/produce-consume.md")]
mod produce_consume {}

#[doc = include_str!("../guides/queues.md")]
mod queues {}

#[doc = include_str!("../guides/schemas.md")]
mod schemas {}

#[doc = include_str!("../guides/streams.md")]
mod streams {}
