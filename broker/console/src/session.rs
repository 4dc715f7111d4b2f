//! What the console holds for one principal. Nothing is shared between sessions, so the cluster's ACLs decide what each sees.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use ottla_admin::nodes::Nodes;
use ottla_client::{Client, ClientConfig, Env};
use parking_lot::Mutex;

use crate::{
    ConsoleConfig, identity::Identity, monitor::Monitor, records::Scans, services::Services, view::Notice,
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
    /// The results of recent changes, for the pages that follow them.
    notices: Mutex<VecDeque<(u64, Notice)>>,
}

impl<E: Env> Session<E> {
    pub(crate) fn new(env: &E, config: &ConsoleConfig, identity: Identity) -> Result<Session<E>, String> {
        let services = Arc::new(Services::new(env, config, &identity)?);
        let named = ClientConfig { client_id: "ottla-console".into(), ..config.client.clone() };
        let impatient = ClientConfig { request_timeout: READ_TIMEOUT, ..named.clone() };
        let reader = Client::secured(env.clone(), impatient, identity.security);
        let nodes = Arc::new(Nodes::new(&reader));
        Ok(Session {
            user: identity.user,
            principal: identity.principal,
            monitor: Arc::new(Monitor::new(&reader, services.clone())),
            nodes,
            config: named,
            services,
            scans: Arc::default(),
            notices: Mutex::default(),
        })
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
