//! Compares a source's tables with the copies that a sink keeps, and repairs those.
//!
//! It reads both databases and compares their own texts, so it does not share a mistake of the events. The connectors only say which
//! table and columns belong together.

pub(crate) mod background;
pub(crate) mod command;
mod finding;
mod pair;
mod partitions;
mod pass;
mod repair;
mod scope;
mod side;

pub use self::finding::{Difference, Finding};
