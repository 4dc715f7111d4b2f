//! A web console for any Kafka cluster. It uses only the Kafka protocol, and the REST APIs of the schema registry and of Connect.
//!
//! A request passes `guard`, gets its `session`, and is handled by one of `pages` or `changes`. Those build components of
//! `view`, whose templates escape all text. `monitor` samples the cluster while a page is open, and `records` reads topics.
//!
//! All pages have the same depth and link to each other relatively, so the console works behind any path prefix. Names appear
//! only in query strings.

#![forbid(unsafe_code)]

mod assets;
mod changes;
mod command;
mod config;
mod failure;
mod format;
mod guard;
mod health;
mod identity;
mod monitor;
mod pages;
mod params;
mod patience;
mod proposal;
#[cfg(feature = "real")]
pub mod real;
mod records;
mod router;
mod services;
mod session;
mod sign_in;
mod submissions;
mod view;
mod visit;

pub use self::{
    config::{Access, ConsoleConfig, ServiceUrl},
    router::Console,
};
