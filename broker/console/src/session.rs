//! What the console holds for one principal. Nothing is shared between sessions, so the cluster's ACLs decide what each sees.

use std::{collections::VecDeque, net::IpAddr, sync::Arc, time::Duration};

use ottla_admin::nodes::Nodes;
use ottla_base::{secret::Secret, types::Mono};
use ottla_client::{Client, ClientConfig, Env};
use ottla_http::Credentials;
use ottla_security::tls::Reloader;
use parking_lot::Mutex;

use crate::{
    ConsoleConfig, identity::Identity, monitor::Monitor, records::Scans, services::Services,
    submissions::Submissions, view::Notice,
};

/// A page should rather report a broker that hangs than wait for it.
const READ_TIMEOUT: Duration = Duration::from_secs(3);
const NOTICES_MAX: usize = 16;

pub(crate) struct Session<E: Env> {
    /// The user who has signed in, if any.
    pub(crate) user: Option<String>,
    /// The principal in the audit log.
    pub(crate) principal: String,
    pub(crate) nodes: Arc<Nodes<E>>,
    /// The configuration as it was given, with the patience that changes need.
    config: ClientConfig,
    pub(crate) monitor: Arc<Monitor<E>>,
    pub(crate) services: Arc<Services<E>>,
    pub(crate) scans: Arc<Scans<E>>,
    pub(crate) submissions: Submissions,
    /// The id of each form begins with this, which no other origin can read.
    pub(crate) form_key: String,
    /// The user and the password, once the session has replaced the one that it logs in with.
    pub(crate) new_login: Mutex<Option<(String, Secret)>>,
    /// The results of recent changes, for the pages that follow them.
    notices: Mutex<VecDeque<(u64, Notice)>>,
    identity: Identity,
    /// The contents of the key and trust stores with which it began, and when to read them again.
    stores: Mutex<(Vec<Secret<Vec<u8>>>, Mono)>,
}

/// Reads the files that the TLS settings name, for the cluster and for the services. A missing file counts as empty.
fn read_stores(env: &impl Env, config: &ConsoleConfig) -> Vec<Secret<Vec<u8>>> {
    let paths =
        config.properties.iter().filter(|(key, _)| key.contains("ssl.") && key.ends_with(".location"));
    paths.map(|(_, path)| Secret::new(env.read_config_file(path.trim()).unwrap_or_default())).collect()
}

impl<E: Env> Session<E> {
    pub(crate) fn new(env: &E, config: &ConsoleConfig, identity: Identity) -> Result<Session<E>, String> {
        let stores = (read_stores(env, config), env.now() + Reloader::INTERVAL);
        // A file may have changed since the identity was made.
        if let Some(tls) = identity.security.tls() {
            tls.reload(&|path| env.read_config_file(path))?;
        }
        let services = Arc::new(Services::new(env, config, &identity)?);
        let named = ClientConfig { client_id: "ottla-console".into(), ..config.client.clone() };
        let impatient = ClientConfig { request_timeout: READ_TIMEOUT, ..named.clone() };
        let reader =
            Client::secured(env.clone(), impatient, identity.security.clone().relaying_for(identity.address));
        let nodes = Arc::new(Nodes::new(&reader));
        Ok(Session {
            user: identity.user.clone(),
            principal: identity.principal.clone(),
            monitor: Arc::new(Monitor::new(&reader, services.clone())),
            nodes,
            config: named,
            services,
            scans: Arc::default(),
            submissions: Submissions::default(),
            form_key: format!("{:016x}{:016x}", env.random_u64(), env.random_u64()),
            new_login: Mutex::default(),
            notices: Mutex::default(),
            identity,
            stores: Mutex::new(stores),
        })
    }

    pub(crate) fn address(&self) -> Option<IpAddr> {
        self.identity.address
    }

    /// A session of the same user with the current stores, and without this one's connections or anything read through them.
    pub(crate) fn reopened(&self, config: &ConsoleConfig) -> Result<Session<E>, String> {
        self.reopened_for(config, self.address())
    }

    /// The same for a user who is now at `address`.
    pub(crate) fn reopened_for(
        &self,
        config: &ConsoleConfig,
        address: Option<IpAddr>,
    ) -> Result<Session<E>, String> {
        let mut config = config.clone();
        // The configured brokers may be down.
        let mut responding = self.monitor.addresses();
        responding.retain(|address| !config.client.bootstrap.contains(address));
        config.client.bootstrap.extend(responding);
        let mut identity = Identity {
            user: self.user.clone(),
            principal: self.principal.clone(),
            address,
            ..self.identity.clone()
        };
        if let Some((user, password)) = self.new_login.lock().clone() {
            identity.security = identity.security.with_password(&user, password.clone());
            identity.credentials = Some(Credentials::Basic(user, password));
        }
        let mut session = Session::new(self.nodes.client.env(), &config, identity)?;
        session.form_key.clone_from(&self.form_key);
        session.submissions = self.submissions.carried_over();
        session.notices.lock().clone_from(&self.notices.lock());
        Ok(session)
    }

    /// The session that replaces this one if its password, or a key or trust store, has changed.
    pub(crate) fn with_new_stores(&self, config: &ConsoleConfig) -> Option<Arc<Session<E>>> {
        if self.new_login.lock().is_some() {
            return self.reopened(config).ok().map(Arc::new);
        }
        let (env, mut stores) = (self.nodes.client.env(), self.stores.lock());
        if env.now() < stores.1 {
            return None;
        }
        let (previous, _) =
            std::mem::replace(&mut *stores, (read_stores(env, config), env.now() + Reloader::INTERVAL));
        if previous == stores.0 {
            return None;
        }
        let reopened = self.reopened(config);
        reopened
            .inspect_err(|why| tracing::warn!("the previous certificates stay in use: {why}"))
            .ok()
            .map(Arc::new)
    }

    /// A client with connections of its own. It starts with the brokers that have responded last, since the configured ones may be down.
    pub(crate) fn new_client(&self) -> Client<E> {
        let responding = Some(self.monitor.addresses()).filter(|addresses| !addresses.is_empty());
        let bootstrap = responding.unwrap_or_else(|| self.config.bootstrap.clone());
        self.nodes.client.reconfigured(ClientConfig { bootstrap, ..self.config.clone() })
    }

    /// Stores a notice, and returns its id. A URL carries only the id, so that a link cannot put words on a page.
    pub(crate) fn remember(&self, notice: Notice) -> u64 {
        let (id, mut notices) = (self.nodes.client.env().random_u64(), self.notices.lock());
        notices.truncate(NOTICES_MAX - 1);
        notices.push_front((id, notice));
        id
    }

    pub(crate) fn notice(&self, id: &str) -> Option<Notice> {
        let id = id.parse::<u64>().ok()?;
        self.notices.lock().iter().find(|(known, _)| *known == id).map(|(_, notice)| notice.clone())
    }
}
