//! Ends the sessions of SCRAM users whose credentials have changed: at once if the user is deleted, and after [`GRACE`] if only
//! the password is gone, so that a rotation cuts off no client.

use std::{
    fmt,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use ottla_core::{
    controller::{
        Image,
        access::{Access, Users},
    },
    secret::Secret,
    types::Mono,
};
use parking_lot::Mutex;

use crate::common::published::Published;

/// How long a session outlives the password that it has logged in with.
pub(crate) const GRACE: Duration = Duration::from_secs(3_600);

/// The time for which one session stays valid.
pub(crate) struct Lease {
    user: String,
    mechanism: &'static str,
    credential: Option<Secret>,
    end: AtomicU64,
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lease").field("user", &self.user).field("end", &self.end()).finish_non_exhaustive()
    }
}

impl Lease {
    pub(crate) fn end(&self) -> Mono {
        Mono(self.end.load(Relaxed))
    }

    /// Whether the user has been deleted.
    pub(crate) fn is_revoked(&self) -> bool {
        self.end() == Mono(0)
    }

    fn compare(&self, users: &Users, now: Mono) {
        let end = match users.get(&self.user) {
            None => Mono(0),
            Some(own) if own.get(self.mechanism) != self.credential.as_ref() => now + GRACE,
            Some(_) => return,
        };
        self.end.fetch_min(end.0, Relaxed);
    }
}

/// The leases of a node's connections.
#[derive(Default)]
pub(crate) struct Leases(Mutex<State>);

#[derive(Default)]
struct State {
    /// The users that the leases were last compared with.
    compared: Access,
    leases: Vec<Weak<Lease>>,
}

impl Leases {
    /// Grants a lease to a user who has just logged in.
    pub(crate) fn grant(
        &self,
        image: &Published<Image>,
        user: &str,
        mechanism: &'static str,
        now: Mono,
    ) -> Arc<Lease> {
        // The image is read under the lock, so that no change falls between this comparison and the next.
        let leases = &mut self.0.lock().leases;
        let image = image.latest();
        let users = image.access().users();
        let credential = users.get(user).and_then(|own| own.get(mechanism)).cloned();
        let lease =
            Arc::new(Lease { user: user.to_owned(), mechanism, credential, end: Mono::NEVER.0.into() });
        lease.compare(users, now);
        if leases.len() == leases.capacity() {
            leases.retain(|lease| lease.strong_count() > 0);
            leases.reserve(leases.len());
        }
        leases.push(Arc::downgrade(&lease));
        lease
    }

    /// Shortens the leases whose credentials the latest image no longer has.
    pub(crate) fn update(&self, image: &Published<Image>, now: Mono) {
        let State { compared, leases } = &mut *self.0.lock();
        let image = image.latest();
        if !std::ptr::eq(compared.users(), image.access().users()) {
            *compared = image.access().clone();
            leases.retain(|lease| {
                lease.upgrade().inspect(|lease| lease.compare(compared.users(), now)).is_some()
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_password_leaves_an_hour_and_a_deletion_nothing() {
        let with = |password: &str| {
            let mut users = Users::default();
            users.get_or_default("ann".to_owned()).insert("M".to_owned(), Secret::from(password.to_owned()));
            users
        };
        let credential = Some(Secret::from("old".to_owned()));
        let lease = Lease { user: "ann".into(), mechanism: "M", credential, end: Mono::NEVER.0.into() };
        lease.compare(&with("old"), Mono(1));
        assert_eq!(lease.end(), Mono::NEVER);
        lease.compare(&with("new"), Mono(2));
        lease.compare(&with("newer"), Mono(3));
        assert_eq!((lease.end(), lease.is_revoked()), (Mono(2) + GRACE, false));
        lease.compare(&Users::default(), Mono(4));
        lease.compare(&with("old"), Mono(5));
        assert!(lease.is_revoked());
    }
}
