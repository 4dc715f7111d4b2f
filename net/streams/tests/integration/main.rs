//! The library in its test driver, and against the real broker.
#![allow(clippy::disallowed_methods)]

mod backlog;
mod bad_input;
mod calls;
mod changed_closures;
mod closing;
mod cogroup;
mod data;
mod deletions;
mod driver;
mod examples;
mod failures;
mod floats;
mod kafka_streams;
mod late_writes;
mod logs;
mod partial_commits;
mod partitioning;
mod patterns;
mod queries;
mod redeployment;
mod running;
mod script;
mod site;
mod stored;
mod table_joins;
mod upgrade;
mod window_stores;
