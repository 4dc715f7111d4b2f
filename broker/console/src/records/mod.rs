//! Reads records: a page of them, one whole, or a search or tail that goes on over many requests.

mod decode;
mod excerpt;
mod filter;
mod json;
mod reader;
mod scan;
pub(crate) mod window;

pub(crate) use self::{
    decode::{Decoder, Shown},
    excerpt::Excerpt,
    filter::Filter,
    reader::Reader,
    scan::{Progress, Scan, Scans},
};
