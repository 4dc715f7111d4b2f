//! Decides whether a standalone service may serve an address, given what protects it and the cluster behind it.

/// One address of a service that acts on a cluster.
#[derive(Clone, Copy, Debug, Default)]
pub struct Endpoint {
    /// Other hosts can reach it.
    pub is_public: bool,
    /// It serves HTTPS.
    pub has_tls: bool,
    /// Callers log in with a password or a token of the cluster.
    pub logs_in: bool,
    /// With TLS, callers need a certificate.
    pub requires_certificates: bool,
    /// The operator has allowed callers without credentials.
    pub allows_anonymous: bool,
    /// The service connects to the cluster with TLS.
    pub cluster_has_tls: bool,
    /// It presents a certificate there.
    pub has_certificate: bool,
}

/// Why an address must not be served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// Other hosts could use the service without credentials.
    Open,
    /// Every caller, even a local one, would act with the service's certificate.
    LendsCertificate,
    /// Passwords that the cluster takes only over TLS would cross the network without it.
    ClearPasswords,
}

impl Endpoint {
    /// Whether a certificate is all that callers show. The cluster's ACLs then do not apply to them.
    pub fn relies_on_certificates(self) -> bool {
        !self.logs_in && !self.allows_anonymous && self.has_tls && self.requires_certificates
    }

    /// Returns what serving this address would expose.
    pub fn exposure(self) -> Option<Exposure> {
        if self.logs_in {
            return (self.is_public && !self.has_tls && self.cluster_has_tls)
                .then_some(Exposure::ClearPasswords);
        }
        if self.has_tls && self.requires_certificates || self.allows_anonymous {
            return None;
        }
        self.is_public
            .then_some(Exposure::Open)
            .or(self.has_certificate.then_some(Exposure::LendsCertificate))
    }
}

#[cfg(test)]
mod tests {
    use super::{Exposure::*, *};

    #[test]
    fn a_service_weakens_nothing_that_the_cluster_protects() {
        let local = Endpoint { cluster_has_tls: true, ..Endpoint::default() };
        let public = Endpoint { is_public: true, ..local };
        for (endpoint, exposure) in [
            (local, None),
            (public, Some(Open)),
            (Endpoint { has_certificate: true, ..local }, Some(LendsCertificate)),
            (Endpoint { has_certificate: true, allows_anonymous: true, ..local }, None),
            (Endpoint { requires_certificates: true, ..public }, Some(Open)),
            (Endpoint { requires_certificates: true, has_tls: true, ..public }, None),
            (Endpoint { logs_in: true, ..local }, None),
            (Endpoint { logs_in: true, ..public }, Some(ClearPasswords)),
            (Endpoint { logs_in: true, cluster_has_tls: false, ..public }, None),
        ] {
            assert_eq!(endpoint.exposure(), exposure, "{endpoint:?}");
        }
    }
}
