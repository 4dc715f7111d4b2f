//! Histories of simulated clients, and the checkers that find anomalies in them. Nothing here depends on the broker.

pub mod group;
pub mod history;
pub mod log;
pub mod offsets;
pub mod readers;
pub mod records;
pub mod transactions;
