//! Encoding of produce responses.

use std::collections::BTreeSet;

use bytes::BytesMut;
use ottla_core::{
    controller::{BrokerImage, Image},
    env::Env,
    errors::ErrorCode,
    types::{LeaderEpoch, NodeId, Uuid},
};
use ottla_net::{header::encode_response_header, messages::ApiKey, wire::Writer};

use super::{Part, Pending, ProduceContext, State, Topic, reason::Reason};

const READ_ONLY: &str =
    "The topic follows a link, and is read-only until `ottla link promote`: write to its source instead.";

/// A response's `current_leader`: the broker that leads a partition whose batch was refused here, or only the epoch of an append.
#[derive(Clone, Copy)]
struct Leader {
    node: NodeId,
    epoch: LeaderEpoch,
}

impl<E: Env> Pending<E> {
    pub(super) fn encode(&self, context: &ProduceContext<'_, E>, out: &mut BytesMut) {
        let mut leaders = BTreeSet::new();
        let start = out.len();
        out.extend_from_slice(&[0; 4]);
        let v = self.version;
        let mut w = Writer::new(out, false);
        encode_response_header(&mut w, ApiKey::Produce, v, self.correlation_id);
        // A topic that was sent without partitions is omitted from the response.
        let topics = self.topics.iter().filter(|t| 0 < t.parts);
        w.array_length(Some(topics.clone().count()));
        let mut parts = self.parts.iter();
        for topic in topics {
            let mine = parts.as_slice();
            if v < 13 {
                let local = mine.iter().take(topic.parts).find_map(|p| p.partition.as_ref());
                let own = str::from_utf8(&topic.name).unwrap_or_default();
                w.string(local.map_or(own, |p| p.topic.as_str()));
            } else {
                w.uuid(topic.id);
            }
            w.array_length(Some(topic.parts));
            for part in parts.by_ref().take(topic.parts) {
                let leader = part.other_leader(topic, context).filter(|_| 10 <= v);
                let written_in = match &part.state {
                    State::Persisted(appended) if self.wants_epochs => {
                        Some(Leader { node: NodeId(-1), epoch: appended.epoch })
                    }
                    _ => None,
                };
                part.encode(&mut w, v, leader.or(written_in).filter(|_| v >= 10));
                leaders.extend(leader.map(|leader| leader.node.0));
            }
            w.no_tags();
        }
        w.i32(self.throttle_ms);
        encode_endpoints(&mut w, leaders.iter(), &context.replicas.image(), context.listener);
        let length = (out.len() - start - 4) as i32;
        out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    }
}

/// Ends a response with the endpoints of the leaders that it names (KIP-951).
pub(crate) fn encode_endpoints<'a>(
    w: &mut Writer<'_>,
    leaders: impl Iterator<Item = &'a i32>,
    image: &Image,
    listener: &str,
) {
    let brokers: Vec<&BrokerImage> = leaders.filter_map(|id| image.broker(NodeId(*id))).collect();
    if brokers.is_empty() {
        return w.no_tags();
    }
    w.tagged(|tags| {
        tags.put(0, |w| {
            w.array_length(Some(brokers.len()));
            for broker in brokers {
                let endpoint = broker.endpoint(listener);
                w.i32(broker.node.0);
                w.string(endpoint.map_or("", |e| &e.host));
                w.i32(endpoint.map_or(-1, |e| e.port as i32));
                w.nullable_string(broker.rack.as_deref());
                w.no_tags();
            }
        });
    });
}

impl<E: Env> Part<E> {
    /// Whether the batch was refused because this broker is cut off, so that its producer must ask another one.
    pub(super) fn is_sent_away(&self, context: &ProduceContext<'_, E>) -> bool {
        matches!(self.state, State::Refused(ErrorCode::NotLeaderOrFollower, ..))
            && self.partition.as_ref().is_some_and(|partition| context.is_cut_off(partition))
    }

    /// Returns the leader and its epoch if the batch was refused because another broker leads the partition.
    fn other_leader(&self, topic: &Topic, context: &ProduceContext<'_, E>) -> Option<Leader> {
        let is_misdirected = matches!(self.state, State::Refused(ErrorCode::NotLeaderOrFollower, ..));
        // A broker that is cut off has stale metadata, and would name itself as the leader.
        if !is_misdirected || context.is_deposed || self.is_sent_away(context) {
            return None;
        }
        let image = context.replicas.image();
        let found = match &self.partition {
            Some(partition) => image.partition(partition.topic_id, self.index),
            None if topic.id != Uuid::ZERO => image.partition(topic.id, self.index),
            None => {
                let name = str::from_utf8(&topic.name).ok()?;
                image.topic(name)?.partition(self.index)
            }
        };
        found.and_then(|p| Some(Leader { node: p.leader?, epoch: p.leader_epoch }))
    }

    fn encode(&self, w: &mut Writer<'_>, v: i16, leader: Option<Leader>) {
        w.i32(self.index.0);
        let (code, base, append_time, log_start, batch_error) = match &self.state {
            State::Persisted(appended) => {
                (ErrorCode::None, appended.base.0, appended.append_time, appended.log_start.0, None)
            }
            State::Refused(code, batch_error, log_start) => {
                (*code, -1, -1, *log_start, batch_error.as_deref())
            }
            State::Read(_) | State::Undecided(_) | State::Staged | State::Waiting(_) => {
                unreachable!("only what is done is answered")
            }
        };
        w.i16(code.code());
        w.i64(base);
        w.i64(append_time);
        if 5 <= v {
            w.i64(log_start);
        }
        if 8 <= v {
            let bad = batch_error.map(Reason::record_errors).unwrap_or_default();
            w.array_length(Some(bad.len()));
            for (index, why) in bad {
                w.i32(index);
                w.nullable_string(Some(&why));
                w.no_tags();
            }
            let read_only = (code == ErrorCode::PolicyViolation).then_some(READ_ONLY);
            w.nullable_string(batch_error.map(Reason::to_string).as_deref().or(read_only));
        }
        match leader {
            None => w.no_tags(),
            Some(Leader { node, epoch }) => w.tagged(|tags| {
                tags.put(0, |w| {
                    w.i32(node.0);
                    w.i32(epoch.0);
                    w.no_tags();
                });
            }),
        }
    }
}
