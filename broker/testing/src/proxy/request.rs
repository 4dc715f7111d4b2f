//! A client's request. Its body, and that of its response, are decoded only on demand.

use bytes::{Bytes, BytesMut};
use ottla_base::types::Uuid;
use ottla_net::{
    header::{self, RequestHeader, encode_response_header, is_flexible},
    messages::{ApiKey, generated as m},
    wire::{Message, Reader, Str, Writer},
};

use super::frames::PREFIX_BYTES;

/// A topic as a message names it. Later versions of some APIs have only the id, and the name is then empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Topic {
    pub(super) name: Str,
    pub(super) id: Uuid,
}

impl Topic {
    pub(super) fn new(name: &str, id: Uuid) -> Topic {
        // A copy, because a slice would keep its whole frame in memory.
        Topic { name: name.to_owned().into(), id }
    }

    pub(super) fn named(name: &str) -> Topic {
        Topic::new(name, Uuid::ZERO)
    }
}

pub(super) struct Request {
    /// The node that it was sent to.
    pub(super) node: i32,
    pub(super) api: ApiKey,
    pub(super) version: i16,
    correlation_id: i32,
    /// With the length prefix.
    pub(super) frame: Bytes,
    /// For a fetch, the partitions of its session. An incremental fetch names only those that have changed.
    pub(super) fetched: Vec<(Topic, Vec<i32>)>,
}

impl Request {
    /// `None` if the frame has no header, or no API has its key.
    pub(super) fn new(node: i32, frame: Bytes) -> Option<Request> {
        let (key, version, correlation_id) = header::peek(&frame[PREFIX_BYTES..])?;
        Some(Request { node, api: header::api(key)?, version, correlation_id, frame, fetched: Vec::new() })
    }

    pub(super) fn client_id(&self) -> &[u8] {
        header::client_id(&self.frame[PREFIX_BYTES..])
    }

    /// `None` if it is malformed or has an unknown version, which is left for the node to refuse.
    pub(super) fn body<T: Message>(&self) -> Option<T> {
        T::decode(&mut self.after_header()?, self.version).ok()
    }

    fn after_header(&self) -> Option<Reader> {
        let (first, last) = self.api.spec().versions;
        if !(first..=last).contains(&self.version) {
            return None;
        }
        let mut reader = Reader::new(self.frame.slice(PREFIX_BYTES..), false);
        RequestHeader::decode(&mut reader, is_flexible(self.api, self.version)).ok()?;
        Some(reader)
    }

    /// Whether the client waits for a response, as it does unless it produces with `acks=0`.
    pub(super) fn has_response(&self) -> bool {
        self.api != ApiKey::Produce || self.acks() != Some(0)
    }

    fn acks(&self) -> Option<i16> {
        let mut reader = self.after_header()?;
        let _transactional_id = reader.nullable_string().ok()?;
        reader.i16().ok()
    }

    /// Decodes the frame of the response to this request, which must not be ApiVersions: its header is different.
    pub(super) fn decode_response<T: Message>(&self, frame: &Bytes) -> Option<T> {
        let mut reader = Reader::new(frame.slice(PREFIX_BYTES..), is_flexible(self.api, self.version));
        let _correlation_id = reader.i32().ok()?;
        reader.skip_tags().ok()?;
        T::decode(&mut reader, self.version).ok()
    }

    /// The frame of a response to this request.
    pub(super) fn encode_response(&self, response: &impl Message) -> Bytes {
        let mut frame = BytesMut::zeroed(PREFIX_BYTES);
        let mut writer = Writer::new(&mut frame, false);
        encode_response_header(&mut writer, self.api, self.version, self.correlation_id);
        response.encode(&mut writer, self.version);
        let length = (frame.len() - PREFIX_BYTES) as u32;
        frame[..PREFIX_BYTES].copy_from_slice(&length.to_be_bytes());
        frame.freeze()
    }

    /// Whether this is a write or a commit, and `response` has an error for every part of it.
    pub(super) fn is_rejected_by(&self, response: &Bytes) -> bool {
        self.write_errors(response).is_some_and(|codes| !codes.is_empty() && !codes.contains(&0))
    }

    fn write_errors(&self, frame: &Bytes) -> Option<Vec<i16>> {
        Some(match self.api {
            ApiKey::Produce => {
                let topics = self.decode_response::<m::produce::ProduceResponse>(frame)?.responses;
                topics.iter().flat_map(|t| &t.partition_responses).map(|p| p.error_code).collect()
            }
            ApiKey::OffsetCommit => {
                let topics = self.decode_response::<m::offset_commit::OffsetCommitResponse>(frame)?.topics;
                topics.iter().flat_map(|t| &t.partitions).map(|p| p.error_code).collect()
            }
            ApiKey::TxnOffsetCommit => {
                let topics =
                    self.decode_response::<m::txn_offset_commit::TxnOffsetCommitResponse>(frame)?.topics;
                topics.iter().flat_map(|t| &t.partitions).map(|p| p.error_code).collect()
            }
            ApiKey::EndTxn => vec![self.decode_response::<m::end_txn::EndTxnResponse>(frame)?.error_code],
            _ => return None,
        })
    }
}
