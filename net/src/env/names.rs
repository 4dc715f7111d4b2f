//! The addresses of host names.
//!
//! With one name server down, each look-up takes 5 s (resolv.conf(5)): longer than a node waits for a vote or a heartbeat. So a
//! look-up outlives its caller, and the last addresses serve while the next look-up is slow or fails.
//!
//! Kubernetes gives a deleted pod's address to another pod, and its name servers return the old address for a while. A connection
//! can thus reach the wrong node, which would refuse its requests for ever. So connections to such names are [`Tracked`].

use std::{
    collections::BTreeMap,
    io,
    net::{SocketAddr, ToSocketAddrs},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use tokio::{sync::watch, task::spawn_blocking, time::timeout};

/// How long a caller waits for new addresses of a name that has some.
const PATIENCE: Duration = Duration::from_millis(50);
/// Above so many names, those that are not being looked up are forgotten.
const NAMES_MAX: usize = 10_000;
/// How often the name of a [`Tracked`] connection is looked up again while it sends.
const TRACK_EVERY: Duration = Duration::from_secs(5);

/// The state of a name.
#[derive(Debug, Default)]
struct Name {
    is_asked: bool,
    /// When the last look-up began.
    asked_at: Option<Instant>,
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
        self.resolve_by(address, system_look_up(address)).await
    }

    /// Tracks a connection to `peer` if `address` is the name of a Kubernetes service or pod. Other names may rotate through
    /// addresses that all stay valid.
    pub(super) fn track(&self, address: &str, peer: SocketAddr) -> Option<Box<Tracked>> {
        let is_in_cluster = address.split(['.', ':']).skip(2).any(|label| label == "svc");
        is_in_cluster
            .then(|| Box::new(Tracked { name: self.entry(address), address: address.to_owned(), peer }))
    }

    async fn resolve_by(
        &self,
        address: &str,
        look_up: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static,
    ) -> io::Result<Vec<SocketAddr>> {
        let name = self.entry(address);
        ask(&name, look_up);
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

/// The name by which a connection was made, and the address that it reached.
#[derive(Debug)]
pub(super) struct Tracked {
    name: watch::Sender<Name>,
    address: String,
    peer: SocketAddr,
}

impl Tracked {
    /// Fails if the name has moved to another address. Never waits for a name server.
    pub(super) fn check(&self) -> io::Result<()> {
        let (is_due, has_moved) = {
            let name = self.name.borrow();
            let is_due = !name.is_asked && name.asked_at.is_none_or(|at| TRACK_EVERY <= at.elapsed());
            (is_due, !name.addresses.is_empty() && !name.addresses.contains(&self.peer))
        };
        if has_moved {
            let why = format!("{} is no longer at {}", self.address, self.peer);
            return Err(io::Error::new(io::ErrorKind::ConnectionReset, why));
        }
        if is_due {
            ask(&self.name, system_look_up(&self.address));
        }
        Ok(())
    }
}

fn system_look_up(address: &str) -> impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + use<> {
    let address = address.to_owned();
    move || Ok(address.to_socket_addrs()?.collect())
}

/// Starts a look-up, unless one is running.
fn ask(name: &watch::Sender<Name>, look_up: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static) {
    let starts = name.send_if_modified(|name| {
        name.asked_at = Some(Instant::now());
        !std::mem::replace(&mut name.is_asked, true)
    });
    if starts {
        let asked = name.clone();
        drop(spawn_blocking(move || note(&asked, look_up())));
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
    fn a_connection_to_a_pod_ends_when_its_name_moves() {
        const POD: &str = "log-0.log.data.svc.cluster.local:1";
        let (names, at) = (Names::default(), |host: u8| SocketAddr::from(([127, 0, 0, host], 1)));
        assert!(
            names.track("log.example.com:1", at(1)).is_none() && names.track("svc.a.b:1", at(1)).is_none()
        );
        let tracked = names.track(POD, at(1)).expect("it is a pod's name");
        let after = |result| {
            note(&names.entry(POD), result);
            // While a look-up is running, no real one starts.
            names.entry(POD).send_modify(|name| name.is_asked = true);
            tracked.check().map_err(|e| e.kind())
        };
        assert_eq!(after(Ok(vec![at(2), at(1)])), Ok(()));
        assert_eq!(after(Err(io::Error::other("no answer"))), Ok(()));
        assert_eq!(after(Ok(vec![at(2)])), Err(io::ErrorKind::ConnectionReset));
    }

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
