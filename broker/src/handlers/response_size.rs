//! Bounds a response whose entries can be far larger than those of the request that asks for them.

use bytes::BytesMut;
use ottla_core::limits::DESCRIPTIONS_MAX_BYTES;
use ottla_net::{
    messages::ApiKey,
    wire::{Message, Writer},
};

/// The error message of an entry that does not fit.
pub(super) const TOO_LARGE: &str = "The response is too large: request fewer entries.";

/// The size of a response so far. Once it is full, the handler gives each further entry `MESSAGE_TOO_LARGE`.
#[derive(Default)]
pub(super) struct ResponseSize {
    bytes: usize,
    buffer: BytesMut,
}

impl ResponseSize {
    pub(super) fn is_full(&self) -> bool {
        self.bytes > DESCRIPTIONS_MAX_BYTES
    }

    /// Counts an entry by the memory that it takes, where that can be much more than its encoding.
    pub(super) fn add(&mut self, bytes: usize) {
        self.bytes += bytes;
    }

    /// Counts an entry by its encoding in the latest version of its API.
    pub(super) fn add_encoded(&mut self, key: ApiKey, entry: &impl Message) {
        self.buffer.clear();
        entry.encode(&mut Writer::new(&mut self.buffer, true), key.spec().versions.1);
        self.bytes += self.buffer.len();
    }
}
