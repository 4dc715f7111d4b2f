//! Whether a log directory is the one that was written, or a copy of it, such as a backup that was restored.
//!
//! A copy of a running broker's directory is of no single moment: its checkpoints may be newer than the logs that they
//! speak of, and its metadata older than both. The directory's note has the time at which the note's own file was made,
//! which no copy takes along. The note is made again while the logs grow, so that a backup differs from its original even
//! where it is copied over it.
//!
//! The note counts in nanoseconds since 1970. Two kinds of copies pass for the original:
//!
//! - A backup that is copied over its original, if the broker crashed within seconds of the backup's end.
//! - An image of a machine or volume. Another controller can expose it only if it was made after a clean stop.

use ottla_core::{
    env::{
        Disk, File, OpenMode,
        disk::{begin_write, read_file},
    },
    log::{checkpoint::RECOVERY_POINT_FILE, journal},
};

use crate::common::{StartError, files::META_FILE};

const FILE: &str = ".ottla-original";
/// The note that is about to take its place.
const NEXT_FILE: &str = ".ottla-original.tmp";

/// Returns the time in the note, and the time at which its file was made: both are equal in an original.
fn read<D: Disk>(disk: &D) -> std::io::Result<(Option<u64>, Option<u64>)> {
    let Some(bytes) = read_file(disk, FILE)? else { return Ok((None, None)) };
    // A note that a loss of power has damaged counts as none.
    let noted = String::from_utf8(bytes).ok().and_then(|text| text.trim().parse().ok());
    Ok((noted, disk.open(FILE, OpenMode::Existing)?.made_at()))
}

/// Whether the directory is a copy that [`mark`] was not called in yet. Each one that was used has a lock file: where that and
/// the note are both missing, hidden files were left out of a copy. Without a time of files there are no notes, and a lock that
/// somebody has removed says nothing.
///
/// # Errors
/// The disk cannot read.
pub(crate) fn is_copy<D: Disk>(disk: &D, had_lock: bool) -> Result<bool, StartError> {
    let reading = |e| StartError::disk(&format!("reading {FILE}"), e);
    Ok(match read(disk).map_err(reading)? {
        // After a power loss btrfs has no such time for a young file (before Linux commit 1ef94169db09).
        (Some(noted), Some(made_at)) => made_at != 0 && noted != made_at,
        (None, None) if !had_lock => {
            // A directory can have acknowledged records before its first checkpoint.
            let is_used = journal::FILES
                .into_iter()
                .chain([RECOVERY_POINT_FILE])
                .any(|name| disk.open(name, OpenMode::Existing).is_ok());
            is_used && disk.open(META_FILE, OpenMode::Existing).is_ok_and(|file| file.made_at().is_some())
        }
        _ => false,
    })
}

/// Gives a copy a note that matches no file. This start has created the lock file, so after a refusal nothing else would show the
/// next one that the hidden files were left out.
///
/// # Errors
/// The disk refuses.
pub(crate) fn mark_as_copy<D: Disk>(disk: &D) -> Result<(), StartError> {
    let written = disk
        .open(FILE, OpenMode::Create)
        .and_then(|file| if file.is_empty()? { begin_write(disk, &file, 0, "0\n".into()) } else { Ok(()) });
    written.map_err(|e| StartError::disk(&format!("writing {FILE}"), e))
}

/// Notes that from now on this directory is an original.
///
/// # Errors
/// The disk refuses.
pub(crate) async fn mark<D: Disk>(disk: &D) -> Result<(), StartError> {
    let written = async {
        // Not every file system keeps the time.
        if disk.open(META_FILE, OpenMode::Existing)?.made_at().is_none() {
            return Ok(());
        }
        let file = disk.open(FILE, OpenMode::Create)?;
        match file.made_at() {
            Some(made_at) if read(disk)?.0 != Some(made_at) => {
                file.set_len(0)?;
                disk.submit(&file, 0, &mut vec![format!("{made_at}\n").into()]).await
            }
            _ => Ok(()),
        }
    };
    written.await.map_err(|e| StartError::disk(&format!("writing {FILE}"), e))
}

/// Notes the same, and syncs it: a loss of power must not bring back the note of the directory that this one was copied from.
///
/// # Errors
/// The disk refuses.
pub(crate) async fn mark_durably<D: Disk>(disk: &D) -> Result<(), StartError> {
    mark(disk).await?;
    let Ok(file) = disk.open(FILE, OpenMode::Existing) else { return Ok(()) };
    disk.sync(&[file], &[]).await.map_err(|e| StartError::disk(&format!("syncing {FILE}"), e))
}

/// Gives an original another note than all its backups have. A copy stays a copy.
///
/// # Errors
/// The disk refuses: the note of before stays.
pub(crate) async fn renew<D: Disk>(disk: &D) -> std::io::Result<()> {
    let (noted, made_at) = read(disk)?;
    if noted.is_none() || noted != made_at {
        return Ok(());
    }
    let next = disk.open(NEXT_FILE, OpenMode::Truncate)?;
    let Some(made_at) = next.made_at() else { return Ok(()) };
    disk.submit(&next, 0, &mut vec![format!("{made_at}\n").into()]).await?;
    disk.sync(&[next], &[]).await?;
    disk.rename(NEXT_FILE, FILE)
}
