//! Encodes a Fetch response directly into the output buffer.

use std::collections::BTreeSet;

use ottla_core::{collect::CollectTree, controller::Image, env::Env, errors::ErrorCode};
use ottla_net::{header::encode_response_header, messages::ApiKey, wire::Writer};

use crate::{
    broker::fetch_session::FetchKey,
    handlers::{
        codes::known_to,
        fetch_buffers::{FetchBuffers, PartitionResponse, is_from_replica},
        produce::response::encode_endpoints,
        request::{Reply, Request},
    },
    remote::read::Records,
};

/// Encodes the response. Large record ranges are attached as file ranges instead of being copied.
pub(super) fn encode<E: Env>(
    buffers: &FetchBuffers<E>,
    r: &Request,
    error: ErrorCode,
    session: i32,
    image: &Image,
    listener: &str,
    reply: &mut Reply<E>,
) {
    let FetchBuffers { request, partitions, answers, listed, .. } = buffers;
    let v = r.version;
    let start = reply.out.len();
    reply.out.extend_from_slice(&[0; 4]);
    let mut w = Writer::new(&mut reply.out, false);
    encode_response_header(&mut w, ApiKey::Fetch, v, r.header.correlation_id);
    w.i32(reply.throttle_ms);
    if 7 <= v {
        w.i16(error.code());
        w.i32(session);
    }
    let listed = if answers.is_empty() { &[] } else { &listed[..] };
    let same = |a: &usize, b: &usize| {
        let (a, b) = (&partitions[*a].key, &partitions[*b].key);
        a.topic_key() == b.topic_key()
    };
    let topics = listed.chunk_by(same);
    w.array_length(Some(topics.clone().count()));
    let wants_arrivals = v >= 12 && (request.wants_arrivals || is_from_replica(request));
    let mut in_files = 0;
    for topic in topics {
        let key = &partitions[topic[0]].key;
        let mut w = Writer::new(&mut reply.out, 12 <= v);
        match v {
            13.. => w.uuid(key.topic_id),
            _ => w.string(&key.topic),
        }
        w.array_length(Some(topic.len()));
        for at in topic {
            in_files += encode_partition(reply, v, &partitions[*at].key, &answers[*at], wants_arrivals);
        }
        Writer::new(&mut reply.out, 12 <= v).no_tags();
    }
    let mut w = Writer::new(&mut reply.out, 12 <= v);
    // Followers need no leader endpoints, because brokers know each other's addresses.
    if v < 16 || is_from_replica(request) {
        w.no_tags();
    } else {
        let leaders: BTreeSet<i32> = answers.iter().filter_map(|a| Some(a.leader?.0)).collect_tree();
        encode_endpoints(&mut w, leaders.iter(), image, listener);
    }
    reply.seal(start, in_files);
}

/// Encodes one partition. Returns the number of bytes that are attached instead of copied.
fn encode_partition<E: Env>(
    reply: &mut Reply<E>,
    v: i16,
    key: &FetchKey,
    answer: &PartitionResponse<E>,
    wants_arrivals: bool,
) -> u64 {
    let mut w = Writer::new(&mut reply.out, 12 <= v);
    w.i32(key.index.0);
    w.i16(known_to(ApiKey::Fetch, v, answer.error).code());
    w.i64(answer.high_watermark);
    w.i64(answer.last_stable);
    if 5 <= v {
        w.i64(answer.log_start);
    }
    w.array_length(if answer.aborted_null { None } else { Some(answer.aborted.len()) });
    for (producer, first) in &answer.aborted {
        w.i64(*producer);
        w.i64(*first);
        w.no_tags();
    }
    if 11 <= v {
        w.i32(answer.preferred_read_replica.map_or(-1, |node| node.0));
    }
    w.bytes_length(Some(answer.len() as usize));
    let in_file: u64 = match (&answer.records, &answer.partition) {
        (Some(Records::Local(slice)), Some(partition)) => {
            slice.parts().map(|part| reply.add_slice(&part, partition)).sum()
        }
        (Some(Records::Remote(bytes)), _) => reply.add_bytes(bytes),
        _ => 0,
    };
    let mut w = Writer::new(&mut reply.out, 12 <= v);
    let (diverging, leader) = (answer.diverging.filter(|_| 12 <= v), answer.leader.filter(|_| 12 <= v));
    let arrival = answer.arrival.filter(|_| wants_arrivals);
    if diverging.is_none() && leader.is_none() && arrival.is_none() {
        w.no_tags();
        return in_file;
    }
    w.tagged(|tags| {
        if let Some((epoch, end)) = diverging {
            tags.put(0, |w| {
                w.i32(epoch.0);
                w.i64(end.0);
                w.no_tags();
            });
        }
        if let Some((id, epoch)) = leader {
            tags.put(1, |w| {
                w.i32(id);
                w.i32(epoch);
                w.no_tags();
            });
        }
        if let Some(arrival) = arrival {
            tags.put(1000, |w| w.i64(arrival.at_ms));
            tags.put(1001, |w| {
                [arrival.start, arrival.end, arrival.first_ms].into_iter().for_each(|field| w.i64(field));
                w.no_tags();
            });
        }
    });
    in_file
}
