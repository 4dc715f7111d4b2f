//! Checks a partition that no node serves, by reading the files of all nodes.

use std::collections::BTreeSet;

use ottla_chaos_check::Violation;
use ottla_core::{
    env::{Disk, OpenMode, disk::begin_write, mem::MemDisk},
    log::journal::{FILES, PENDING_FILE, Recovered},
    record::{
        batch::{batches, records},
        retain::plain,
    },
};

use super::Checker;
use crate::{
    common::{hosts::name, settings::URL},
    history::{self, Contents, Outcome},
    workloads::target::TOPIC,
};

impl Checker<'_> {
    /// Finds the acknowledged records that no disk has, in partitions which cannot be `read`.
    pub(crate) fn on_no_disk(&self, read: &Contents) -> Vec<Violation> {
        let mut lost = Vec::new();
        for history in self.clients.histories.iter() {
            let history = history.lock();
            let index = history.partition;
            if read.contains_key(&index) {
                continue;
            }
            let (names, start) = self.remains(index);
            let may_be_deleted = 0 < self.plan.retained_bytes + self.plan.retained_ms
                || self.clients.trimmed.of(TOPIC).contains_key(&index);
            lost.extend(history.records.iter().filter_map(|sent| {
                let (Outcome::Acknowledged(at), name) = (sent.outcome, history::name(&sent.value)) else {
                    return None;
                };
                let is_lost = (!may_be_deleted || start <= at) && !names.contains(&name);
                is_lost.then(|| match at {
                    0.. => Violation::new(format!(
                        "LOST: partition {index} has acknowledged offset {at}, and no replica has it"
                    ))
                    .partition_of(TOPIC, index)
                    .offset(at),
                    _ => {
                        Violation::new(format!("LOST: partition {index} lacks {name}, and no replica has it"))
                            .partition_of(TOPIC, index)
                            .record(name)
                    }
                })
            }));
        }
        lost
    }

    /// The names of a partition's records on all disks and in the bucket, and the highest offset at which a node's log starts.
    fn remains(&self, index: i32) -> (BTreeSet<String>, i64) {
        let (mut names, mut start, dir) = (BTreeSet::new(), 0, format!("{TOPIC}-{index}/"));
        let base = |path: &str| path.strip_prefix(&dir)?.strip_suffix(".log")?.parse::<i64>().ok();
        let mut note = |bytes: &[u8]| {
            for (_, batch) in batches(bytes).filter(|(_, batch)| batch.is_intact()) {
                let plain = plain(&batch).unwrap_or_default();
                names.extend(records(&plain).filter_map(|record| record.value.map(history::name)));
            }
        };
        let uploaded = self.world.bucket(URL).objects("");
        uploaded.iter().filter(|(key, _)| key.ends_with(".log")).for_each(|(_, bytes)| note(bytes));
        for node in (1..=self.plan.nodes).map(name) {
            let files = self.world.files(&node);
            start = start.max(files.iter().find_map(|(path, _)| base(path)).unwrap_or(0));
            // A replica directory that was set aside counts too.
            let logs = files.iter().filter(|(path, _)| path.contains(TOPIC) && path.contains(".log"));
            let logs = logs.map(|(path, _)| self.world.read_file(&node, path).unwrap_or_default());
            logs.chain(self.journaled(&node)).for_each(|bytes| note(&bytes));
        }
        (names, start)
    }

    /// The batches in a node's journal.
    fn journaled(&self, node: &str) -> Vec<Vec<u8>> {
        let disk = MemDisk::default();
        for path in FILES.into_iter().chain([PENDING_FILE]) {
            let contents = self.world.read_file(node, path).unwrap_or_default();
            let copied = disk
                .open(path, OpenMode::Create)
                .and_then(|file| begin_write(&disk, &file, 0, contents.into()));
            copied.expect("a disk in memory does not fail");
        }
        let journal = Recovered::read(&disk, true, false).expect("a disk in memory does not fail");
        journal.batches().map(|bytes| bytes.to_vec()).collect()
    }
}
