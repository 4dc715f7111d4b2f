//! An object store, such as S3: keys that are written once, read by range, listed and deleted.
//!
//! Each call makes one attempt and has no short time limit of its own, so retries and time-outs belong to the caller.
//! A write that failed with [`StoreErrorKind::Unavailable`], or whose future was dropped, may have taken effect, or may
//! take effect later.

mod config;
pub mod contract;
mod error;
pub mod mem;

use std::{future::Future, ops::Range, pin::Pin};

use bytes::Bytes;
pub use config::{StaticKeys, StoreConfig, StoreLocation};
pub use error::{StoreError, StoreErrorKind};

/// The longest key that S3 takes, in bytes.
const MAX_KEY_BYTES: usize = 1024;

/// A request in progress.
pub type Pending<'a, T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send + 'a>>;

/// The objects below one URL. Keys are relative to that URL and obey [`check_key`].
pub trait ObjectStore: Send + Sync + 'static {
    /// Writes the concatenation of `body` durably, unless the key exists ([`StoreErrorKind::AlreadyExists`]).
    fn create<'a>(&'a self, key: &'a str, body: Vec<Bytes>) -> Pending<'a, ()>;

    /// Starts to write a large object in parts. Its completion replaces an existing object, so the key must be one that
    /// nobody else uses.
    fn begin_upload<'a>(&'a self, key: &'a str) -> Pending<'a, Box<dyn Upload>>;

    /// Reads an object or a range of it. A range that passes the object's end is shortened. One that is empty or starts
    /// at or after the end is [`StoreErrorKind::Invalid`].
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> Pending<'a, Bytes>;

    /// Lists the objects at any depth below the folder `prefix`, whose final slash is optional. `token` is the previous
    /// page's [`Page::next`]. Objects of one folder come in ascending order; the order of folders depends on the store.
    fn list<'a>(&'a self, prefix: &'a str, token: Option<&'a str>) -> Pending<'a, Page>;

    /// Returns the sorted names, without slashes, of the folders directly below the folder `prefix`. Some stores still
    /// show a folder whose objects have all been deleted.
    fn list_folders<'a>(&'a self, prefix: &'a str) -> Pending<'a, Vec<String>>;

    /// Deletes an object. A missing key is not an error.
    fn delete<'a>(&'a self, key: &'a str) -> Pending<'a, ()>;

    /// The minimum size of every part of an [`Upload`] except the last.
    fn part_bytes(&self) -> usize;
}

/// An object that is being written in parts. It is invisible until completed. If it is dropped instead of completed or
/// aborted, its parts may stay in the store and cost money.
pub trait Upload: Send {
    /// Appends a part. If the call fails or is dropped, the next call takes the place of this part.
    fn put_part(&mut self, part: Bytes) -> Pending<'_, ()>;

    /// Appends the concatenation of `pieces` as one part. A store that can send them as they are saves a copy.
    fn put_pieces(&mut self, pieces: Vec<Bytes>) -> Pending<'_, ()> {
        self.put_part(pieces.concat().into())
    }

    /// Makes the object visible and durable. It needs at least one part.
    fn complete(self: Box<Self>) -> Pending<'static, ()>;

    /// Discards the parts.
    fn abort(self: Box<Self>) -> Pending<'static, ()>;
}

/// One object of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectInfo {
    /// The whole key, relative to the store's URL.
    pub key: String,
    /// The size in bytes.
    pub size: u64,
    /// When it was written by the store's clock, in milliseconds since 1970. S3 rounds this to seconds, and gives the
    /// time at which an upload in parts began.
    pub modified_ms: i64,
}

/// A part of a listing. The pages do not form a snapshot, and a page before the last may be short or empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// The objects.
    pub objects: Vec<ObjectInfo>,
    /// The token for the next page; `None` on the last.
    pub next: Option<String>,
}

/// Checks that every store can hold `key`.
///
/// # Errors
/// The key is too long, has a control character, or has a part between slashes that is empty, `.` or `..`.
pub fn check_key(key: &str) -> Result<(), StoreError> {
    let problem = if key.len() > MAX_KEY_BYTES {
        "is longer than 1024 bytes"
    } else if key.chars().any(|c| c.is_ascii_control()) {
        "has a control character"
    } else if key.split('/').any(|part| matches!(part, "" | "." | "..")) {
        "has a part between slashes that is empty, '.' or '..'"
    } else {
        return Ok(());
    };
    Err(StoreError::new(StoreErrorKind::Invalid, format!("the object key {key:?} {problem}")))
}

/// Returns what the keys below the folder `prefix` start with: nothing, or the folder and a slash.
///
/// # Errors
/// The folder does not obey [`check_key`].
pub fn folder_prefix(prefix: &str) -> Result<String, StoreError> {
    if prefix.is_empty() {
        return Ok(String::new());
    }
    let folder = prefix.strip_suffix('/').unwrap_or(prefix);
    check_key(folder).map(|()| format!("{folder}/"))
}

/// Returns the bytes that [`ObjectStore::get`] reads of an object of `size` bytes.
///
/// # Errors
/// The range is empty, or starts at or after the object's end.
pub fn clip_range(key: &str, range: Option<Range<u64>>, size: u64) -> Result<Range<u64>, StoreError> {
    match range {
        None => Ok(0..size),
        Some(range) if range.start < range.end.min(size) => Ok(range.start..range.end.min(size)),
        Some(range) => Err(StoreError::new(
            StoreErrorKind::Invalid,
            format!("the object {key} has {size} bytes, so the range {range:?} holds none of them"),
        )),
    }
}
