//! Why the bucket could not do something, and what an operator can do about it.

use std::{fmt, io, ops::Range};

use ottla_core::{
    env::objects::{StoreError, StoreErrorKind},
    remote::{BadBatch, Fence, Owner, envelope::Damage},
    types::Offset,
};

const RESTORE_THE_OBJECT: &str = "put the object back from the bucket's versions or from a copy; if there is none, give up \
                                  the records up to it with `ottla topic trim`";

/// What went wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BucketErrorKind {
    /// The store refuses the credentials or this request.
    Denied,
    /// The bucket does not exist.
    NoBucket,
    /// The store cannot be opened with these settings, or rejects a request as invalid.
    Invalid,
    /// The store does not respond, fails or throttles. A write may still take effect.
    Outage,
    /// The store ignores conditional writes.
    Unconditional,
    /// Another cluster owns the prefix, or has taken it over.
    OtherOwner,
    /// The store is not the one that the metadata names.
    OtherStore,
    /// A later leader has taken the partition's manifest over.
    Fenced,
    /// Another writer was first, or has committed since. What was written may be part of its version.
    Conflict,
    /// An object that should exist does not.
    Missing,
    /// An object is damaged, or of a later release.
    Damaged,
    /// The local log is corrupt, so it is not uploaded.
    CorruptLog,
}

/// A failure, with its cause and its fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BucketError {
    kind: BucketErrorKind,
    cause: String,
    fix: &'static str,
}

impl BucketError {
    pub(crate) fn kind(&self) -> BucketErrorKind {
        self.kind
    }

    /// Whether an object is missing or damaged, so that asking again will not help.
    pub(crate) fn is_loss(&self) -> bool {
        matches!(self.kind, BucketErrorKind::Missing | BucketErrorKind::Damaged)
    }

    /// Whether an object has other bytes than were written. One of a later release does not count.
    pub(crate) fn is_corruption(&self) -> bool {
        self.kind == BucketErrorKind::Damaged && self.fix == RESTORE_THE_OBJECT
    }

    pub(crate) fn other_store(url: &str, key: &str) -> BucketError {
        BucketError {
            kind: BucketErrorKind::OtherStore,
            cause: format!("{url} is not this cluster's store, or has lost objects: it lacks {key}"),
            fix: "give all brokers the same ottla.remote.storage.url, on a shared file system for file://, or put the objects \
                  back. To go on with this store as it is, run `ottla cluster adopt-store`",
        }
    }

    pub(crate) fn unbound(url: &str, why: &str) -> BucketError {
        BucketError {
            kind: BucketErrorKind::Outage,
            cause: format!("the id of {url} cannot be stored in the metadata: {why}"),
            fix: "check that the cluster has a controller",
        }
    }

    pub(crate) fn cause(&self) -> &str {
        &self.cause
    }

    pub(crate) fn fix(&self) -> &'static str {
        self.fix
    }

    pub(super) fn unopened(url: &str, error: &io::Error) -> BucketError {
        BucketError {
            kind: BucketErrorKind::Invalid,
            cause: format!("the store {url} cannot be opened: {error}"),
            fix: "correct its URL, endpoint, region or keys (ottla.remote.storage.*)",
        }
    }

    pub(super) fn of_request(url: &str, verb: &str, key: &str, error: &StoreError) -> BucketError {
        let (kind, cause, fix) = match error.kind() {
            StoreErrorKind::NotFound => return BucketError::missing(url, key),
            StoreErrorKind::AlreadyExists => return BucketError::conflict(url, key),
            StoreErrorKind::Denied => (
                BucketErrorKind::Denied,
                format!("the store denies access to {url}/{key} ({verb}): {error}"),
                "check the access key or other credentials (ottla.remote.storage.*), and that they may put, get, list and \
                 delete below this prefix and use the bucket's encryption key",
            ),
            StoreErrorKind::NoBucket => (
                BucketErrorKind::NoBucket,
                format!("the bucket of {url} does not exist: {error}"),
                "create it, or correct the URL, endpoint or region (ottla.remote.storage.*)",
            ),
            StoreErrorKind::Throttled => (
                BucketErrorKind::Outage,
                format!("the store throttles requests for {url}/{key} ({verb}): {error}"),
                "wait, or raise the store's request limits",
            ),
            StoreErrorKind::Unavailable => (
                BucketErrorKind::Outage,
                format!("the store is unavailable for {url}/{key} ({verb}): {error}"),
                "check that the store runs, and that this machine reaches its endpoint (ottla.remote.storage.endpoint)",
            ),
            _ => (
                BucketErrorKind::Invalid,
                format!("the store rejects a request for {url}/{key} ({verb}): {error}"),
                "check the URL, endpoint and region (ottla.remote.storage.*), and that the store supports S3's \
                 conditional writes",
            ),
        };
        BucketError { kind, cause, fix }
    }

    pub(crate) fn missing(url: &str, key: &str) -> BucketError {
        BucketError {
            kind: BucketErrorKind::Missing,
            cause: format!(
                "the object {url}/{key} is missing, perhaps through a lifecycle rule of the bucket"
            ),
            fix: RESTORE_THE_OBJECT,
        }
    }

    pub(super) fn missing_manifest(url: &str, folder: &str, local_start: Offset) -> BucketError {
        BucketError {
            kind: BucketErrorKind::Missing,
            cause: format!(
                "there is no manifest in {url}/{folder}, but the records below offset {local_start} were uploaded"
            ),
            fix: "set ottla.remote.storage.url back if it has changed, or put the objects back; otherwise give up those \
                  records with `ottla topic trim`",
        }
    }

    pub(super) fn outdated_manifest(url: &str, folder: &str, uploaded: &Range<Offset>) -> BucketError {
        let (first, last) = (uploaded.start, uploaded.end + -1);
        BucketError {
            kind: BucketErrorKind::Missing,
            cause: format!(
                "the manifest in {url}/{folder} is out of date: it lacks the uploaded offsets {first} to {last}"
            ),
            fix: "set ottla.remote.storage.url back if it has changed, or copy the rest of the objects; otherwise give up \
                  the records up to there with `ottla topic trim`",
        }
    }

    pub(super) fn of_damage(url: &str, key: &str, damage: Damage) -> BucketError {
        match damage {
            Damage::Newer(_) => BucketError {
                kind: BucketErrorKind::Damaged,
                cause: format!("the object {url}/{key} cannot be read: {damage}"),
                fix: "use the release of Ottla that wrote it, or a later one",
            },
            _ => BucketError::damaged(url, key, &damage.to_string()),
        }
    }

    pub(super) fn damaged(url: &str, key: &str, why: &str) -> BucketError {
        let cause = format!("the object {url}/{key} is damaged: {why}");
        BucketError { kind: BucketErrorKind::Damaged, cause, fix: RESTORE_THE_OBJECT }
    }

    pub(super) fn conflict(url: &str, key: &str) -> BucketError {
        BucketError {
            kind: BucketErrorKind::Conflict,
            cause: format!("another writer got ahead at {url}/{key}"),
            fix: "this is normal while a leader changes; if it lasts, check that no copy of this cluster is running",
        }
    }

    pub(super) fn unconditional(url: &str) -> BucketError {
        BucketError {
            kind: BucketErrorKind::Unconditional,
            cause: format!(
                "the store of {url} ignores conditional writes (If-None-Match), so two leaders could overwrite each other"
            ),
            fix: "upgrade the store, or use one that supports them",
        }
    }

    pub(super) fn other_owner(url: &str, owner: &Owner, has_same_id: bool) -> BucketError {
        let who = if has_same_id { "another cluster with the same id," } else { "the cluster" };
        let since = if 1 < owner.generation { ", which a restore has made its owner" } else { "" };
        BucketError {
            kind: BucketErrorKind::OtherOwner,
            cause: format!("{url} belongs to {who} {}{since}", owner.cluster),
            fix: "give each cluster its own prefix in ottla.remote.storage.url; to continue with that cluster's data, use \
                  `ottla restore --from`, or `ottla cluster adopt-store` if one of the two was restored from the other",
        }
    }

    pub(super) fn fenced(url: &str, folder: &str, own: Fence, found: Fence) -> BucketError {
        if own.generation < found.generation {
            return BucketError {
                kind: BucketErrorKind::OtherOwner,
                cause: format!("a restored cluster has taken {url}/{folder} over"),
                fix: "stop this cluster, and use the restored one",
            };
        }
        BucketError {
            kind: BucketErrorKind::Fenced,
            cause: format!(
                "{url}/{folder} belongs to leader epoch {}, and this is {}",
                found.epoch, own.epoch
            ),
            fix: "this is normal while a leader changes; if it lasts, check that no copy of this cluster is running",
        }
    }

    pub(super) fn corrupt_log(why: &dyn fmt::Display) -> BucketError {
        BucketError {
            kind: BucketErrorKind::CorruptLog,
            cause: format!("the local log cannot be uploaded: {why}"),
            fix: "move the leadership to another replica, and rebuild this one (docs/operations/repair.md)",
        }
    }
}

impl From<BadBatch> for BucketError {
    fn from(bad: BadBatch) -> BucketError {
        BucketError::corrupt_log(&bad)
    }
}

impl fmt::Display for BucketError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.cause, self.fix)
    }
}

impl std::error::Error for BucketError {}
