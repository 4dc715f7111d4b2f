//! The library in its test driver, and against the real broker.
#![allow(clippy::disallowed_methods)]

mod bad_input;
mod driver;
mod examples;
mod kafka_streams;
mod running;
mod site;
