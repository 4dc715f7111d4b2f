//! The three internal topics, in the record formats of Kafka Connect.

pub(crate) mod configs;
pub(crate) mod copies;
pub(crate) mod notes;
pub(crate) mod offsets;
pub(crate) mod status;
pub(crate) mod topics;
