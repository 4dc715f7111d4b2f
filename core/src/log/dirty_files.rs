//! What a log's next sync must cover besides its segments: auxiliary files and directory entries.

use std::io;

use super::segment;
use crate::env::{Disk, OpenMode};

/// The maximum number of auxiliary files that one sync opens, since each uses a file descriptor.
const AUX_FILES_MAX: usize = 16;

pub(super) struct DirtyFiles<D: Disk> {
    /// Open files, such as snapshots.
    files: Vec<D::File>,
    /// Files that are held by path, so that an idle partition uses no file descriptor.
    paths: Vec<String>,
    /// The log's directory has entries that have not been synced.
    has_new_entries: bool,
    /// No sync of this process has covered the name of the log's own directory yet.
    is_name_dirty: bool,
}

impl<D: Disk> DirtyFiles<D> {
    pub(super) fn new() -> DirtyFiles<D> {
        DirtyFiles { files: Vec::new(), paths: Vec::new(), has_new_entries: true, is_name_dirty: true }
    }

    /// Adds a file that may be new, together with its directory entry.
    pub(super) fn add_path(&mut self, path: String) {
        self.paths.push(path);
        self.has_new_entries = true;
    }

    /// Does the same for an open file.
    pub(super) fn add_file(&mut self, file: D::File) {
        self.files.push(file);
        self.has_new_entries = true;
    }

    /// Adds a file that is renamed after the sync, so that its present name need not be durable.
    pub(super) fn add_temporary(&mut self, file: D::File) {
        self.files.push(file);
    }

    pub(super) fn mark_entries(&mut self) {
        self.has_new_entries = true;
    }

    pub(super) fn has_new_entries(&self) -> bool {
        self.has_new_entries
    }

    /// Whether one sync can open `count` more files.
    pub(super) fn can_add_paths(&self, count: usize) -> bool {
        self.paths.len() + count <= AUX_FILES_MAX
    }

    /// After a clean shutdown, only the files that recovery has created need their entries synced.
    pub(super) fn recovered(&mut self, was_clean: bool) {
        self.has_new_entries = !was_clean || !self.files.is_empty();
    }

    /// Records that the entries which recovery has found were durable.
    pub(super) fn found_durable(&mut self) {
        self.has_new_entries &= !(self.paths.is_empty() && self.files.is_empty());
    }

    /// Moves the files for one sync to `files`, and returns the directories to sync. After an error, nothing
    /// is lost.
    pub(super) fn take(&mut self, disk: &D, dir: &str, files: &mut Vec<D::File>) -> io::Result<Vec<String>> {
        let count = self.paths.len().min(AUX_FILES_MAX);
        for path in &self.paths[..count] {
            match disk.open(path, OpenMode::Existing) {
                // Retention or truncation has since removed the segment.
                Err(e) if e.kind() == io::ErrorKind::NotFound && is_of_segment(path) => {}
                file => files.push(file?),
            }
        }
        self.paths.drain(..count);
        files.append(&mut self.files);
        let mut dirs = Vec::new();
        if std::mem::take(&mut self.has_new_entries) {
            dirs.push(dir.to_owned());
            dirs.extend(self.is_name_dirty.then(String::new));
        }
        Ok(dirs)
    }

    /// Records a successful sync of `dirs`. The empty path is the parent of the log's directory.
    pub(super) fn synced(&mut self, dirs: &[String]) {
        self.is_name_dirty &= !dirs.iter().any(String::is_empty);
    }

    pub(super) fn shrink_to_fit(&mut self) {
        self.paths.shrink_to_fit();
    }
}

/// Whether `path` names one of a segment's files.
fn is_of_segment(path: &str) -> bool {
    path.rsplit('/').next().is_some_and(|name| segment::parse_file_name(name).is_some())
}
