//! The blocking file operations of a directory store.
//!
//! An object is written and synced under a temporary name, and then renamed, so it is never seen in part. Its directories
//! are synced before the write is reported.

use std::{
    fs::{self, File, Metadata},
    io::{self, ErrorKind, Read, Seek, SeekFrom},
    ops::Range,
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
    sync::Once,
    time::Duration,
};

use bytes::Bytes;
use ottla_base::env::objects::{
    ObjectInfo, Page, StoreError, StoreErrorKind, check_key, clip_range, folder_prefix,
};
use rustix::{
    fs::{CWD, RenameFlags},
    io::Errno,
};

use crate::buffers::Buffers;

/// The directory of unfinished objects. Listings leave it out.
const STAGING: &str = ".ottla-uploads";
/// An unfinished object that nobody has written for this long was left by a crash.
const ABANDONED_AFTER: Duration = Duration::from_secs(86_400);
/// Large, because each page reads its directories again.
const PAGE_OBJECTS: usize = 10_000;
/// A deletion removes empty directories, so a write may have to make its directory several times.
const PUBLISH_ATTEMPTS: usize = 20;

/// The store's directory. It is never created, because its absence may mean that a file system is not mounted.
pub(super) struct Root {
    path: PathBuf,
    sweep: Once,
    buffers: Buffers,
}

/// An unfinished object. Dropping it removes its temporary name.
pub(super) struct Staged {
    file: File,
    path: PathBuf,
}

impl Drop for Staged {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

impl Root {
    pub(super) fn new(path: &str) -> Root {
        Root { path: path.into(), sweep: Once::new(), buffers: Buffers::default() }
    }

    /// Makes the temporary file for an object.
    pub(super) fn stage(&self, key: &str) -> Result<Staged, StoreError> {
        self.path_of(key)?;
        let staging = self.path.join(STAGING);
        self.sweep.call_once(|| remove_abandoned(&staging));
        let create = || -> io::Result<Staged> {
            make_dir(&staging)?;
            let mut random = [0; 16];
            getrandom::fill(&mut random)?;
            let path = staging.join(format!("{:032x}", u128::from_be_bytes(random)));
            Ok(Staged { file: File::create_new(&path)?, path })
        };
        create().map_err(|e| self.explain("write", key, &e))
    }

    pub(super) fn write_at(
        &self,
        key: &str,
        staged: &Staged,
        bytes: &[u8],
        at: u64,
    ) -> Result<(), StoreError> {
        staged.file.write_all_at(bytes, at).map_err(|e| self.explain("write", key, &e))
    }

    /// Makes the first `size` bytes of a temporary file the durable object `key`.
    pub(super) fn publish(
        &self,
        key: &str,
        staged: &Staged,
        size: u64,
        replaces: bool,
    ) -> Result<(), StoreError> {
        let path = self.path_of(key)?;
        let publish = || -> io::Result<bool> {
            staged.file.set_len(size)?;
            staged.file.sync_all()?;
            let mut attempts = 1;
            loop {
                match self.move_into_place(key, &staged.path, &path, replaces) {
                    Err(e) if e.kind() == ErrorKind::NotFound && attempts < PUBLISH_ATTEMPTS => attempts += 1,
                    result => return result,
                }
            }
        };
        match publish() {
            Ok(true) => Ok(()),
            Ok(false) if path.is_dir() => {
                Err(StoreError::new(StoreErrorKind::Invalid, format!("the key {key} is taken by a folder")))
            }
            Ok(false) => Err(StoreError::already_exists(key)),
            Err(e) => Err(self.explain("write", key, &e)),
        }
    }

    /// Returns false if the name is taken. The name is durable either way.
    fn move_into_place(&self, key: &str, from: &Path, to: &Path, replaces: bool) -> io::Result<bool> {
        let mut path = self.path.clone();
        for folder in Path::new(key).parent().into_iter().flatten() {
            path.push(folder);
            make_dir(&path)?;
        }
        let moved = if replaces { fs::rename(from, to) } else { rename_if_free(from, to) };
        let is_moved = match moved {
            Err(e) if e.kind() == ErrorKind::AlreadyExists => false,
            moved => moved.map(|()| true)?,
        };
        // Also those that existed: whoever made them may not have synced yet.
        for dir in path.ancestors().take_while(|dir| dir.starts_with(&self.path)) {
            match File::open(dir) {
                // The object has been deleted already.
                Err(e) if e.kind() == ErrorKind::NotFound => {}
                dir => dir?.sync_all()?,
            }
        }
        Ok(is_moved)
    }

    pub(super) fn read(&self, key: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        let path = self.path_of(key)?;
        let failed = |e: io::Error| self.explain("read", key, &e);
        let mut file = match File::open(&path) {
            Err(e) if is_missing(&e) => return self.check_exists().and(Err(StoreError::not_found(key))),
            file => file.map_err(failed)?,
        };
        let metadata = file.metadata().map_err(failed)?;
        if !metadata.is_file() {
            return Err(StoreError::not_found(key));
        }
        if range.is_none() {
            // A reader may act on a whole object, whose writer may not have synced its name yet. A read-only medium refuses.
            let _ = sync_parent(&path);
        }
        let range = clip_range(key, range, metadata.len())?;
        let len = range.end - range.start;
        let mut bytes = self.buffers.take(len as usize).map_err(|_| failed(ErrorKind::OutOfMemory.into()))?;
        file.seek(SeekFrom::Start(range.start)).map_err(failed)?;
        if (file.take(len).read_to_end(&mut bytes).map_err(failed)? as u64) < len {
            return Err(failed(ErrorKind::UnexpectedEof.into()));
        }
        Ok(self.buffers.share(bytes))
    }

    /// Returns the page after the key `after`, which is empty for the first page.
    pub(super) fn list(&self, prefix: &str, after: &str) -> Result<Page, StoreError> {
        let mut objects = Vec::new();
        self.walk(&folder_prefix(prefix)?, after, &mut objects)?;
        let next = objects.last().filter(|_| objects.len() == PAGE_OBJECTS).map(|last| last.key.clone());
        Ok(Page { objects, next })
    }

    fn walk(&self, folder: &str, after: &str, objects: &mut Vec<ObjectInfo>) -> Result<(), StoreError> {
        // A writer may add a higher name and delete a lower one. A listing must not miss both, so the directory is read again
        // when a name has vanished.
        let (mut last_name, mut has_changed) = (String::new(), true);
        while std::mem::take(&mut has_changed) {
            let mut names = self.names(folder)?;
            names.retain(|name| last_name < *name);
            for name in names {
                if objects.len() == PAGE_OBJECTS {
                    return Ok(());
                }
                let key = format!("{folder}{name}");
                last_name = name;
                let holds_after = after.strip_prefix(&key).is_some_and(|rest| rest.starts_with('/'));
                if key.split('/').le(after.split('/')) && !holds_after {
                    continue;
                }
                match self.metadata(&key)? {
                    Some(entry) if entry.is_dir() => self.walk(&format!("{key}/"), after, objects)?,
                    Some(entry) if entry.is_file() && !holds_after => {
                        let modified_ms = entry.mtime().saturating_mul(1000) + entry.mtime_nsec() / 1_000_000;
                        objects.push(ObjectInfo { key, size: entry.len(), modified_ms });
                    }
                    Some(_) => {}
                    None => has_changed = true,
                }
            }
        }
        Ok(())
    }

    pub(super) fn list_folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let (folder, mut folders) = (folder_prefix(prefix)?, Vec::new());
        for name in self.names(&folder)? {
            if self.metadata(&format!("{folder}{name}"))?.is_some_and(|entry| entry.is_dir()) {
                folders.push(name);
            }
        }
        Ok(folders)
    }

    /// Returns the sorted names in a folder, without those that no key can have.
    fn names(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let read = || -> io::Result<Vec<String>> {
            let mut names = Vec::new();
            for entry in fs::read_dir(self.path.join(folder))? {
                let name = entry?.file_name().into_string().ok();
                names.extend(name.filter(|name| name != STAGING && name != "lost+found"));
            }
            names.sort_unstable();
            Ok(names)
        };
        match read() {
            Err(e) if is_missing(&e) => self.check_exists().map(|()| Vec::new()),
            names => names.map_err(|e| self.explain("list", folder, &e)),
        }
    }

    fn metadata(&self, key: &str) -> Result<Option<Metadata>, StoreError> {
        match fs::metadata(self.path.join(key)) {
            Err(e) if is_missing(&e) => Ok(None),
            metadata => metadata.map(Some).map_err(|e| self.explain("list", key, &e)),
        }
    }

    pub(super) fn delete(&self, key: &str) -> Result<(), StoreError> {
        let path = self.path_of(key)?;
        match fs::remove_file(&path).and_then(|()| sync_parent(&path)) {
            Err(e) if is_missing(&e) || e.kind() == ErrorKind::IsADirectory => self.check_exists()?,
            result => result.map_err(|e| self.explain("delete", key, &e))?,
        }
        // This stops at the first directory that is not empty.
        let _ = path.ancestors().skip(1).take_while(|dir| *dir != self.path).try_for_each(fs::remove_dir);
        Ok(())
    }

    fn path_of(&self, key: &str) -> Result<PathBuf, StoreError> {
        check_key(key)?;
        match key.split('/').find(|part| [STAGING, "lost+found"].contains(part)) {
            Some(part) => {
                Err(StoreError::new(StoreErrorKind::Invalid, format!("the name {part} is reserved")))
            }
            None => Ok(self.path.join(key)),
        }
    }

    fn check_exists(&self) -> Result<(), StoreError> {
        if self.path.is_dir() {
            return Ok(());
        }
        let message = format!(
            "the directory {} does not exist: create it, mount its file system, or correct the URL",
            self.path.display()
        );
        Err(StoreError::new(StoreErrorKind::NoBucket, message))
    }

    fn explain(&self, verb: &str, key: &str, error: &io::Error) -> StoreError {
        if is_missing(error)
            && let Err(no_root) = self.check_exists()
        {
            return no_root;
        }
        let (kind, fix) = match error.kind() {
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => {
                (StoreErrorKind::Denied, "; let this process read and write the directory")
            }
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
                (StoreErrorKind::Unavailable, "; free space on its file system")
            }
            ErrorKind::InvalidFilename | ErrorKind::NotADirectory | ErrorKind::IsADirectory => {
                (StoreErrorKind::Invalid, "")
            }
            _ => (StoreErrorKind::Unavailable, ""),
        };
        StoreError::new(kind, format!("cannot {verb} {}/{key}: {error}{fix}", self.path.display()))
    }
}

fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

fn make_dir(path: &Path) -> io::Result<()> {
    match fs::create_dir(path) {
        Err(e) if e.kind() == ErrorKind::AlreadyExists => Ok(()),
        result => result,
    }
}

fn sync_parent(path: &Path) -> io::Result<()> {
    File::open(path.parent().unwrap_or(path))?.sync_all()
}

fn rename_if_free(from: &Path, to: &Path) -> io::Result<()> {
    match rustix::fs::renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE) {
        // NFS has no such rename, but its links are atomic.
        Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP) => fs::hard_link(from, to),
        result => Ok(result?),
    }
}

fn remove_abandoned(staging: &Path) {
    for entry in fs::read_dir(staging).into_iter().flatten().flatten() {
        let modified = entry.metadata().and_then(|metadata| metadata.modified());
        if modified.is_ok_and(|at| at.elapsed().is_ok_and(|age| ABANDONED_AFTER < age)) {
            let _ = fs::remove_file(entry.path());
        }
    }
}
