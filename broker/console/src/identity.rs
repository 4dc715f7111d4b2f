//! As whom a session acts.

use std::{collections::BTreeMap, net::IpAddr};

use ottla_client::Security;
use ottla_http::Credentials;

#[derive(Clone)]
pub(crate) struct Identity {
    pub(crate) user: Option<String>,
    pub(crate) principal: String,
    /// The address of the signed-in user, which the cluster and the services get too.
    pub(crate) address: Option<IpAddr>,
    pub(crate) security: Security,
    /// What the registry and Connect get, and the properties with their TLS settings.
    pub(crate) credentials: Option<Credentials>,
    pub(crate) properties: BTreeMap<String, String>,
}
