//! The connectors for files, HTTP and S3. [`Plugins::standard`](crate::Plugins::standard) adds them all.

mod file;
mod http;
mod s3;

#[doc(hidden)]
pub use self::s3::{Codec, Container, FileWriter, s3_sink_with};
pub use self::{
    file::{file_sink, file_source},
    http::http_sink,
    s3::s3_sink,
};
