//! The client's side of an exchange.

use std::sync::Arc;

use ottla_base::env::{Env, ReadFile};
use tokio::sync::Mutex;

use super::{
    NO_LAYER, blocking,
    error::Error,
    gss::{Context, Role},
    krb5::MemoryStore,
    library::library,
    settings::{Identity, JAAS, SERVICE_NAME, Settings},
};
use crate::Properties;

/// A client's credentials. With a keytab, the library gets a new ticket when half of the old one's life is over.
pub struct Initiator {
    service: String,
    source: Source,
    /// The lock also keeps many connections from asking the KDC at once.
    tickets: Arc<Mutex<Option<MemoryStore>>>,
}

// A panic leaves the tickets either present or absent.
impl std::panic::UnwindSafe for Initiator {}
impl std::panic::RefUnwindSafe for Initiator {}

enum Source {
    /// A keytab file, which is read again for each new ticket.
    File(Identity),
    /// The keys as they were loaded.
    Keys(Identity),
    /// The tickets that `kinit` has fetched.
    Cache { principal: Option<String>, name: Option<String> },
}

/// An exchange whose first message is sent.
pub struct ClientExchange(Context);

impl Initiator {
    /// Checks the settings. If `is_confined`, only what `files` returns is used, and no keytab or ticket of this machine.
    pub fn load(
        properties: &Properties,
        files: ReadFile<'_>,
        is_confined: bool,
    ) -> Result<Initiator, String> {
        let settings = Settings::read(properties)?;
        // Only librdkafka has a default, and it has no login module.
        let has_default = properties.get(JAAS).is_none() && settings.principal.is_some();
        let service = settings.service.clone().or(has_default.then(|| "kafka".into())).ok_or_else(|| {
            format!(
                "{SERVICE_NAME}: GSSAPI (Kerberos), which is Kafka's default mechanism, needs this setting, \
                 usually `kafka`. Or set sasl.mechanism to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER"
            )
        })?;
        let source = if is_confined {
            Source::Keys(settings.identity(files)?)
        } else if settings.keytab.is_some() || !settings.may_use_cache {
            Source::File(settings.identity(files)?)
        } else {
            library()?;
            Source::Cache { principal: settings.principal, name: settings.ticket_cache }
        };
        Ok(Initiator { service, source, tickets: Arc::default() })
    }

    /// Returns the first message for the broker on `host`.
    pub async fn begin(
        self: Arc<Self>,
        env: &impl Env,
        host: &str,
    ) -> Result<(ClientExchange, Vec<u8>), Error> {
        let target = format!("{}@{host}", self.service);
        let mut tickets = self.tickets.clone().lock_owned().await;
        blocking(env, move || {
            let first = self.initiate(&mut tickets, &target);
            if first.is_ok() || tickets.is_none() {
                return first;
            }
            // With an expired ticket, the library hides why it cannot get a new one. The old tickets stay
            // unless new ones work, because they may still be valid for other brokers.
            let mut fresh = None;
            self.initiate(&mut fresh, &target).inspect(|_| *tickets = fresh)
        })
        .await
    }

    /// Makes the next login fetch new tickets. A broker refuses the old one after its key was replaced.
    pub async fn discard_tickets(&self) {
        self.tickets.lock().await.take();
    }

    fn initiate(
        &self,
        tickets: &mut Option<MemoryStore>,
        target: &str,
    ) -> Result<(ClientExchange, Vec<u8>), Error> {
        let mut created = None;
        let mut context = match &self.source {
            Source::Cache { principal, name } => {
                let store = name.as_deref().map(|name| (c"ccache", name));
                Context::new(Role::Initiator, principal.as_deref(), store.as_slice())?
            }
            Source::File(identity) | Source::Keys(identity) => {
                let memory = match tickets {
                    Some(store) => store.name(),
                    None => created.insert(MemoryStore::new(&identity.keys)?).name(),
                };
                let keytab = if matches!(self.source, Source::File(_)) { &identity.keytab } else { memory };
                Context::new(
                    Role::Initiator,
                    Some(&identity.principal),
                    &[(c"client_keytab", keytab), (c"ccache", memory)],
                )?
            }
        };
        let token = context.initiate(target)?;
        if created.is_some() {
            *tickets = created;
        }
        Ok((ClientExchange(context), token))
    }
}

impl ClientExchange {
    /// Verifies that the broker has the service's key, and returns the second message.
    pub fn verify_server(&mut self, reply: &[u8]) -> Result<Vec<u8>, Error> {
        self.0.verify_server(reply)
    }

    /// Returns the last message, for the security layers that the broker offers.
    pub fn finish(mut self, offer: &[u8]) -> Result<Vec<u8>, Error> {
        if self.0.unwrap(offer)?.first().is_none_or(|layers| layers & NO_LAYER[0] == 0) {
            return Err(Error::new("the broker demands a SASL security layer, which Kafka's protocol lacks"));
        }
        self.0.wrap(&NO_LAYER)
    }
}
