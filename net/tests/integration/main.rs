//! The codec against bad input, and the production disk against its contract.
#![allow(clippy::disallowed_methods)]

mod contract;
mod hostile;
