//! The addresses of host names.
//!
//! With one name server down, each look-up takes 5 s (resolv.conf(5)): longer than a node waits for a vote or a heartbeat. So a
//! look-up outlives its caller, and the last addresses serve while the next look-up is slow or fails.

use std::{
    collections::BTreeMap,
    io,
    net::{SocketAddr, ToSocketAddrs},
    sync::{Arc, Mutex},
    time::Duration,
};

use tokio::{sync::watch, task::spawn_blocking, time::timeout};

/// How long a caller waits for new addresses of a name that has some.
const PATIENCE: Duration = Duration::from_millis(50);
/// Above so many names, those that are not being looked up are forgotten.
const NAMES_MAX: usize = 10_000;

/// The state of a name.
#[derive(Debug, Default)]
struct Name {
    is_asked: bool,
    /// The result of the last look-up that succeeded.
    addresses: Vec<SocketAddr>,
    /// The error of the last one that failed.
    error: Option<io::Error>,
}

/// The names that were looked up, each with its port.
#[derive(Clone, Debug, Default)]
pub(super) struct Names(Arc<Mutex<BTreeMap<String, watch::Sender<Name>>>>);

impl Names {
    /// Returns the addresses of `host:port`.
    pub(super) async fn resolve(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(literal) = address.parse() {
            return Ok(vec![literal]);
        }
        let name = address.to_owned();
        self.resolve_by(address, move || Ok(name.to_socket_addrs()?.collect())).await
    }

    async fn resolve_by(
        &self,
        address: &str,
        look_up: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static,
    ) -> io::Result<Vec<SocketAddr>> {
        let name = self.entry(address);
        if name.send_if_modified(|name| !std::mem::replace(&mut name.is_asked, true)) {
            let asked = name.clone();
            drop(spawn_blocking(move || note(&asked, look_up())));
        }
        let patience = if name.borrow().addresses.is_empty() { Duration::MAX } else { PATIENCE };
        drop(timeout(patience, name.subscribe().wait_for(|name| !name.is_asked)).await);
        let name = name.borrow();
        match &name.error {
            Some(e) if name.addresses.is_empty() => Err(e
                .raw_os_error()
                .map_or_else(|| io::Error::new(e.kind(), e.to_string()), io::Error::from_raw_os_error)),
            _ => Ok(name.addresses.clone()),
        }
    }

    fn entry(&self, address: &str) -> watch::Sender<Name> {
        let mut names = self.0.lock().expect("no task panics under the lock");
        if NAMES_MAX <= names.len() {
            names.retain(|_, name| name.borrow().is_asked);
        }
        names.entry(address.to_owned()).or_default().clone()
    }
}

fn note(name: &watch::Sender<Name>, result: io::Result<Vec<SocketAddr>>) {
    name.send_modify(|name| {
        name.is_asked = false;
        match result {
            Ok(addresses) => name.addresses = addresses,
            Err(e) => name.error = Some(e),
        }
    });
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;
    use crate::env::TokioEnv;

    #[test]
    fn a_name_server_that_is_slow_or_fails_holds_up_only_the_first_caller() {
        TokioEnv::run(1, async |_| {
            let names = Names::default();
            let at = |host: u8| vec![SocketAddr::from(([127, 0, 0, host], 1))];
            let settled = async || drop(names.entry("a:1").subscribe().wait_for(|name| !name.is_asked).await);
            let fails = || Err(io::Error::other("no answer"));
            assert_eq!(names.resolve_by("a:1", fails).await.unwrap_err().to_string(), "no answer");
            for (host, meanwhile) in [(1, None), (2, Some(at(1)))] {
                let (answer, answered) = mpsc::channel();
                let slow = names.resolve_by("a:1", move || Ok(answered.recv().unwrap()));
                assert_eq!(timeout(4 * PATIENCE, slow).await.ok().map(Result::unwrap), meanwhile);
                answer.send(at(host)).unwrap();
                settled().await;
                assert_eq!(names.resolve_by("a:1", fails).await.unwrap(), at(host), "the late answer counts");
                settled().await;
            }
        });
    }
}
