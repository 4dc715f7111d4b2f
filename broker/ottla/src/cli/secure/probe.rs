//! Finds out by TLS handshakes which authorities the running nodes trust, and which have issued their certificates.

use std::{collections::BTreeSet, future::ready, io, path::Path, time::Duration};

use bytes::{Bytes, BytesMut};
use futures_util::future::join_all;
use ottla_client::TokioEnv;
use ottla_core::{
    collect::CollectTree,
    env::{
        Chunk, Env, Network, OutQueue, Stream,
        net::{is_loopback, join_address},
        until,
    },
};
use ottla_net::env::read_config_file;
use ottla_security::{
    Properties,
    authority::{Certificate, Distrust},
    tls::{self, Reloader, Role, Tls},
};

use super::{
    directory::{Authority, Directory, TRUSTED, node_id},
    node::{TlsListener, read_config, tls_listeners},
};
use crate::cli::Failure;

/// The common name of the certificate that a probe presents. It has no ACLs.
const NAME: &str = "ottla-secure-check";
const RESPONSE_WITHIN: Duration = Duration::from_secs(3);
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// ApiVersions in version 0, which a listener answers before a SASL login.
const REQUEST: &[u8] = &[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0];

/// A node that has files in the directory.
struct Target {
    id: u32,
    listeners: Vec<TlsListener>,
    /// It runs on this machine and reads the directory itself, so it has the current files whenever it starts.
    reads_directory: bool,
}

/// What a node has shown.
pub(super) enum Finding {
    /// It has passed on every listener that was probed.
    Ready,
    /// It is not running, and will read the directory when it starts.
    Stopped,
    /// None of its listeners asks for a client certificate, so its trust store cannot be seen.
    Unverifiable,
    /// A listener cannot be probed, for this reason.
    Unreachable(String),
    /// The listener at this address has failed.
    Refused(String, Distrust),
}

/// Probes the nodes of a directory with a certificate from one authority.
pub(super) struct Probe<'a> {
    env: &'a TokioEnv,
    targets: Vec<Target>,
    tls: Tls,
    checks_certificates: bool,
}

impl Target {
    fn read(directory: &Directory, id: u32) -> Result<Target, Failure> {
        let file = format!("node-{id}.properties");
        if !directory.has(&file) {
            return Ok(Target { id, listeners: Vec::new(), reads_directory: false });
        }
        // A secret that only the node's host can resolve is no mistake here.
        let (config, _) = read_config(&file, &directory.read(&file)?);
        let listeners = tls_listeners(&config);
        let names = |key: &str, file: &str| {
            let named = config.given(key).and_then(|path| Path::new(path).canonicalize().ok());
            named.is_some() && named == directory.path.join(file).canonicalize().ok()
        };
        let reads_directory = listeners.iter().all(|listener| is_loopback(&listener.host))
            && names("ssl.truststore.location", TRUSTED)
            && names("ssl.keystore.location", &format!("node-{id}.pem"));
        Ok(Target { id, listeners, reads_directory })
    }
}

impl<'a> Probe<'a> {
    /// Checks that the nodes trust `authority`, and that their own certificates come from one of `issuers`. Without
    /// `issuers`, any certificate passes, even one that has expired.
    pub(super) fn new(
        env: &'a TokioEnv,
        directory: &Directory,
        authority: &Authority,
        issuers: Option<&[Certificate]>,
    ) -> Result<Probe<'a>, Failure> {
        let mut properties = Properties::default();
        properties.set("ssl.keystore.key", authority.issue(NAME, &[], 1)?.expose());
        properties.set("ssl.endpoint.identification.algorithm", "");
        let tls = match issuers {
            Some(issuers) => {
                let trusted: String = issuers.iter().map(Certificate::pem).collect();
                properties.set("ssl.truststore.certificates", &trusted);
                Tls::load(Role::Client, &properties, &read_config_file)?
            }
            None => Tls::load_unverified(&properties, &read_config_file)?,
        };
        let stems = [directory.stems(".pem")?, directory.stems(".properties")?].concat();
        let ids: BTreeSet<u32> = stems.iter().filter_map(|stem| node_id(stem)).collect_tree();
        let targets = ids.into_iter().map(|id| Target::read(directory, id)).collect::<Result<_, _>>()?;
        Ok(Probe { env, targets, tls, checks_certificates: issuers.is_some() })
    }

    /// Returns the finding of each node, by its id. A node that refuses gets the time to reload its files.
    pub(super) async fn run(&self) -> Vec<(u32, Finding)> {
        join_all(self.targets.iter().map(|target| self.node_after_reload(target))).await
    }

    async fn node_after_reload(&self, target: &Target) -> (u32, Finding) {
        let deadline = self.env.now() + Reloader::INTERVAL + RESPONSE_WITHIN;
        loop {
            match self.node(target).await {
                Finding::Refused(..) if self.env.now() < deadline => self.env.sleep(RETRY_AFTER).await,
                finding => return (target.id, finding),
            }
        }
    }

    async fn node(&self, target: &Target) -> Finding {
        if target.listeners.is_empty() {
            return Finding::Unreachable(format!("node-{}.properties names no listener with TLS", target.id));
        }
        let mut finding = Finding::Unverifiable;
        for listener in target.listeners.iter().filter(|one| one.verifies_clients || self.checks_certificates)
        {
            let address = join_address(&listener.host, listener.port);
            let result = until(self.env.sleep(RESPONSE_WITHIN), self.connect(listener, &address)).await;
            match result.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into())) {
                Ok(()) if matches!(finding, Finding::Unverifiable) => finding = Finding::Ready,
                Ok(()) => {}
                Err(e) if e.kind() == io::ErrorKind::ConnectionRefused && target.reads_directory => {
                    return Finding::Stopped;
                }
                Err(e) => match Distrust::of(&e) {
                    Some(distrust) => return Finding::Refused(address, distrust),
                    None => {
                        let why = tls::explain(&e).unwrap_or_else(|| e.to_string());
                        finding = Finding::Unreachable(format!("{address}: {why}"));
                    }
                },
            }
        }
        finding
    }

    async fn connect(&self, listener: &TlsListener, address: &str) -> io::Result<()> {
        let stream = self.env.network().connect(address).await?;
        let transport = self.tls.wrap(stream, &[], &listener.host, self.env.wall())?;
        transport.handshake(|_| ready(())).await?;
        // In TLS 1.3 the client's handshake ends before the server has verified the client's certificate.
        let mut queue = OutQueue::default();
        queue.push(Chunk::Bytes(Bytes::from_static(REQUEST)));
        transport.send(&mut queue).await?;
        match transport.recv(&mut BytesMut::with_capacity(1 << 10), usize::MAX).await? {
            0 => Err(io::Error::other("the connection was closed without a response")),
            _ => Ok(()),
        }
    }
}
