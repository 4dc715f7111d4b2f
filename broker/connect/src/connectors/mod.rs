//! The connectors for files and HTTP. [`Plugins::standard`](crate::Plugins::standard) adds them all.

mod file;
mod http;

pub use self::{
    file::{file_sink, file_source},
    http::http_sink,
};
