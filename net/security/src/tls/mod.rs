//! TLS 1.2 and 1.3 with rustls, over the environment's streams.

mod chain;
mod client_certificate;
mod context;
mod encrypted_key;
mod explain;
pub(crate) mod java_pattern;
mod jks;
mod normalize;
mod own_trust;
mod principal;
mod reloader;
mod rsa_pss;
mod session;
mod stores;
mod transport;
mod verify;
mod weakness;

pub use client_certificate::ClientCertificate;
pub use context::{Expiry, Role, Tls};
pub use explain::explain;
pub use own_trust::own_trust;
pub use principal::{MappingRules, subject};
pub use reloader::Reloader;
pub use transport::Transport;

/// The first byte of every TLS connection. A Kafka request that began with it would have more than 350 MB.
pub const FIRST_BYTE: u8 = 0x16;
