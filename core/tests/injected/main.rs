//! Scripted interleavings that fail with an injected bug. Failpoints are global, so these tests are a program of their own.

mod aborts;
mod mutants;
mod planted;
mod proposals;
#[allow(dead_code, reason = "only the integration tests make random runs")]
#[path = "../integration/quorum/mod.rs"]
mod quorum;
mod share;
