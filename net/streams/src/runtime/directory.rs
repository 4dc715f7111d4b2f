//! An instance's state directory, and the identity that it keeps there.

use std::{collections::BTreeMap, io, time::Duration};

use ottla_base::{
    env::{
        Disk, Env, File, OpenMode,
        disk::{read_file, replace_file},
    },
    types::{Mono, Uuid},
};

use crate::{
    Config, Error, ErrorKind, Result, Storage, TaskId,
    store::database::{Database, failure},
};

const LOCK: &str = "lock";
const IDENTITY: &str = "instance";
const CLUSTER: &str = "cluster";
const FORMAT: &str = "1";
/// How many instances can find a directory of their own in one working directory.
const INSTANCES_MAX: usize = 64;
/// How long the file of a task that has moved away is kept, in case it comes back.
const UNUSED_FOR: Duration = Duration::from_secs(600);

pub(super) struct Directory<E: Env> {
    disk: E::Disk,
    path: String,
    /// Since when each file has had no task.
    unused: BTreeMap<String, Mono>,
}

fn file_of(task: TaskId) -> String {
    format!("{task}.redb")
}

fn is_of_task(name: &str) -> bool {
    name.strip_suffix(".redb")
        .and_then(|id| id.split_once('_'))
        .is_some_and(|(a, b)| a.parse::<u32>().and(b.parse::<u32>()).is_ok())
}

impl<E: Env> Directory<E> {
    /// Locks the directory that the configuration asks for, if any.
    pub(super) fn lock(env: &E, config: &Config) -> Result<Option<Directory<E>>> {
        let base = format!("{}.state", config.application_id);
        let paths: Vec<String> = match &config.storage {
            Storage::Memory => return Ok(None),
            Storage::Directory(path) => vec![path.clone()],
            Storage::WorkingDirectory => {
                [base.clone()].into_iter().chain((2..=INSTANCES_MAX).map(|n| format!("{base}.{n}"))).collect()
            }
        };
        for path in &paths {
            match env.open_disk(path).and_then(|disk| disk.lock(LOCK).map(|()| disk)) {
                Ok(disk) => return Ok(Some(Directory { disk, path: path.clone(), unused: BTreeMap::new() })),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(failure(path, error)),
            }
        }
        Err(Error::new(
            ErrorKind::Storage,
            format!(
                "another instance uses the state directory {}: give each its own with Config::storage",
                paths[0]
            ),
        ))
    }

    /// Returns the instance's id. It survives a restart, so that the group returns the tasks at once, and the last transaction is
    /// aborted without waiting for its timeout. The lock proves that the process that had it has ended.
    pub(super) async fn identity(&self, application: &str, fresh: Uuid) -> Result<String> {
        let failed = |error| failure(&self.path, error);
        // A copy of the directory must not have the same id. No copy of a file has the same creation time.
        let origin =
            self.disk.open(LOCK, OpenMode::Existing).map_err(failed)?.made_at().unwrap_or(0).to_string();
        let stored = read_file(&self.disk, IDENTITY)
            .map_err(failed)?
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        let refused = |why: String| {
            Err(Error::new(
                ErrorKind::Storage,
                format!(
                    "the state directory {} {why}: delete it, or choose another with Config::storage",
                    self.path
                ),
            ))
        };
        match stored.as_ref().map(|text| text.split_whitespace().collect::<Vec<_>>()).as_deref() {
            Some([FORMAT, owner, ..]) if *owner != application => {
                return refused(format!("belongs to the application {owner}, not to {application}"));
            }
            Some([FORMAT, _, id, made]) if *made == origin => return Ok((*id).to_owned()),
            Some([FORMAT, ..]) | None => {}
            Some(_) => return refused(format!("has a file named {IDENTITY} that this release cannot read")),
        }
        replace_file(&self.disk, IDENTITY, format!("{FORMAT} {application} {fresh} {origin}\n").into())
            .await
            .map_err(failed)?;
        Ok(fresh.to_string())
    }

    /// Deletes the state that belongs to another cluster. A restored cluster has the original's topic ids, but not its last records.
    pub(super) async fn bind(&self, cluster: &str) -> Result<()> {
        let bound = async {
            match read_file(&self.disk, CLUSTER)? {
                Some(stored) if stored == cluster.as_bytes() => return Ok(()),
                Some(_) => {
                    tracing::warn!(
                        "{} has the state of another cluster, so the stores are restored from the changelogs",
                        self.path
                    );
                    for name in self
                        .disk
                        .list("")?
                        .iter()
                        .filter(|name| is_of_task(name) || **name == file_of(TaskId::Global))
                    {
                        self.disk.remove(name)?;
                    }
                    // Writing it empty first makes the deletions durable before the new id is.
                    replace_file(&self.disk, CLUSTER, Vec::new().into()).await?;
                }
                None => {}
            }
            replace_file(&self.disk, CLUSTER, cluster.to_owned().into()).await
        };
        bound.await.map_err(|error: io::Error| failure(&self.path, error))
    }

    pub(super) fn open(&self, task: TaskId) -> Result<Database> {
        Database::open(&self.disk, &self.path, &file_of(task))
    }

    /// Deletes the files of tasks that have been elsewhere for a while.
    pub(super) fn tidy(&mut self, tasks: impl Iterator<Item = TaskId>, now: Mono) {
        let (used, before): (Vec<String>, _) =
            (tasks.map(file_of).collect(), std::mem::take(&mut self.unused));
        for name in self
            .disk
            .list("")
            .unwrap_or_default()
            .into_iter()
            .filter(|name| is_of_task(name) && !used.contains(name))
        {
            let since = before.get(&name).copied().unwrap_or(now);
            if now.since(since) < UNUSED_FOR || self.disk.remove(&name).is_err() {
                self.unused.insert(name, since);
            }
        }
    }
}
