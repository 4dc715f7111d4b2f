//! The records of streams groups (KIP-1071). All their values are of version 0, which is flexible.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::consumers::{key, no_tags, put_numbers, read, tag_i64, tagged_i64, value};
use crate::{
    collect::CollectTree,
    fields::{Fields, put_compact_count, put_compact_string, put_i16},
    group::{
        stored::MemberState,
        streams_model::{
            stored::{Change, Current, Epoch, Member, Task, Tasks},
            topology::{Copartitioned, InternalTopic, Subtopology, Topology},
        },
    },
    record::varint,
    types::Timestamp,
};

const EPOCH: i16 = 17;
const MEMBER: i16 = 19;
const TARGET_EPOCH: i16 = 20;
const TARGET: i16 = 21;
const CURRENT: i16 = 22;
const TOPOLOGY: i16 = 23;
/// The types of these records' keys.
pub(super) const KINDS: [i16; 6] = [EPOCH, MEMBER, TARGET_EPOCH, TARGET, CURRENT, TOPOLOGY];

const STANDBYS: &str = "num.standby.replicas";
/// The states of a member, numbered from 1.
const STATES: [MemberState; 3] = [MemberState::Stable, MemberState::Unrevoked, MemberState::Unreleased];

pub(super) fn encode(group: &str, change: &Change) -> (Vec<u8>, Option<Vec<u8>>) {
    match change {
        Change::Epoch(epoch) => (key(EPOCH, group, None), value(epoch, put_epoch)),
        Change::Topology(topology) => {
            (key(TOPOLOGY, group, None), value(topology, |topology, out| put_topology(topology, out)))
        }
        Change::Member(id, member) => (key(MEMBER, group, Some(id)), value(member, put_member)),
        Change::TargetEpoch(target) => {
            let value = value(target, |(epoch, at), out| {
                out.extend(epoch.to_be_bytes());
                tag_i64(out, at.0);
            });
            (key(TARGET_EPOCH, group, None), value)
        }
        Change::Target(id, tasks) => {
            let value = value(tasks, |tasks, out| {
                put_tasks(out, tasks, None);
                no_tags(out);
            });
            (key(TARGET, group, Some(id)), value)
        }
        Change::Current(id, current) => (key(CURRENT, group, Some(id)), value(current, put_current)),
    }
}

fn put_all<T>(
    out: &mut Vec<u8>,
    all: impl IntoIterator<Item = T, IntoIter: ExactSizeIterator>,
    put: impl Fn(&mut Vec<u8>, T),
) {
    let all = all.into_iter();
    put_compact_count(out, all.len());
    all.for_each(|one| put(out, one));
}

fn put_text(out: &mut Vec<u8>, text: impl AsRef<str>) {
    put_compact_string(out, Some(text.as_ref()));
}

fn put_pair(out: &mut Vec<u8>, (key, value): (impl AsRef<str>, impl AsRef<str>)) {
    put_text(out, key);
    put_text(out, value);
    no_tags(out);
}

fn put_tagged(out: &mut Vec<u8>, tag: u8, field: &[u8]) {
    out.push(tag);
    varint::write_unsigned(out, field.len() as u64);
    out.extend(field);
}

fn put_epoch(epoch: &Epoch, out: &mut Vec<u8>) {
    out.extend(epoch.number.to_be_bytes());
    out.extend(epoch.hash.to_be_bytes());
    out.push(1 + u8::from(epoch.validated != -1));
    if epoch.validated != -1 {
        put_tagged(out, 0, &epoch.validated.to_be_bytes());
    }
    let mut configs = Vec::new();
    put_all(&mut configs, [(STANDBYS, epoch.standbys.to_string())], put_pair);
    put_tagged(out, 1, &configs);
}

fn put_topology(topology: &Topology, out: &mut Vec<u8>) {
    let put_topic = |out: &mut Vec<u8>, topic: &InternalTopic| {
        put_text(out, &topic.name);
        out.extend(topic.partitions.to_be_bytes());
        put_i16(out, topic.replication_factor);
        put_all(out, &topic.configs, |out, (key, value)| put_pair(out, (key, value)));
        no_tags(out);
    };
    out.extend(topology.epoch.to_be_bytes());
    put_all(out, &topology.subtopologies, |out, (id, part)| {
        put_text(out, id);
        put_all(out, &part.sources, put_text);
        // No regular expressions.
        put_compact_count(out, 0);
        put_all(out, &part.changelogs, put_topic);
        put_all(out, &part.repartition_sinks, put_text);
        put_all(out, &part.repartition_sources, put_topic);
        put_all(out, &part.copartitioned, |out, group| {
            for positions in [&group.sources[..], &[], &group.repartition_sources] {
                put_all(out, positions.iter().copied(), put_i16);
            }
            no_tags(out);
        });
        no_tags(out);
    });
    no_tags(out);
}

fn put_member(member: &Member, out: &mut Vec<u8>) {
    // No instance id.
    put_compact_string(out, None);
    put_compact_string(out, member.rack.as_deref());
    put_text(out, &member.client_id);
    put_text(out, &member.client_host);
    out.extend(member.rebalance_timeout_ms.to_be_bytes());
    out.extend(member.topology_epoch.to_be_bytes());
    put_text(out, &member.process);
    out.push(if member.endpoint.is_some() { 1 } else { 0xff });
    if let Some((host, port)) = &member.endpoint {
        put_text(out, host);
        out.extend(port.to_be_bytes());
        no_tags(out);
    }
    put_all(out, &member.tags, put_pair);
    no_tags(out);
}

/// Writes the active, standby and warm-up tasks. With `since`, active ones carry their epochs.
fn put_tasks(out: &mut Vec<u8>, tasks: &Tasks, since: Option<&BTreeMap<Task, i32>>) {
    for (role, since) in [(&tasks.active, since), (&tasks.standby, None), (&BTreeSet::new(), None)] {
        let role: Vec<&Task> = role.iter().collect();
        put_all(out, role.chunk_by(|a, b| a.0 == b.0).collect::<Vec<_>>(), |out, run| {
            put_text(out, &run[0].0);
            put_numbers(out, run.iter().map(|task| task.1));
            out.push(since.is_some().into());
            if let Some(since) = since {
                let mut epochs = Vec::new();
                put_numbers(&mut epochs, run.iter().map(|task| since[*task]));
                put_tagged(out, 0, &epochs);
            }
        });
    }
}

fn put_current(current: &Current, out: &mut Vec<u8>) {
    out.extend(current.epoch.to_be_bytes());
    out.extend(current.previous_epoch.to_be_bytes());
    out.push(1 + STATES.iter().take_while(|state| **state != current.state).count() as u8);
    put_tasks(out, &current.assigned, Some(&current.since));
    put_tasks(out, &current.revoking, Some(&current.since));
    no_tags(out);
}

/// Decodes the rest of a key after its type, and the value.
pub(super) fn decode(kind: i16, key: &mut Fields<'_>, value: Option<&[u8]>) -> Option<(String, Change)> {
    let group = key.string()?;
    let change = match kind {
        EPOCH => Change::Epoch(read(value, epoch)?),
        TOPOLOGY => Change::Topology(read(value, topology)?.map(Arc::new)),
        MEMBER => Change::Member(key.string()?, read(value, member)?),
        TARGET_EPOCH => Change::TargetEpoch(read(value, |f| Some((f.i32()?, Timestamp(tagged_i64(f)?))))?),
        TARGET => {
            Change::Target(key.string()?, read(value, |f| whole(f, |f| tasks(f, 0, &mut BTreeMap::new())))?)
        }
        _ => Change::Current(key.string()?, read(value, current)?),
    };
    Some((group, change))
}

/// Reads the fields of a struct, and skips its tagged fields.
fn whole<'a, T>(f: &mut Fields<'a>, fields: impl FnOnce(&mut Fields<'a>) -> Option<T>) -> Option<T> {
    fields(f).filter(|_| f.tags().is_some())
}

fn all<'a, T>(f: &mut Fields<'a>, mut one: impl FnMut(&mut Fields<'a>) -> Option<T>) -> Option<Vec<T>> {
    (0..f.count()?).map(|_| one(f)).collect()
}

fn pair(f: &mut Fields<'_>) -> Option<(String, String)> {
    whole(f, |f| Some((f.string()?, f.string()?)))
}

fn epoch(f: &mut Fields<'_>) -> Option<Epoch> {
    let mut epoch = Epoch { number: f.i32()?, hash: f.i64()?, validated: -1, standbys: 0 };
    for (tag, rest) in f.tags()? {
        let f = &mut Fields { rest, is_flexible: true };
        match tag {
            0 => epoch.validated = f.i32()?,
            1 => {
                let standbys = all(f, pair).into_iter().flatten().find(|(key, _)| key == STANDBYS);
                epoch.standbys = standbys.and_then(|(_, count)| count.parse().ok()).unwrap_or(0);
            }
            _ => {}
        }
    }
    Some(epoch)
}

fn topology(f: &mut Fields<'_>) -> Option<Topology> {
    fn topic(f: &mut Fields<'_>) -> Option<InternalTopic> {
        whole(f, |f| {
            Some(InternalTopic {
                name: f.string()?,
                partitions: f.i32()?,
                replication_factor: f.i16()?,
                configs: all(f, pair)?,
            })
        })
    }
    fn group(f: &mut Fields<'_>) -> Option<Copartitioned> {
        let (sources, _regexes) = (all(f, Fields::i16)?, all(f, Fields::i16)?);
        whole(f, |f| Some(Copartitioned { sources, repartition_sources: all(f, Fields::i16)? }))
    }
    fn part(f: &mut Fields<'_>) -> Option<(String, Subtopology)> {
        let (id, sources, _regexes) = (f.string()?, all(f, Fields::string)?, all(f, Fields::string)?);
        let (changelogs, repartition_sinks) = (all(f, topic)?, all(f, Fields::string)?);
        let (repartition_sources, copartitioned) = (all(f, topic)?, all(f, group)?);
        f.tags().map(|_| {
            (id, Subtopology { sources, changelogs, repartition_sinks, repartition_sources, copartitioned })
        })
    }
    whole(f, |f| Some(Topology { epoch: f.i32()?, subtopologies: all(f, part)?.into_iter().collect_tree() }))
}

fn member(f: &mut Fields<'_>) -> Option<Member> {
    let _instance = f.nullable_string()?;
    whole(f, |f| {
        Some(Member {
            rack: f.nullable_string()?,
            client_id: f.string()?,
            client_host: f.string()?,
            rebalance_timeout_ms: f.i32()?,
            topology_epoch: f.i32()?,
            process: f.string()?,
            endpoint: match f.i8()? {
                0.. => Some(whole(f, |f| Some((f.string()?, u16::from_be_bytes(f.fixed()?))))?),
                _ => None,
            },
            tags: all(f, pair)?.into_iter().collect_tree(),
        })
    })
}

/// Reads the three roles, and notes the epochs of active tasks. Those without one have `epoch`.
fn tasks(f: &mut Fields<'_>, epoch: i32, since: &mut BTreeMap<Task, i32>) -> Option<Tasks> {
    let mut role = || {
        let runs = all(f, |f| {
            let (id, partitions) = (f.string()?, all(f, Fields::i32)?);
            let tagged = f.tags()?.into_iter().find(|(tag, _)| *tag == 0);
            let epochs =
                tagged.and_then(|(_, rest)| all(&mut Fields { rest, is_flexible: true }, Fields::i32));
            let epochs = epochs.into_iter().flatten().chain(std::iter::repeat(epoch));
            Some(partitions.into_iter().map(move |partition| (id.clone(), partition)).zip(epochs))
        });
        runs.map(|runs| runs.into_iter().flatten().collect_tree::<BTreeMap<Task, i32>>())
    };
    let (mut active, standby, _warm_up) = (role()?, role()?, role()?);
    let tasks =
        Tasks { active: active.keys().cloned().collect_tree(), standby: standby.into_keys().collect_tree() };
    since.append(&mut active);
    Some(tasks)
}

fn current(f: &mut Fields<'_>) -> Option<Current> {
    let (epoch, previous_epoch, mut since) = (f.i32()?, f.i32()?, BTreeMap::new());
    let state = *STATES.get(usize::try_from(f.i8()?).ok()?.checked_sub(1)?)?;
    let (assigned, revoking) = (tasks(f, epoch, &mut since)?, tasks(f, epoch, &mut since)?);
    f.tags().map(|_| Current { epoch, previous_epoch, state, assigned, revoking, since })
}
