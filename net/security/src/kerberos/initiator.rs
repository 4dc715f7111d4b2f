//! The client's side of an exchange.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use ottla_base::env::{Env, ReadFile, until};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::{
    NO_LAYER, blocking,
    error::{Error, SLOW},
    gss::{Context, Role},
    krb5::MemoryStore,
    library::library,
    settings::{Identity, JAAS, SERVICE_NAME, Settings},
};
use crate::Properties;

/// The logins that may wait for the KDC at once. With several, a renewal that hangs does not block valid
/// tickets.
const THREADS_MAX: u32 = 4;
/// A connection gives up after this time, which is shorter than its own timeouts. A later one uses the
/// ticket.
const KDC_TIMEOUT: Duration = Duration::from_secs(5);

/// A client's credentials. With a keytab, the library gets a new ticket when half of the old one's life is
/// over.
pub struct Initiator {
    service: String,
    source: Source,
    tickets: Mutex<Option<Arc<MemoryStore>>>,
    /// The hosts whose principals have another name or realm.
    aliases: Mutex<BTreeSet<String>>,
    /// The reason that was logged last.
    logged: Mutex<&'static str>,
    threads: Arc<Semaphore>,
}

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
    /// Checks the settings. If `is_confined`, only what `files` returns is used, and no keytab or ticket of
    /// this machine.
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
        // Like Java, a client with useTicketCache can do without its keytab.
        let is_keytab_needed = |path: &str| properties.get(JAAS).is_none() || files(path).is_ok();
        let source = if is_confined {
            Source::Keys(settings.identity(files)?)
        } else if settings.keytab.as_deref().is_some_and(is_keytab_needed) || !settings.may_use_cache {
            Source::File(settings.identity(files)?)
        } else {
            library()?;
            Source::Cache { principal: settings.principal, name: settings.ticket_cache }
        };
        Ok(Initiator {
            service,
            source,
            tickets: Mutex::default(),
            aliases: Mutex::default(),
            logged: Mutex::default(),
            threads: Arc::new(Semaphore::new(THREADS_MAX as usize)),
        })
    }

    /// Returns the first message for the broker on `host`.
    pub async fn begin(
        self: Arc<Self>,
        env: &impl Env,
        host: &str,
    ) -> Result<(ClientExchange, Vec<u8>), Error> {
        let host = host.to_lowercase();
        let attempt = async {
            // Without tickets, one connection fetches them for all.
            let count = if self.tickets.lock().is_some() { 1 } else { THREADS_MAX };
            let permit = self.threads.clone().acquire_many_owned(count).await;
            let initiator = self.clone();
            blocking(move || {
                let _permit = permit;
                initiator.log_in(&host)
            })
            .await
        };
        let result = until(env.sleep(KDC_TIMEOUT), attempt).await.unwrap_or_else(|| Err(Error::new(SLOW)));
        if let Err(error) = &result
            && std::mem::replace(&mut *self.logged.lock(), error.reason()) != error.reason()
        {
            tracing::warn!("a Kerberos login has failed: {error}");
        }
        result.inspect(|_| *self.logged.lock() = "")
    }

    /// Makes the next login fetch new tickets. A broker refuses the old one after its key was replaced.
    pub fn discard_tickets(&self) {
        self.tickets.lock().take();
    }

    fn log_in(&self, host: &str) -> Result<(ClientExchange, Vec<u8>), Error> {
        let identity = match &self.source {
            Source::File(identity) | Source::Keys(identity) => identity,
            Source::Cache { principal, name } => {
                let store = name.as_deref().map(|name| (c"ccache", name));
                return self.initiate(principal.as_deref(), store.as_slice(), host);
            }
        };
        let with = |memory: &MemoryStore| {
            let keytab =
                if matches!(self.source, Source::File(_)) { &identity.keytab } else { memory.name() };
            self.initiate(
                Some(&identity.principal),
                &[(c"client_keytab", keytab), (c"ccache", memory.name())],
                host,
            )
        };
        let tickets = self.tickets.lock().clone();
        if let Some(Ok(begun)) = tickets.as_deref().map(with) {
            return Ok(begun);
        }
        // With an expired ticket, the library hides why it cannot get a new one. The old tickets stay
        // unless new ones work, because they may still be valid for other brokers.
        let fresh = MemoryStore::new(&identity.keys)?;
        with(&fresh).inspect(|_| *self.tickets.lock() = Some(Arc::new(fresh)))
    }

    /// Tries the host's name as Java uses it, and then as librdkafka does.
    fn initiate(
        &self,
        principal: Option<&str>,
        store: &[(&std::ffi::CStr, &str)],
        host: &str,
    ) -> Result<(ClientExchange, Vec<u8>), Error> {
        let mut context = Context::new(Role::Initiator, principal, store)?;
        let is_alias = self.aliases.lock().contains(host);
        let token = match context.initiate(&self.service, host, is_alias) {
            Err(error) if !is_alias && !error.is_transient() => {
                context = Context::new(Role::Initiator, principal, store)?;
                let token = context.initiate(&self.service, host, true)?;
                self.aliases.lock().insert(host.to_owned());
                token
            }
            token => token?,
        };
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
