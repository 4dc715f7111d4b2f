//! Old records that change on a disk or cannot be read any more, and who may not be harmed meanwhile.

use ottla_core::{log::checkpoint, types::PartitionIndex};

use super::{Run, name};
use crate::workload::TOPIC;

/// A byte that is another than was written, or cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Rotten {
    pub(super) node: usize,
    pub(super) partition: i32,
    path: String,
    at: u64,
    /// None if it cannot be read.
    byte: Option<u8>,
}

impl Run<'_> {
    /// Changes a byte of a partition's oldest segment on a node, or breaks the sector that has it, if others have what is lost
    /// by that. The segment is closed and known to be durable: what is wrong there is damage, and no torn tail.
    pub(super) fn rot(&mut self, node: usize, partition: i32, is_readable: bool) {
        let (world, name) = (self.world, name(node));
        let dir = format!("{TOPIC}-{partition}/");
        let is_log =
            |(path, size): &(String, u64)| path.starts_with(&dir) && path.ends_with(".log") && 0 < *size;
        let logs: Vec<(String, u64)> = world.files(&name).into_iter().filter(is_log).collect();
        let [(path, size), (next, _), ..] = &logs[..] else { return self.miss() };
        let next: Option<i64> = next[dir.len()..].strip_suffix(".log").and_then(|base| base.parse().ok());
        let known = world.read_file(&name, checkpoint::RECOVERY_POINT_FILE).unwrap_or_default();
        let known =
            String::from_utf8(known).ok().and_then(|text| checkpoint::parse(&text)).unwrap_or_default();
        let durable = known.get(&(TOPIC.to_owned(), PartitionIndex(partition))).map(|offset| offset.0);
        if next.is_none_or(|next| durable.is_none_or(|durable| durable < next)) {
            return self.miss();
        }
        if !self.may_harm() {
            return;
        }
        let at = self.image_draws.below(*size);
        let done =
            if is_readable { world.corrupt(&name, path, at) } else { world.break_sector(&name, path, at) };
        if done {
            let byte = if is_readable { world.byte_of(&name, path, at) } else { None };
            let what = if is_readable { "changes" } else { "cannot be read any more" };
            world.trace(&name, format_args!("byte {at} of {path} {what}"));
            self.rotten.push(Rotten { node, partition, path: path.clone(), at, byte });
            self.invariants.rotten.insert((node, partition));
        }
    }

    /// Forgets what was repaired, or is gone with its file.
    pub(super) fn forget_repaired(&mut self) {
        if self.rotten.is_empty() {
            return;
        }
        let world = self.world;
        self.rotten.retain(|Rotten { node, path, at, byte, .. }| match byte {
            Some(_) => world.byte_of(&name(*node), path, *at) == *byte,
            None => world.is_broken(&name(*node), path, *at),
        });
        self.invariants.rotten = self.rotten.iter().map(|rotten| (rotten.node, rotten.partition)).collect();
    }
}
