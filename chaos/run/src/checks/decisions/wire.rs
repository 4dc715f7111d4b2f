//! Reassembles and decodes the requests that brokers receive, and pairs each with its response.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use ottla_net::{
    header::{self, RequestHeader},
    messages::{ApiKey, Request, Response},
    wire::Reader,
};
use ottla_sim::observer::Segment;

/// The APIs that a check needs. Others are not decoded.
const CHECKED: [ApiKey; 20] = [
    ApiKey::ShareAcknowledge,
    ApiKey::ShareFetch,
    ApiKey::Fetch,
    ApiKey::Produce,
    ApiKey::Vote,
    ApiKey::BeginQuorumEpoch,
    ApiKey::AlterPartition,
    ApiKey::BrokerRegistration,
    ApiKey::AllocateProducerIds,
    ApiKey::InitProducerId,
    ApiKey::EndTxn,
    ApiKey::WriteTxnMarkers,
    ApiKey::TxnOffsetCommit,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::ConsumerGroupHeartbeat,
];

/// A request, and when it was sent.
pub(crate) struct Call {
    pub(crate) request: Request,
    pub(crate) at: Duration,
    id: i32,
    version: i16,
}

/// A message whose last byte has just been sent.
pub(crate) enum Sent<'a> {
    Request(&'a Request),
    Response(&'a Call, &'a Response),
}

#[derive(Default)]
struct Connection {
    /// The start of an incomplete request, and of an incomplete response.
    partial: [BytesMut; 2],
    pending: VecDeque<Call>,
}

/// The connections to the brokers.
#[derive(Default)]
pub(crate) struct Wire(BTreeMap<u64, Connection>);

/// The size of the first frame with its length field, if `bytes` has all of it.
fn frame_size(bytes: &[u8]) -> Option<usize> {
    Some(4 + u32::from_be_bytes(*bytes.first_chunk()?) as usize).filter(|size| *size <= bytes.len())
}

/// Calls `visit` with each frame that `bytes` completes, without its length field.
fn split_frames(partial: &mut BytesMut, bytes: &Bytes, mut visit: impl FnMut(Bytes)) {
    if partial.is_empty() && frame_size(bytes) == Some(bytes.len()) {
        return visit(bytes.slice(4..));
    }
    partial.extend_from_slice(bytes);
    while let Some(size) = frame_size(partial) {
        visit(partial.split_to(size).freeze().slice(4..));
    }
}

fn decode_request(frame: Bytes, at: Duration) -> Option<Call> {
    let (key, version, id) = header::peek(&frame)?;
    let api = CHECKED.into_iter().find(|api| *api as i16 == key)?;
    let mut reader = Reader::new(frame, false);
    RequestHeader::decode(&mut reader, header::is_flexible(api, version)).ok()?;
    let request = Request::decode(api, version, &mut reader).ok()?;
    // The auditors check the fetches of consumers.
    let is_of_consumer = matches!(&request, Request::Fetch(fetch) if fetch.replica_state.replica_id < 0);
    (!is_of_consumer).then_some(Call { request, at, id, version })
}

fn decode_response(frame: Bytes, pending: &mut VecDeque<Call>) -> Option<(Call, Response)> {
    let id = i32::from_be_bytes(*frame.first_chunk()?);
    // Earlier requests had acks=0, and get no response.
    let position = pending.iter().position(|call| call.id == id)?;
    let call = pending.drain(..=position).next_back()?;
    let api = call.request.key();
    let mut reader = Reader::new(frame.slice(4..), header::is_flexible(api, call.version));
    reader.skip_tags().ok()?;
    let response = Response::decode(api, call.version, &mut reader).ok()?;
    Some((call, response))
}

impl Wire {
    /// Calls `visit` with each message that a segment completes.
    pub(crate) fn take(&mut self, segment: Segment<'_>, now: Duration, mut visit: impl FnMut(Sent<'_>)) {
        let Connection { partial, pending } = self.0.entry(segment.connection).or_default();
        split_frames(&mut partial[usize::from(segment.is_response)], segment.bytes, |frame| {
            if segment.is_response {
                if let Some((call, response)) = decode_response(frame, pending) {
                    visit(Sent::Response(&call, &response));
                }
            } else if let Some(call) = decode_request(frame, now) {
                visit(Sent::Request(&call.request));
                pending.push_back(call);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_found_however_the_stream_is_split() {
        let stream = b"\0\0\0\x03one\0\0\0\0\0\0\0\x05three";
        for size in 1..=stream.len() {
            let (mut partial, mut frames) = (BytesMut::new(), Vec::new());
            for segment in stream.chunks(size) {
                split_frames(&mut partial, &Bytes::copy_from_slice(segment), |frame| frames.push(frame));
            }
            assert_eq!(frames, ["one", "", "three"], "segments of {size} bytes");
        }
    }
}
