//! Finds the passwords that have changed. Brokers reveal no hashes, so the only test is to log in.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use ottla_client::{
    Client, ClientError, Env, ErrorCode, Security,
    connection::Connection,
    security::{Scram, Secret},
};
use ottla_core::env::net::join_address;
use ottla_security::sasl::Jaas;

use super::{change::Reason, file::File, state::State};

const LOGINS_AT_ONCE: usize = 8;

/// The existing users whose password differs from the file's, or cannot be compared with it.
pub(super) async fn stale<E: Env>(
    client: &Client<E>,
    properties: &BTreeMap<String, String>,
    file: &File,
    state: &State,
) -> Result<BTreeMap<String, Reason>, ClientError> {
    let mut users = Vec::new();
    for (name, user) in &file.users {
        if let (Some(password), Some(found)) = (&user.password, state.users.get(name)) {
            let mechanisms: Vec<Scram> =
                user.mechanisms.iter().copied().filter(|scram| found.contains_key(scram)).collect();
            users.push((name, password, mechanisms));
        }
    }
    let mut stale = BTreeMap::new();
    if users.is_empty() {
        return Ok(stale);
    }
    let logins = Logins::new(client, properties).await?;
    for batch in users.chunks(LOGINS_AT_ONCE) {
        let verdicts =
            batch.iter().map(|(name, password, mechanisms)| logins.compare(name, password, mechanisms));
        for ((name, _, _), verdict) in batch.iter().zip(join_all(verdicts).await) {
            stale.extend(verdict?.map(|reason| (name.to_string(), reason)));
        }
    }
    Ok(stale)
}

/// Logs in as other users, on the listener and with the TLS settings of the command.
struct Logins<'a, E: Env> {
    client: &'a Client<E>,
    addresses: Vec<String>,
    /// Empty if the listener has no SASL.
    templates: BTreeMap<Scram, Security>,
}

impl<'a, E: Env> Logins<'a, E> {
    async fn new(
        client: &'a Client<E>,
        properties: &BTreeMap<String, String>,
    ) -> Result<Logins<'a, E>, ClientError> {
        let brokers = client.describe_topics(Some(&[])).await?.brokers;
        let addresses = brokers.iter().map(|broker| join_address(&broker.host, broker.port as u16)).collect();
        let mut templates = BTreeMap::new();
        for scram in Scram::VALUES.iter().filter(|_| client.security().has_sasl()) {
            let mut properties = properties.clone();
            properties.retain(|key, _| !key.starts_with("sasl."));
            properties.insert("sasl.mechanism".into(), scram.name().into());
            let placeholder = Jaas::scram_login("user", &Secret::from("password"));
            properties.insert("sasl.jaas.config".into(), placeholder.expose().clone());
            templates.insert(*scram, Security::from_properties(&properties)?);
        }
        Ok(Logins { client, addresses, templates })
    }

    /// `None` if the password is right for every mechanism that the listener offers, and there is one.
    async fn compare(
        &self,
        user: &str,
        password: &Secret,
        mechanisms: &[Scram],
    ) -> Result<Option<Reason>, ClientError> {
        let mut verdict = Some(Reason::CannotCompare);
        for template in mechanisms.iter().filter_map(|scram| self.templates.get(scram)) {
            match self.log_in(&template.clone().with_password(user, password.clone())).await {
                Ok(()) => verdict = None,
                Err(ClientError::Broker(ErrorCode::SaslAuthenticationFailed, _)) => {
                    return Ok(Some(Reason::Differs));
                }
                Err(ClientError::Broker(ErrorCode::UnsupportedSaslMechanism, _)) => {}
                Err(e) => return Err(e),
            }
        }
        Ok(verdict)
    }

    /// Asks the first broker that responds.
    async fn log_in(&self, security: &Security) -> Result<(), ClientError> {
        let mut failure = ClientError::Connect("no broker is active".into());
        for address in &self.addresses {
            match Connection::open_secured(self.client.env(), address, self.client.config(), security).await {
                Ok(connection) => {
                    connection.close();
                    return Ok(());
                }
                Err(e) if e.is_retriable() => failure = e,
                Err(e) => return Err(e),
            }
        }
        Err(failure)
    }
}
