//! Tries each log directory on a thread of its own before the start uses it, because a disk that hangs would block the start.

use std::{io, time::Duration};

use bytes::Bytes;
use futures_util::future::join_all;
use ottla_core::env::{Disk, Env, OpenMode, disk::read_file, until};
use tokio::sync::oneshot;

use crate::{
    common::files::META_FILE,
    storage::{flusher::PROBE_FILE, sync_state},
};

const WARN_AFTER: Duration = Duration::from_secs(3);

/// This leaves a disk the time to spin up.
pub(super) const GIVE_UP_AFTER: Duration = Duration::from_secs(30);

/// Returns the directories that do not respond. A node with only one has no choice but to wait for it.
pub(super) async fn find_hung<E: Env>(env: &E, names: Vec<String>) -> Vec<String> {
    if names.len() == 1 {
        return Vec::new();
    }
    let responses = join_all(names.iter().map(|name| responds(env, name))).await;
    names.into_iter().zip(responses).filter_map(|(name, responds)| (!responds).then_some(name)).collect()
}

/// Whether a directory responds in time, be it with an error.
async fn responds<E: Env>(env: &E, name: &str) -> bool {
    let (sender, mut done) = oneshot::channel();
    let probe = probe(env.clone(), name.to_owned());
    env.spawn_apart("probe", async move { drop(sender.send(probe.await)) });
    if until(env.sleep(WARN_AFTER), &mut done).await.is_some() {
        return true;
    }
    tracing::warn!("log.dirs: waiting for the disk of {name}, which does not respond");
    until(env.sleep(GIVE_UP_AFTER - WARN_AFTER), done).await.is_some()
}

async fn probe<E: Env>(env: E, name: String) -> io::Result<()> {
    let disk = env.open_disk(&name)?;
    read_file(&disk, META_FILE)?;
    // Reads may come from the page cache. Only a directory that Ottla has used is written to.
    if disk.list("")?.iter().any(|file| file == sync_state::FILE) {
        let file = disk.open(PROBE_FILE, OpenMode::Create)?;
        disk.submit(&file, 0, &mut vec![Bytes::from_static(b"\n")]).await?;
        disk.sync(&[file], &[]).await?;
    }
    Ok(())
}
