//! Backups of a node's files, and their restoration.

use ottla_sim::{Crash, media::Disks};

use super::{Nemesis, action::Action};
use crate::{common::hosts::name, plan::Topic};

/// The file by which a node distinguishes a copy of its directory from the original.
const MARKER_FILE: &str = ".ottla-original";

/// A copy of a node's files.
pub(crate) struct Backup {
    disks: Disks,
    /// How many disks the run had lost when the backup was taken. After another loss, the backup may be of a
    /// directory that the node no longer has.
    disk_losses: u64,
}

impl Nemesis<'_, '_> {
    /// Copies the files of a node, unless any disk is failing.
    pub(crate) fn back_up(&self, node: usize) -> Option<Backup> {
        // A new directory has no marker until its node has started. A copy without the marker is mistaken for
        // the original, like a volume image, and no guarantee covers that for a voter.
        let is_marked = self
            .world
            .read_file(&name(node), MARKER_FILE)
            .is_some_and(|text| text.ends_with(b"\n") && !text.contains(&0));
        let is_safe = is_marked || !self.plan.is_controller(node);
        (is_safe && !self.has_damage()).then(|| Backup {
            disks: self.world.copy_files(&name(node)),
            disk_losses: self.world.counts().disk_losses,
        })
    }

    /// Crashes a node and replaces its disk with a backup, if the cluster tolerates the loss of that disk. If
    /// this returns `true`, the caller must schedule an [`Action::Up`] for the node.
    pub(crate) async fn restore(&mut self, node: usize, backup: Backup) -> bool {
        // The checkers demand that removed records stay removed, and a backup brings them back.
        let trimmed = &self.clients.trimmed;
        let has_trims =
            !trimmed.of(Topic::History.name()).is_empty() || !trimmed.of(Topic::Shared.name()).is_empty();
        if has_trims || backup.disk_losses != self.world.counts().disk_losses {
            self.soften();
            return false;
        }
        if !self.allow_data_loss() {
            return false;
        }
        self.announce(Action::Down(node, Crash::Process)).await;
        self.cluster.nodes[node].downs += 1;
        self.down(node, Crash::Process).await;
        self.lose_disk(node);
        self.world.put_disks(&name(node), backup.disks);
        // The faults that the disk had when it was copied are over.
        self.set_disk_faults(node, self.faults.losses.failing.get(&node).copied().unwrap_or_default());
        true
    }
}
