//! Finds Kafka's requests and responses in the byte streams of a connection.

use std::{collections::VecDeque, time::Duration};

use bytes::Bytes;

use crate::world::observer::Delivery;

/// A request begins with its length, API key, version and correlation id.
const REQUEST_HEAD: usize = 12;
/// A response begins with its length and correlation id.
const RESPONSE_HEAD: usize = 8;

/// The parser's position in one direction of the connection.
#[derive(Default)]
struct Position {
    /// The first bytes of a frame, buffered until its head is complete.
    head: Vec<u8>,
    /// The number of bytes remaining in the current frame.
    left: usize,
}

/// The frames of one connection.
#[derive(Default)]
pub(crate) struct Frames {
    requests: Position,
    responses: Position,
    /// The correlation id and API of each request without a response.
    pending: VecDeque<(i32, i16)>,
    /// If the current request is to be duplicated, the duplicate's delay and the bytes seen so far.
    copy: Option<(Duration, Vec<u8>)>,
}

/// The result of scanning a segment for the messages that begin or end in it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Scanned {
    /// The API key of each message that begins in the segment.
    pub(crate) apis: Vec<i16>,
    pub(crate) delay: Duration,
    pub(crate) is_dropped: bool,
    /// The complete requests to duplicate, each with its delay.
    pub(crate) repeats: Vec<(Duration, Bytes)>,
}

impl Frames {
    /// Parses the next segment in one direction. Calls `decide` with the API key of each message that begins
    /// in the segment.
    pub(crate) fn scan(
        &mut self,
        is_response: bool,
        mut bytes: &[u8],
        mut decide: impl FnMut(i16) -> Delivery,
    ) -> Scanned {
        let (position, head_len) = if is_response {
            (&mut self.responses, RESPONSE_HEAD)
        } else {
            (&mut self.requests, REQUEST_HEAD)
        };
        let mut scanned = Scanned::default();
        while !bytes.is_empty() {
            if position.left == 0 {
                let (taken, rest) = bytes.split_at(bytes.len().min(head_len - position.head.len()));
                position.head.extend_from_slice(taken);
                bytes = rest;
                if position.head.len() < head_len {
                    break;
                }
                let head = &position.head;
                let number = |at: usize| i32::from_be_bytes([0, 1, 2, 3].map(|byte| head[at + byte]));
                position.left = (number(0) as u32 as usize + 4).saturating_sub(head_len);
                let api = if is_response {
                    // A request with `acks=0` gets no response.
                    let mut earlier = std::iter::from_fn(|| self.pending.pop_front());
                    earlier.find(|(id, _)| *id == number(4)).map(|(_, api)| api)
                } else {
                    let api = (number(4) >> 16) as i16;
                    self.pending.push_back((number(8), api));
                    Some(api)
                };
                scanned.apis.extend(api);
                match api.map_or(Delivery::Normal, &mut decide) {
                    Delivery::Delayed(delay) => scanned.delay = scanned.delay.max(delay),
                    Delivery::Dropped => scanned.is_dropped = true,
                    Delivery::Repeated(after) if !is_response => self.copy = Some((after, head.clone())),
                    Delivery::Normal | Delivery::Repeated(_) => {}
                }
                position.head.clear();
            }
            let (taken, rest) = bytes.split_at(bytes.len().min(position.left));
            (bytes, position.left) = (rest, position.left - taken.len());
            if !is_response && let Some((after, mut copy)) = self.copy.take() {
                copy.extend_from_slice(taken);
                match position.left {
                    0 => scanned.repeats.push((after, copy.into())),
                    _ => self.copy = Some((after, copy)),
                }
            }
        }
        scanned
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(api: i16, id: i32, body: &[u8]) -> Vec<u8> {
        let len = (8 + body.len() as i32).to_be_bytes();
        [&len[..], &api.to_be_bytes(), &[0, 1], &id.to_be_bytes(), body].concat()
    }

    #[test]
    fn messages_are_found_however_the_stream_is_split() {
        let (after, repeated) = (Duration::from_secs(1), request(56, 8, b"proposal"));
        let stream = [request(0, 7, b"acks=0"), repeated.clone(), request(3, 9, b"")].concat();
        for size in 1..=stream.len() {
            let (mut frames, mut apis, mut repeats) = (Frames::default(), Vec::new(), Vec::new());
            for segment in stream.chunks(size) {
                let decide = |api| if api == 56 { Delivery::Repeated(after) } else { Delivery::Normal };
                let scanned = frames.scan(false, segment, decide);
                apis.extend(scanned.apis);
                repeats.extend(scanned.repeats);
            }
            assert_eq!((apis, repeats), (vec![0, 56, 3], vec![(after, repeated.clone().into())]));
            let response = frames.scan(true, &[0, 0, 0, 4, 0, 0, 0, 8], |_| Delivery::Dropped);
            assert_eq!((response.apis, response.is_dropped), (vec![56], true));
        }
    }
}
