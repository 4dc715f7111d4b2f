//! Responses by id that were sent since the state was last refreshed. The consumers of a topic all ask for the same few.

use std::collections::BTreeMap;

use bytes::Bytes;

const MAX_BYTES: usize = 4 << 20;

#[derive(Default)]
pub(crate) struct Responses {
    by_target: BTreeMap<String, Bytes>,
    bytes: usize,
}

impl Responses {
    pub(crate) fn get(&self, target: &str) -> Option<Bytes> {
        self.by_target.get(target).cloned()
    }

    pub(crate) fn insert(&mut self, target: &str, body: &Bytes) {
        if self.bytes < MAX_BYTES {
            self.bytes += target.len() + body.len();
            self.by_target.insert(target.into(), body.clone());
        }
    }
}
