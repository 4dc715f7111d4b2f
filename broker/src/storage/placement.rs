//! The file `ottla-log-dirs` in the primary directory, which records the log directory of each replica.
//!
//! Without it, the replicas of a missing disk would be mistaken for new ones and start empty. An entry is
//! durable before its replica is created (DIRS-1), and replacing the file commits a move (DIRS-2). A node
//! that has only ever had one directory has no such file.

use std::{collections::BTreeMap, fmt::Write};

use ottla_core::{
    env::{Disk, disk::read_file},
    record::Crc32c,
    types::{BrokerEpoch, PartitionId, PartitionIndex, Uuid},
};

use crate::common::StartError;

pub(crate) const PLACEMENT_FILE: &str = "ottla-log-dirs";
/// Stands for the primary directory, whose own id changes when it is restored from a backup.
pub(crate) const PRIMARY: Uuid = Uuid::ZERO;

/// A secondary directory that the node has used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SecondaryDir {
    /// The last broker epoch written to the directory. A copy with an earlier epoch may lack records.
    pub(crate) epoch: BrokerEpoch,
    /// The directory's last known path, for messages.
    pub(crate) path: String,
}

/// Another directory that may have a copy of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Move {
    /// The target directory of a pending move.
    To(Uuid),
    /// The source directory of a committed move.
    From(Uuid),
}

/// A replica's log directory, and its move if there is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReplicaLocation {
    pub(crate) dir: Uuid,
    pub(crate) moves: Option<Move>,
}

impl ReplicaLocation {
    pub(crate) const fn at(dir: Uuid) -> ReplicaLocation {
        ReplicaLocation { dir, moves: None }
    }

    /// The directory from which the replica has moved.
    pub(crate) fn origin(&self) -> Option<Uuid> {
        if let Some(Move::From(dir)) = self.moves { Some(dir) } else { None }
    }
}

/// The contents of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Placement {
    pub(crate) members: BTreeMap<Uuid, SecondaryDir>,
    /// The replicas that are not simply in the primary directory.
    places: BTreeMap<PartitionId, ReplicaLocation>,
}

fn checksum(text: &str) -> String {
    let mut sum = Crc32c::default();
    sum.add(text.as_bytes());
    format!("checksum {:08x}\n", sum.sum())
}

impl Placement {
    /// # Errors
    /// The file cannot be read, or is corrupt.
    pub(crate) fn read<D: Disk>(primary: &D) -> Result<Placement, StartError> {
        let found = read_file(primary, PLACEMENT_FILE)
            .map_err(|e| StartError::disk(&format!("reading {PLACEMENT_FILE}"), e))?;
        let Some(bytes) = found else { return Ok(Placement::default()) };
        str::from_utf8(&bytes).ok().and_then(Placement::parse).ok_or_else(|| {
            StartError::Refused(format!(
                "{PLACEMENT_FILE} is damaged. Check that log.dirs has all of this node's directories, and remove the file: \
                 replicas that are in none of them then start empty"
            ))
        })
    }

    pub(crate) fn of(&self, partition: PartitionId) -> ReplicaLocation {
        self.places.get(&partition).copied().unwrap_or(ReplicaLocation::at(PRIMARY))
    }

    pub(crate) fn set(&mut self, partition: PartitionId, place: ReplicaLocation) {
        if place == ReplicaLocation::at(PRIMARY) {
            self.places.remove(&partition);
        } else {
            self.places.insert(partition, place);
        }
    }

    pub(crate) fn places(&self) -> impl Iterator<Item = (PartitionId, ReplicaLocation)> {
        self.places.iter().map(|(partition, place)| (*partition, *place))
    }

    /// Whether a directory holds any replica.
    pub(crate) fn uses(&self, dir: Uuid) -> bool {
        self.places.values().any(|place| place.dir == dir)
    }

    pub(crate) fn retain(&mut self, is_held: impl Fn(PartitionId) -> bool) {
        self.places.retain(|partition, _| is_held(*partition));
    }

    pub(crate) fn print(&self) -> String {
        let mut text = "version 1\n".to_owned();
        for (id, SecondaryDir { epoch, path }) in &self.members {
            let _ = writeln!(text, "directory {id} {} {}", epoch.0, path.replace(['\n', '\r'], " "));
        }
        for (PartitionId { topic, index }, ReplicaLocation { dir, moves }) in &self.places {
            let _ = match moves {
                None => writeln!(text, "replica {topic} {index} {dir}"),
                Some(Move::To(other)) => writeln!(text, "replica {topic} {index} {dir} to {other}"),
                Some(Move::From(other)) => writeln!(text, "replica {topic} {index} {dir} from {other}"),
            };
        }
        let last = checksum(&text);
        text + &last
    }

    fn parse(text: &str) -> Option<Placement> {
        let (body, last) = text.split_at(text.rfind("checksum ")?);
        let mut placement = Placement::default();
        for line in body.strip_prefix("version 1\n").filter(|_| last == checksum(body))?.lines() {
            let [kind, id, number, rest] = line.splitn(4, ' ').collect::<Vec<_>>()[..] else { return None };
            let id = id.parse().ok()?;
            if kind == "directory" {
                placement.members.insert(
                    id,
                    SecondaryDir { epoch: BrokerEpoch(number.parse().ok()?), path: rest.to_owned() },
                );
                continue;
            }
            let (dir, moves) = match (kind, &rest.split(' ').collect::<Vec<_>>()[..]) {
                ("replica", [dir]) => (*dir, None),
                ("replica", [dir, "to", other]) => (*dir, Some(Move::To(other.parse().ok()?))),
                ("replica", [dir, "from", other]) => (*dir, Some(Move::From(other.parse().ok()?))),
                _ => return None,
            };
            let partition = PartitionId { topic: id, index: PartitionIndex(number.parse().ok()?) };
            placement.set(partition, ReplicaLocation { dir: dir.parse().ok()?, moves });
        }
        Some(placement)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_read_back_and_any_changed_byte_is_noticed() {
        let (mut placement, dir) = (Placement::default(), Uuid([7; 16]));
        placement
            .members
            .insert(dir, SecondaryDir { epoch: BrokerEpoch(12), path: "/a disk/checksum 1".into() });
        let places = [
            ReplicaLocation::at(dir),
            ReplicaLocation { dir, moves: Some(Move::From(PRIMARY)) },
            ReplicaLocation { dir: PRIMARY, moves: Some(Move::To(dir)) },
        ];
        for (index, place) in (0..).map(PartitionIndex).zip(places) {
            placement.set(PartitionId { topic: Uuid([1; 16]), index }, place);
        }
        let text = placement.print();
        assert_eq!(Placement::parse(&text), Some(placement));
        for at in 0..text.len() {
            let mut changed = text.clone().into_bytes();
            changed[at] ^= 1;
            assert_eq!(Placement::parse(str::from_utf8(&changed).unwrap()), None, "byte {at}");
            assert_eq!(Placement::parse(&text[..at]), None, "{at} bytes");
        }
    }
}
