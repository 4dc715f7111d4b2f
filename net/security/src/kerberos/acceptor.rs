//! The server's side of an exchange.

use std::sync::Arc;

use ottla_base::env::ReadFile;
use tokio::sync::Semaphore;

use super::{
    NO_LAYER, blocking,
    error::Error,
    gss::{Context, Role},
    krb5::default_realm,
    rules::{self, Rules},
    settings::{Identity, Settings},
};
use crate::{Properties, sasl::server::Authenticated};

/// The threads of one listener that verify tickets at the same time.
const THREADS_MAX: usize = 2;

/// A listener's principal and keytab. The file is read at each login, so new keys need no restart.
pub struct Acceptor {
    principal: String,
    keytab: String,
    rules: Rules,
    threads: Arc<Semaphore>,
}

/// An exchange whose ticket is verified.
pub struct ServerExchange {
    context: Context,
    user: String,
    has_offered_layers: bool,
}

/// The result of one message of the client.
pub enum Progress {
    /// The client has to respond to these bytes.
    Challenge(Vec<u8>, ServerExchange),
    /// The client is authenticated. As in Kafka, its session may outlast its ticket.
    Done(Authenticated),
}

impl Acceptor {
    /// Checks the settings and the keytab. A server never needs the KDC.
    pub fn load(properties: &Properties, files: ReadFile<'_>) -> Result<Acceptor, String> {
        let Identity { principal, keytab, .. } = Settings::read(properties)?.identity(files)?;
        let rules = Rules::parse(properties.get(rules::SETTING).unwrap_or("DEFAULT"), default_realm()?)
            .map_err(|why| format!("{}: {why}", rules::SETTING))?;
        Ok(Acceptor { principal, keytab, rules, threads: Arc::new(Semaphore::new(THREADS_MAX)) })
    }

    /// Handles the client's first message.
    pub async fn begin(self: Arc<Self>, token: Vec<u8>) -> Result<Progress, Error> {
        let permit = self.threads.clone().acquire_owned().await;
        blocking(move || {
            let _permit = permit;
            self.accept(&token)
        })
        .await
    }

    fn accept(&self, token: &[u8]) -> Result<Progress, Error> {
        let context = Context::new(Role::Acceptor, Some(&self.principal), &[(c"keytab", &self.keytab)]);
        let mut context = context.map_err(|error| {
            let reason = "the broker's keytab is missing, unreadable or without its principal";
            Error::with_detail(reason, format!("{}: {error}", self.keytab))
        })?;
        let (principal, reply) = context.accept(token)?;
        let Some(user) = self.rules.user(&principal) else {
            let reason = "no rule in sasl.kerberos.principal.to.local.rules gives the principal a user name";
            return Err(Error::with_detail(reason, principal));
        };
        let exchange = ServerExchange { context, user, has_offered_layers: false };
        if reply.is_empty() { exchange.step(&[]) } else { Ok(Progress::Challenge(reply, exchange)) }
    }
}

impl ServerExchange {
    /// Handles a later message. As in Kafka, an authorization id in the last one has no effect.
    pub fn step(mut self, message: &[u8]) -> Result<Progress, Error> {
        if !self.has_offered_layers {
            self.has_offered_layers = true;
            return Ok(Progress::Challenge(self.context.wrap(&NO_LAYER)?, self));
        }
        if self.context.unwrap(message)?.first() != NO_LAYER.first() {
            return Err(Error::new("the client asks for a SASL security layer: use SASL_SSL for encryption"));
        }
        Ok(Progress::Done(Authenticated::new(self.user)))
    }
}
