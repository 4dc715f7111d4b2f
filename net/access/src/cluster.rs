//! The users of any Kafka cluster, for a service that runs apart from the brokers.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use hashlink::LruCache;
use ottla_base::{relay, types::Mono};
use ottla_client::{
    Client, ClientError, Env, ErrorCode,
    acl::ResourceType,
    messages::{
        ApiKey,
        generated::{
            describe_cluster::{DescribeClusterRequest, DescribeClusterResponse},
            metadata::{MetadataRequest, MetadataResponse, request::MetadataRequestTopic},
        },
    },
};
use ottla_http::{
    Credentials, Parts, Peer,
    header::{AUTHORIZATION, HeaderValue},
};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::{Authenticated, Permission, TokenHolders, User, Users};

/// How long a login and its permissions are trusted.
const SESSION_MAX: Duration = Duration::from_secs(5);
const SESSIONS_MAX: usize = 256;
const CONCURRENT_LOGINS_MAX: usize = 16;
const NAME_MAX_BYTES: usize = 1_024;
const TOPICS_PER_REQUEST: usize = 500;

/// Logs in to the cluster with the password or token of each HTTP user, and asks it for that user's authorized operations.
pub struct ClusterUsers<E: Env> {
    client: Client<E>,
    sessions: Mutex<LruCache<SessionKey, Arc<Session<E>>>>,
    logins: Semaphore,
    holders: TokenHolders,
    action: &'static str,
}

/// The credentials, and the addresses from which they came. ACLs may deny some addresses.
type SessionKey = (HeaderValue, Vec<IpAddr>);

/// A topic, or the cluster for `None`.
type Resource = Option<String>;

struct Session<E: Env> {
    client: Client<E>,
    principal: String,
    end: Mono,
    /// One bit for each authorized operation.
    operations: Mutex<BTreeMap<Resource, i32>>,
}

struct ClusterUser<E: Env> {
    session: Arc<Session<E>>,
    address: String,
    action: &'static str,
    /// Each request asks once about each resource that seems forbidden, so that a new ACL applies at once.
    asked: Mutex<BTreeSet<Resource>>,
    to_ask: Mutex<Vec<Resource>>,
}

impl<E: Env> ClusterUsers<E> {
    /// Users connect with the addresses, the TLS configuration and the SASL mechanism of `client`.
    pub fn new(client: Client<E>) -> ClusterUsers<E> {
        ClusterUsers {
            client,
            sessions: LruCache::new(SESSIONS_MAX).into(),
            logins: Semaphore::new(CONCURRENT_LOGINS_MAX),
            holders: TokenHolders::new(None),
            action: "SchemaRegistry",
        }
    }

    /// Names the service in the audit log. The default is `SchemaRegistry`.
    pub fn audited_as(self, action: &'static str) -> ClusterUsers<E> {
        ClusterUsers { action, ..self }
    }

    async fn session(&self, head: &Parts, peer: &Peer) -> Result<Option<Arc<Session<E>>>, ClientError> {
        let (env, Some(header)) = (self.client.env(), head.headers.get(AUTHORIZATION)) else {
            return Ok(None);
        };
        let relayed_for = head.headers.get(relay::HEADER).and_then(|value| value.to_str().ok());
        let addresses = [peer.host.as_str()].into_iter().chain(relayed_for).filter_map(relay::address);
        let key: SessionKey = (header.clone(), addresses.collect());
        if let Some(session) = self.sessions.lock().get(&key).filter(|session| env.now() < session.end) {
            return Ok(Some(session.clone()));
        }
        let Some(credentials) = Credentials::of(&head.headers) else { return Ok(None) };
        let own = self.client.security().clone().relaying_for(key.1.iter().copied());
        let security = match credentials.clone() {
            // PLAIN separates its fields by NUL.
            Credentials::Basic(user, password) if user.contains('\0') || password.expose().contains('\0') => {
                return Ok(None);
            }
            Credentials::Basic(user, password) => own.with_password(&user, password),
            Credentials::Bearer(token) => {
                own.with_token_provider(move || std::future::ready(Ok(token.clone())))
            }
        };
        let (client, _turn) = (
            Client::secured(env.clone(), self.client.config().clone(), security),
            self.logins.acquire().await,
        );
        match client.describe_topics(Some(&[])).await {
            Err(ClientError::Broker(
                ErrorCode::SaslAuthenticationFailed | ErrorCode::UnsupportedSaslMechanism,
                _,
            )) => return Ok(None),
            result => result?,
        };
        let principal = match &credentials {
            Credentials::Basic(user, _) => format!("User:{user}"),
            Credentials::Bearer(token) => self.holders.find(&client, token).await?.principal,
        };
        let session = Arc::new(Session {
            client,
            principal,
            end: env.now() + SESSION_MAX,
            operations: Mutex::default(),
        });
        let mut sessions = self.sessions.lock();
        sessions.retain(|_, session| env.now() < session.end);
        sessions.insert(key, session.clone());
        Ok(Some(session))
    }
}

impl<E: Env> Users for ClusterUsers<E> {
    fn authenticate<'a>(&'a self, head: &'a Parts, peer: &'a Peer) -> BoxFuture<'a, Authenticated> {
        let user = |session| {
            Arc::new(ClusterUser {
                session,
                address: peer.host.clone(),
                action: self.action,
                asked: Mutex::default(),
                to_ask: Mutex::default(),
            }) as _
        };
        Box::pin(async move { Ok(self.session(head, peer).await?.map(user)) })
    }
}

impl<E: Env> Session<E> {
    async fn ask(&self, resources: &[Resource]) -> Result<(), ClientError> {
        if resources.contains(&None) {
            let request =
                DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
            let response: DescribeClusterResponse =
                self.client.call(ApiKey::DescribeCluster, &request).await?;
            self.operations.lock().insert(None, response.cluster_authorized_operations);
        }
        let topics = resources
            .iter()
            .flatten()
            .map(|name| MetadataRequestTopic { name: Some(name.as_str().into()), ..Default::default() })
            .collect();
        let request = MetadataRequest {
            topics: Some(topics),
            allow_auto_topic_creation: false,
            include_topic_authorized_operations: true,
            ..Default::default()
        };
        let response: MetadataResponse = self.client.call(ApiKey::Metadata, &request).await?;
        let found = response.topics.iter().filter_map(|topic| {
            Some((Some(topic.name.as_ref()?.to_string()), topic.topic_authorized_operations))
        });
        self.operations.lock().extend(found);
        Ok(())
    }
}

impl<E: Env> ClusterUser<E> {
    fn audit(&self, event: &str, resource: &str, detail: &str, error: &str) {
        let (principal, address, error) =
            (&self.session.principal, &self.address, Some(error).filter(|error| !error.is_empty()));
        tracing::info!(target: "ottla::audit", event, principal, address, listener = "HTTP", action = self.action, resource, detail, error);
    }
}

impl<E: Env> User for ClusterUser<E> {
    fn may(&self, permission: &Permission) -> bool {
        let resource = (permission.kind == ResourceType::Topic).then(|| permission.name.clone());
        let is_allowed = self
            .session
            .operations
            .lock()
            .get(&resource)
            .is_some_and(|bits| 0 < *bits && bits & (1 << permission.operation as i32) != 0);
        if !is_allowed
            && permission.name.len() <= NAME_MAX_BYTES
            && self.asked.lock().insert(resource.clone())
        {
            self.to_ask.lock().push(resource);
        }
        is_allowed
    }

    fn learn(&self) -> BoxFuture<'_, Result<bool, ClientError>> {
        let resources = std::mem::take(&mut *self.to_ask.lock());
        Box::pin(async move {
            for some in resources.chunks(TOPICS_PER_REQUEST) {
                self.session.ask(some).await?;
            }
            Ok(!resources.is_empty())
        })
    }

    fn denied(&self, permission: &Permission) {
        self.audit(
            "denied",
            &format!("{}:{}", permission.kind, permission.name),
            &permission.operation.to_string(),
            "",
        );
    }

    fn changed(&self, resource: &str, detail: &str, error: &str) {
        self.audit("change", resource, detail, error);
    }
}
