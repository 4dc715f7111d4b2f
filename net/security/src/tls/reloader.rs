//! Picks up renewed certificates while a program runs.

use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
    time::Duration,
};

use ottla_base::env::{Env, ReadFile};

use super::Tls;

/// Reads the files of TLS configurations again, and logs what has changed. After a failure the previous contents stay in use.
///
/// ```no_run
/// # use std::sync::Arc;
/// # use ottla_security::tls::{Reloader, Tls};
/// # fn example(env: &impl ottla_base::env::Env, tls: Option<&Arc<Tls>>) {
/// Reloader::default().watch("the billing service", tls).spawn(env);
/// # }
/// ```
#[derive(Default)]
pub struct Reloader {
    watched: Vec<(String, Weak<Tls>)>,
    /// The failures of the last round, which are not logged again.
    failures: BTreeSet<String>,
}

impl Reloader {
    /// How often the files are read.
    pub const INTERVAL: Duration = Duration::from_secs(5);

    /// Adds configurations, each until it is dropped. The log calls them by `name`.
    #[must_use]
    pub fn watch<'a>(mut self, name: &str, all: impl IntoIterator<Item = &'a Arc<Tls>>) -> Reloader {
        self.watched.extend(all.into_iter().map(|tls| (name.to_owned(), Arc::downgrade(tls))));
        self
    }

    /// Reads all files once.
    pub fn reload(&mut self, files: ReadFile<'_>) {
        let (mut reloaded, mut failures) = (BTreeSet::new(), BTreeSet::new());
        self.watched.retain(|(name, tls)| {
            let Some(tls) = tls.upgrade() else { return false };
            match tls.reload(files) {
                Ok(true) => _ = reloaded.insert(name.clone()),
                Ok(false) => {}
                Err(why) => _ = failures.insert(why),
            }
            true
        });
        reloaded.iter().for_each(|name| tracing::info!("reloaded the certificates of {name}"));
        for why in failures.difference(&self.failures) {
            tracing::warn!("the previous certificates stay in use: {why}");
        }
        self.failures = failures;
    }

    /// The reasons why files were unusable in the last round.
    pub fn failures(&self) -> impl Iterator<Item = &str> {
        self.failures.iter().map(String::as_str)
    }

    /// Reloads for as long as there is something to watch.
    pub async fn run(mut self, env: impl Env) {
        while !self.watched.is_empty() {
            env.next_tick(Reloader::INTERVAL).await;
            self.reload(&|path| env.read_config_file(path));
        }
    }

    /// Does so on a thread of its own, because a file may be on a slow mount, and opening a PKCS#12 store is slow by design.
    pub fn spawn(self, env: &impl Env) {
        if !self.watched.is_empty() {
            env.spawn_beside("certificates", self.run(env.clone()));
        }
    }
}
