//! The directory that a disk lies in: it is made, locked, and must stay where its path leads.

use crate::platform;
use std::{
    fs, io,
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::Path,
    sync::{Arc, Mutex, OnceLock},
    thread,
    time::Duration,
};

use rustix::{
    fs::{AtFlags, FlockOperation},
    io::Errno,
};

/// How often a directory's lock is tried while another has it, and the pause between.
const LOCK_TRIES: u32 = 20;
const LOCK_PAUSE: Duration = Duration::from_millis(100);

/// The directory of one disk. Copies share it.
#[derive(Clone, Debug)]
pub(super) struct Home {
    root: Arc<Path>,
    opened: Arc<OnceLock<Opened>>,
    /// Files whose lock ends with the process.
    locks: Arc<Mutex<Vec<fs::File>>>,
}

/// The directory as it was when it was locked.
#[derive(Debug)]
struct Opened {
    /// While the directory is open, no other one gets its inode.
    dir: fs::File,
    device: u64,
    inode: u64,
    mount: u64,
}

/// Takes the access of other accounts away from a directory that an operator or an earlier release has created. If it belongs to
/// another account or is shared like `/tmp`, its entries are closed instead.
pub fn close_to_others(dir: &Path) {
    let close = |path: &Path, found: &fs::Metadata| {
        let mode = found.mode() & 0o7777;
        mode & 0o007 == 0 || fs::set_permissions(path, fs::Permissions::from_mode(mode & !0o007)).is_ok()
    };
    let Some(root) = fs::metadata(dir).ok().filter(|root| root.mode() & 0o007 != 0) else { return };
    let is_closed = root.mode() & 0o1000 == 0 && close(dir, &root);
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        // A link leads to a partition's directory elsewhere, which the root does not protect.
        let is_link = entry.file_type().is_ok_and(|kind| kind.is_symlink());
        if let Ok(found) = fs::metadata(entry.path())
            && if is_link { is_closed && found.is_dir() } else { !is_closed }
        {
            close(&entry.path(), &found);
        }
    }
}

impl Home {
    pub(super) fn new(root: Arc<Path>) -> Home {
        Home { root, opened: Arc::default(), locks: Arc::default() }
    }

    /// Makes the directory if there is none, and locks a file in it.
    pub(super) fn lock(&self, name: &str) -> io::Result<()> {
        make_durable(&self.root)?;
        let opened = fs::File::open(&self.root)?;
        let (device, inode) = opened.metadata().map(|found| (found.dev(), found.ino()))?;
        let path = self.root.join(name);
        let lock = |file: &fs::File| rustix::fs::flock(file, FlockOperation::NonBlockingLockExclusive);
        let found = fs::OpenOptions::new().write(true).open(&path).ok();
        found.as_ref().map_or(Ok(()), lock)?;
        if self.opened.get().is_none() {
            lock_directory(&opened)?;
        }
        let file = match found {
            Some(file) => file,
            None => {
                let made = fs::OpenOptions::new().write(true).create(true).truncate(false).open(&path)?;
                lock(&made)?;
                made
            }
        };
        self.locks.lock().expect("no thread panics with the lock").push(file);
        close_to_others(&self.root);
        // A disk that is locked twice stays in the directory that it was locked in first.
        let _ = self.opened.set(Opened {
            dir: opened,
            device,
            inode,
            mount: platform::mount_id(device).unwrap_or(0),
        });
        Ok(())
    }

    /// Syncs the whole file system: that takes no further descriptor.
    pub(super) fn sync_file_system(&self) -> Option<io::Result<()>> {
        self.opened.get().map(|opened| platform::sync_file_system(&opened.dir))
    }

    /// The mount that the directory was locked in, or 0.
    pub(super) fn mount_id(&self) -> u64 {
        self.opened.get().map_or(0, |opened| opened.mount)
    }

    /// Whether a path in the directory leads to an open file of at least `bytes`. Allocates nothing.
    pub(super) fn holds(&self, path: &str, file: &fs::File, bytes: u64) -> bool {
        let Some(opened) = self.opened.get() else { return true };
        match (rustix::fs::statat(&opened.dir, path, AtFlags::SYMLINK_NOFOLLOW), rustix::fs::fstat(file)) {
            (Ok(named), Ok(open)) => {
                (named.st_dev, named.st_ino) == (open.st_dev, open.st_ino) && bytes <= open.st_size as u64
            }
            (Err(Errno::NOENT | Errno::NOTDIR), _) | (_, Err(Errno::STALE)) => false,
            // A disk behind a network fails for a moment, which says nothing about the file.
            _ => true,
        }
    }

    /// Opens a file in the directory for reading, if the kernel has cached its name (Linux 5.12). Allocates nothing.
    pub(super) fn open_cached(&self, path: &str) -> io::Result<fs::File> {
        let opened = self.opened.get().ok_or(io::ErrorKind::Unsupported)?;
        platform::open_cached(&opened.dir, path)
    }

    /// Checks that the path still leads to the directory that was locked.
    #[inline]
    pub(super) fn check(&self) -> io::Result<()> {
        let Some(opened) = self.opened.get() else { return Ok(()) };
        match fs::metadata(&self.root) {
            Ok(found) if (found.dev(), found.ino()) == (opened.device, opened.inode) => Ok(()),
            Err(e) if !matches!(e.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
                // Out of memory, or a directory above that may not be entered: that says nothing of this one.
                Ok(())
            }
            _ => Err(io::Error::new(
                io::ErrorKind::NotFound,
                format!(
                    "{} is no longer the directory that was opened: it was deleted, replaced or unmounted",
                    self.root.display()
                ),
            )),
        }
    }
}

/// Locks a directory itself: somebody may have removed the file that another process has locked in it. Programs that clean
/// up by age leave such a directory alone, and lock it for a moment while they look (tmpfiles.d(5)).
fn lock_directory(dir: &fs::File) -> io::Result<()> {
    for _ in 0..LOCK_TRIES {
        match rustix::fs::flock(dir, FlockOperation::NonBlockingLockExclusive) {
            Err(Errno::WOULDBLOCK) => thread::sleep(LOCK_PAUSE),
            // Some file systems lock files alone (NFS).
            _ => return Ok(()),
        }
    }
    Err(io::ErrorKind::WouldBlock.into())
}

/// Makes a directory and those above it that are missing; the name of each is durable (fsync(2)).
fn make_durable(dir: &Path) -> io::Result<()> {
    if dir.is_dir() {
        return Ok(());
    }
    let Some(above) = dir.parent() else { return Err(io::ErrorKind::NotFound.into()) };
    make_durable(above)?;
    match fs::create_dir(dir) {
        // Another process was faster.
        Err(e) if e.kind() == io::ErrorKind::AlreadyExists && dir.is_dir() => Ok(()),
        Err(e) => Err(e),
        Ok(()) => fs::File::open(above)?.sync_all(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_stays_locked_without_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let homes = [Home::new(dir.path().into()), Home::new(dir.path().into())];
        homes[0].lock(".lock").unwrap();
        fs::remove_file(dir.path().join(".lock")).unwrap();
        assert_eq!(homes[1].lock(".lock").unwrap_err().kind(), io::ErrorKind::WouldBlock);
        assert!(!dir.path().join(".lock").exists(), "who is refused leaves nothing");
        drop(homes);
        Home::new(dir.path().into()).lock(".lock").unwrap();
    }

    #[test]
    fn a_directory_that_is_replaced_is_noticed() {
        let parent = tempfile::tempdir().unwrap();
        let (dir, aside) = (parent.path().join("a/b"), parent.path().join("aside"));
        let home = Home::new(dir.clone().into());
        home.check().unwrap();
        assert!(!parent.path().join("a").exists(), "looking makes nothing");
        home.lock(".lock").unwrap();
        home.check().unwrap();
        fs::rename(&dir, &aside).unwrap();
        assert_eq!(home.check().unwrap_err().kind(), io::ErrorKind::NotFound);
        fs::create_dir(&dir).unwrap();
        assert_eq!(home.check().unwrap_err().kind(), io::ErrorKind::NotFound);
        fs::remove_dir(&dir).unwrap();
        fs::rename(&aside, &dir).unwrap();
        home.check().unwrap();
    }
}
