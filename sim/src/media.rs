//! Operations on whole disks: copying them and moving them between nodes.

use ottla_base::collect::CollectTree;

use crate::{
    image::{DiskFaults, DiskState},
    trace::fnv,
    world::{Counts, Crash, State, World},
};

/// Disks that are not attached to a node.
#[derive(Clone)]
pub struct Disks {
    /// The disks, each with the path by which a node opens it.
    disks: Vec<(String, DiskState)>,
}

/// Detaches a node's disks from the world and returns them.
fn take(state: &mut State, node: &str) -> Disks {
    let prefix = format!("{node}:");
    let (own, others): (Vec<_>, Vec<_>) =
        std::mem::take(&mut state.disks).into_iter().partition(|(path, _)| path.starts_with(&prefix));
    state.disks = others.into_iter().collect_tree();
    Disks { disks: own.into_iter().map(|(path, disk)| (path[prefix.len()..].to_owned(), disk)).collect() }
}

fn put(state: &mut State, node: &str, disks: Disks) {
    let named = disks.disks.into_iter().map(|(path, disk)| (format!("{node}:{path}"), disk));
    state.disks.extend(named);
}

impl World {
    /// Generates `count` independent random images of a node's disks, as a power loss at this moment could
    /// leave them. The disks themselves are unchanged. [`crate::image`] defines which images are legal.
    pub fn crash_images(&self, name: &str, count: u64) -> Vec<Disks> {
        self.images_after(Crash::Power, name, count)
    }

    fn images_after(&self, how: Crash, name: &str, count: u64) -> Vec<Disks> {
        let now = self.now_ns();
        let mut state = self.state();
        let prefix = format!("{name}:");
        let own: Vec<(String, DiskState)> = state
            .disks
            .iter()
            .filter(|(path, _)| path.starts_with(&prefix))
            .map(|(path, disk)| (path[prefix.len()..].to_owned(), disk.clone()))
            .collect();
        state.images += 1;
        let (draws, number) = (state.draws, state.images);
        let image = |n: u64| {
            let mut disks = own.clone();
            for (path, disk) in &mut disks {
                let entity = fnv(format!("{name}:{path}").as_bytes()) ^ (number << 8 | n);
                disk.crash_random = draws.stream("crash image", entity);
                // Disable faults, so that they do not affect the inspection of the image.
                (disk.faults, disk.failed_for) = (DiskFaults::default(), None);
                disk.inodes.iter_mut().for_each(|inode| inode.unreadable.clear());
                disk.crash(how, now, &mut Counts::default());
                // A copy counts as a new mount. `crash` has already counted one for a power loss.
                disk.mounts += u64::from(how == Crash::Process);
            }
            Disks { disks }
        };
        (0..count).map(image).collect()
    }

    /// Reseeds the randomness of future crashes of a node's disks. Each `variant` selects a different stream.
    pub fn vary_disks(&self, name: &str, variant: u64) {
        let mut state = self.state();
        let (draws, prefix) = (state.draws, format!("{name}:"));
        for (path, disk) in state.disks.iter_mut().filter(|(path, _)| path.starts_with(&prefix)) {
            disk.crash_random = draws.stream("varied crash", fnv(path.as_bytes()) ^ variant);
        }
    }

    /// Whether a disk of a node has been mounted again: after a power loss, or because it is a copy.
    pub fn has_remounted(&self, name: &str) -> bool {
        let prefix = format!("{name}:");
        self.state().disks.iter().any(|(path, disk)| path.starts_with(&prefix) && disk.mounts > 0)
    }

    /// Returns a block-level copy of a node's disks, as if taken while the node keeps running.
    pub fn copy_disks(&self, name: &str) -> Disks {
        self.crash_images(name, 1).swap_remove(0)
    }

    /// Returns a file-level copy, like `cp -a`. Unlike in a block-level image, each file has a new creation
    /// time, and includes what is only in the page cache. The copy itself is durable.
    pub fn copy_files(&self, name: &str) -> Disks {
        let mut copy = self.images_after(Crash::Process, name, 1).swap_remove(0);
        let now = self.now_ns();
        for (_, disk) in &mut copy.disks {
            disk.sync_all(now);
            for inode in &mut disk.inodes {
                // After a failed sync, the original has clean pages that are not on its device.
                inode.durable.clone_from(&inode.cached);
                inode.made_at += now;
            }
        }
        copy
    }

    /// Replaces a node's disks with `disks`.
    ///
    /// # Panics
    /// The node is up.
    pub fn put_disks(&self, name: &str, disks: Disks) {
        assert!(!self.is_up(name), "{name} must be down before its disks are changed");
        let now = self.now_ns();
        let mut state = self.state();
        take(&mut state, name);
        put(&mut state, name, disks);
        state.trace.add(now, name, format_args!("other disks are put in"));
    }

    /// Replaces a node's disk `dir` with the disk of the same name in `with`, or with an empty one. Returns
    /// the old disk.
    ///
    /// # Panics
    /// The node is up.
    pub fn replace_disk(&self, name: &str, dir: &str, with: Option<Disks>) -> Disks {
        assert!(!self.is_up(name), "{name} must be down before its disks are changed");
        let now = self.now_ns();
        let mut state = self.state();
        let old = state.disks.remove(&format!("{name}:{dir}")).map(|disk| (dir.to_owned(), disk));
        let new = with.into_iter().flat_map(|with| with.disks).filter(|(path, _)| path == dir);
        put(&mut state, name, Disks { disks: new.collect() });
        state.trace.add(now, name, format_args!("the disk of {dir} is replaced"));
        Disks { disks: old.into_iter().collect() }
    }

    /// Swaps the disks of two nodes.
    ///
    /// # Panics
    /// Either node is up.
    pub fn swap_disks(&self, one: &str, other: &str) {
        for name in [one, other] {
            assert!(!self.is_up(name), "{name} must be down before its disks are changed");
        }
        let now = self.now_ns();
        let mut state = self.state();
        let (ones, others) = (take(&mut state, one), take(&mut state, other));
        put(&mut state, one, others);
        put(&mut state, other, ones);
        state.trace.add(now, one, format_args!("its disks and those of {other} change places"));
    }
}
