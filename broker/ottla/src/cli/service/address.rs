//! Where an HTTP service listens.

use ottla_core::env::net::join_address;

#[derive(Clone)]
pub(in crate::cli) struct Address {
    pub(in crate::cli) has_tls: bool,
    pub(in crate::cli) host: String,
    pub(in crate::cli) port: u16,
}

impl std::fmt::Display for Address {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}://{}", if self.has_tls { "https" } else { "http" }, join_address(&self.host, self.port))
    }
}
