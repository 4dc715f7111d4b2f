//! A client's certificate must stay trusted for as long as its connection is used.

use std::sync::Arc;

use ottla_base::{env::Stream, types::Timestamp};
use rustls::pki_types::CertificateDer;

use super::{Tls, Transport, context::expiry};

/// The certificate with which the client of an open connection has authenticated.
pub struct ClientCertificate {
    tls: Arc<Tls>,
    chain: Vec<CertificateDer<'static>>,
    /// The version of the stores at the last verification, and the time until which its result holds.
    verified: Option<(u64, Timestamp)>,
}

impl ClientCertificate {
    /// Returns the certificate that a client has presented to the server `tls`, if any.
    pub fn of<S: Stream>(transport: &Transport<S>, tls: &Arc<Tls>) -> Option<ClientCertificate> {
        Some(ClientCertificate { tls: tls.clone(), chain: transport.peer_chain()?, verified: None })
    }

    /// Whether a handshake would still accept it. It is verified again only after a reload or an expiry.
    pub fn is_trusted(&mut self, now: Timestamp) -> bool {
        let version = self.tls.version();
        if self.verified.is_some_and(|(verified, until)| verified == version && now <= until) {
            return true;
        }
        let expiries = self.chain.iter().filter_map(|der| expiry("keystore", der)).map(|one| one.not_after);
        // A chain may have an expired certificate that the verification does not need.
        let until = expiries.filter(|end| now <= *end).min().unwrap_or(now);
        self.verified = self.tls.trusts_client(&self.chain, now).then_some((version, until));
        self.verified.is_some()
    }
}
