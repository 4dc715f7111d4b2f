//! Signs users in by logging in to the cluster with their credentials, and finds their sessions by a cookie.

use std::{collections::BTreeMap, future::ready, net::IpAddr, sync::Arc, time::Duration};

use ottla_access::TokenHolders;
use ottla_base::{acl::ANONYMOUS, secret::Secret, types::Mono};
use ottla_client::{Client, ClientError, Env, ErrorCode, Security};
use ottla_http::{Credentials, Request, StatusCode};
use ottla_security::{
    Properties,
    sasl::{Jaas, Mechanism},
};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};

use crate::{
    ConsoleConfig, failure::Failure, guard, identity::Identity, params::Params, patience::within,
    session::Session,
};

const IDLE_MAX: Duration = Duration::from_secs(60 * 60);
const AGE_MAX: Duration = Duration::from_secs(12 * 60 * 60);
/// How often a session in use logs in again. Its open connections would outlive a deleted user or a changed password.
const VERIFY_EVERY: Duration = Duration::from_secs(30);
const LOGIN_WITHIN: Duration = Duration::from_secs(5);
const SESSIONS_MAX: usize = 256;
const CONCURRENT_LOGINS_MAX: usize = 4;
/// How long the open connections of a session have to show that the cluster is up.
const RESPONSE_WITHIN: Duration = Duration::from_secs(1);
/// The property with the claim that names a token's user.
const USER_CLAIM: &str = "sasl.oauthbearer.sub.claim.name";
/// The property with the comma-separated names of the users of PLAIN, which a node sets for its console.
const PLAIN_USERS: &str = "ottla.console.plain.users";

struct Entry<E: Env> {
    session: Arc<Session<E>>,
    began_at: Mono,
    used_at: Mono,
    verified_at: Mono,
}

pub(crate) struct Sessions<E: Env> {
    env: E,
    config: Arc<ConsoleConfig>,
    holders: TokenHolders,
    by_token: Mutex<BTreeMap<u128, Entry<E>>>,
    logins: Semaphore,
}

fn load(env: &impl Env, properties: &BTreeMap<String, String>) -> Result<Security, ClientError> {
    Security::load(&properties.iter().collect(), &|path| env.read_config_file(path))
}

/// The identity of a console without a sign-in.
pub(crate) fn shared_identity(env: &impl Env, config: &ConsoleConfig) -> Result<Identity, String> {
    let given: Properties = config.properties.iter().collect();
    let jaas: Jaas = given.parse("sasl.jaas.config")?.unwrap_or_default();
    let [user, password] =
        ["username", "password"].map(|name| given.get(&format!("sasl.{name}")).or(jaas.get(name)));
    let security = load(env, &config.properties).map_err(|why| why.to_string())?;
    let is_anonymous =
        !security.has_sasl() && !config.properties.keys().any(|key| key.starts_with("ssl.key"));
    let unnamed = if is_anonymous { ANONYMOUS } else { "(the console's own)" };
    Ok(Identity {
        user: None,
        address: None,
        principal: user.map_or(unnamed.into(), |user| format!("User:{user}")),
        security,
        credentials: user
            .zip(password)
            .map(|(user, password)| Credentials::Basic(user.into(), password.into())),
        properties: config.properties.clone(),
    })
}

/// The identity that a visitor claims, for one mechanism; `None` if the form has nothing for it.
fn claimed(
    env: &impl Env,
    config: &ConsoleConfig,
    mechanism: Mechanism,
    form: &Params,
    address: Option<IpAddr>,
) -> Result<Option<Identity>, ClientError> {
    let (user, password, token) = (form.get("user").trim(), form.get("password"), form.get("token").trim());
    let (is_token, mut properties) = (mechanism == Mechanism::OAuthBearer, config.without_credentials());
    // PLAIN separates its fields by NUL.
    let has_password = [user, password].iter().all(|text| !text.is_empty() && !text.contains('\0'));
    if if is_token { token.is_empty() } else { !has_password } {
        return Ok(None);
    }
    let mut with_login = properties.clone();
    // A listener may demand a certificate besides the login. A registry would take it for the user's identity.
    properties.retain(|key, _| {
        // The password alone proves nothing, and opens a key store that serves as the trust store.
        key == "ssl.key.password"
            || !["ssl.keystore.", "ssl.key.", "ssl.certificate."].iter().any(|part| key.contains(part))
    });
    if is_token {
        let has_tls =
            properties.get("security.protocol").is_some_and(|name| name.to_uppercase().ends_with("SSL"));
        with_login.insert("security.protocol".into(), if has_tls { "SSL" } else { "PLAINTEXT" }.into());
        let (secret, copy): (Secret, Secret) = (token.into(), token.into());
        return Ok(Some(Identity {
            // The cluster names the holder after the login.
            principal: String::new(),
            user: None,
            address,
            security: load(env, &with_login)?.with_token_provider(move || ready(Ok(copy.clone()))),
            credentials: Some(Credentials::Bearer(secret)),
            properties,
        }));
    }
    let login = [("sasl.mechanism", mechanism.name()), ("sasl.username", user), ("sasl.password", password)];
    with_login.extend(login.map(|(key, value)| (key.into(), value.into())));
    Ok(Some(Identity {
        user: Some(user.into()),
        address,
        principal: format!("User:{user}"),
        security: load(env, &with_login)?,
        credentials: Some(Credentials::Basic(user.into(), password.into())),
        properties,
    }))
}

/// Logs in with a client that has no connection yet. False means that the cluster refuses the credentials.
async fn is_accepted<E: Env>(client: &Client<E>) -> Result<bool, Failure> {
    let login = async {
        match client.describe_topics(Some(&[])).await {
            Err(ClientError::Broker(
                ErrorCode::SaslAuthenticationFailed | ErrorCode::UnsupportedSaslMechanism,
                _,
            )) => Ok(false),
            result => result.map(|_| true),
        }
    };
    within(client.env(), LOGIN_WITHIN, "the cluster", login).await
}

/// Browsers send a host's cookies to all of its ports, and two consoles must not overwrite each other's.
fn cookie_name(request: &Request) -> String {
    format!("ottla-console-{}", guard::host(request).1.unwrap_or(0))
}

fn token_of(request: &Request) -> Option<u128> {
    let name = cookie_name(request);
    let mut cookies =
        guard::header(request, "cookie").split(';').filter_map(|pair| pair.trim().split_once('='));
    u128::from_str_radix(cookies.find(|(other, _)| *other == name)?.1, 16).ok()
}

/// The `Set-Cookie` header. It has no `Path`, so the browser limits the cookie to the console's prefix.
pub(crate) fn cookie(request: &Request, has_tls: bool, token: Option<u128>) -> String {
    let is_secure = has_tls || guard::header(request, "origin").starts_with("https:");
    let value = token.map_or("; Max-Age=0".into(), |token| format!("{token:032x}"));
    format!(
        "{}={value}; HttpOnly; SameSite=Lax{}",
        cookie_name(request),
        if is_secure { "; Secure" } else { "" }
    )
}

impl<E: Env> Sessions<E> {
    pub(crate) fn new(env: &E, config: Arc<ConsoleConfig>) -> Arc<Sessions<E>> {
        Arc::new(Sessions {
            env: env.clone(),
            holders: TokenHolders::new(config.properties.get(USER_CLAIM).map(String::as_str)),
            config,
            by_token: Mutex::default(),
            logins: Semaphore::new(CONCURRENT_LOGINS_MAX),
        })
    }

    /// Returns the token of a new session.
    pub(crate) async fn sign_in(
        self: &Arc<Self>,
        mechanisms: &[Mechanism],
        form: &Params,
        address: Option<IpAddr>,
    ) -> Result<(u128, Arc<Session<E>>), Failure> {
        let (_turn, config) = (self.logins.acquire().await, &*self.config);
        // Each mechanism that is tried in vain causes a failed login in the broker's audit log.
        let plain_users = config.properties.get(PLAIN_USERS).map_or("", String::as_str);
        let is_plain_user = plain_users.split(',').any(|user| user == form.get("user").trim());
        let mut mechanisms = mechanisms.to_vec();
        mechanisms.sort_by_key(|mechanism| (*mechanism == Mechanism::Plain) != is_plain_user);
        for mechanism in mechanisms {
            let Some(identity) = claimed(&self.env, config, mechanism, form, address)? else { continue };
            let credentials = identity.credentials.clone();
            let mut session = Session::new(&self.env, config, identity).map_err(Failure::invalid)?;
            if !is_accepted(&session.nodes.client).await? {
                continue;
            }
            if let Some(Credentials::Bearer(token)) = credentials {
                let found = self.holders.find(&session.nodes.client, &token);
                let holder = within(&self.env, LOGIN_WITHIN, "the cluster", found).await?;
                session.user = holder.user.or(Some("Token holder".into()));
                session.principal = holder.principal;
            }
            let session = Arc::new(session);
            return Ok((self.add(session.clone()), session));
        }
        Err(Failure::new(StatusCode::FORBIDDEN, "the cluster does not accept these credentials"))
    }

    fn add(self: &Arc<Self>, session: Arc<Session<E>>) -> u128 {
        let token = u128::from(self.env.random_u64()) << 64 | u128::from(self.env.random_u64());
        let (now, mut all) = (self.env.now(), self.by_token.lock());
        if SESSIONS_MAX <= all.len() {
            // One user who signs in again and again displaces only their own sessions.
            let rank = |entry: &Entry<E>| (entry.session.principal != session.principal, entry.used_at);
            let oldest = all.iter().min_by_key(|(_, entry)| rank(entry)).map(|(token, _)| *token);
            all.retain(|token, _| Some(*token) != oldest);
        }
        all.insert(token, Entry { session, began_at: now, used_at: now, verified_at: now });
        self.env.spawn("console-session", self.clone().expire(token));
        token
    }

    async fn expire(self: Arc<Self>, token: u128) {
        loop {
            let end =
                self.by_token.lock().get(&token).map(|e| (e.used_at + IDLE_MAX).min(e.began_at + AGE_MAX));
            match end {
                Some(end) if self.env.now() < end => self.env.sleep_until(end).await,
                _ => return drop(self.by_token.lock().remove(&token)),
            }
        }
    }

    /// Returns the session of a request that has come from `address`.
    pub(crate) async fn find(
        self: &Arc<Self>,
        request: &Request,
        address: Option<IpAddr>,
    ) -> Option<Arc<Session<E>>> {
        let (token, now) = (token_of(request)?, self.env.now());
        let (session, is_due) = {
            let mut all = self.by_token.lock();
            let entry = all.get_mut(&token)?;
            let is_due = entry.verified_at + VERIFY_EVERY <= now;
            (entry.used_at, entry.verified_at) = (now, if is_due { now } else { entry.verified_at });
            (entry.session.clone(), is_due)
        };
        let session = match session.with_new_stores(&self.config) {
            Some(renewed) => {
                self.replace(token, Some(renewed.clone()));
                renewed
            }
            None => session,
        };
        if is_due {
            let ((done, finished), sessions) = (oneshot::channel::<()>(), self.clone());
            // A request that is given up must not skip the check.
            self.env.spawn("console-verify", async move {
                sessions.verify(token, &session).await;
                drop(done);
            });
            let _ = finished.await;
        }
        let session = self.by_token.lock().get(&token)?.session.clone();
        if session.address() == address {
            return Some(session);
        }
        // ACLs may deny the new address what the session has read from the old one.
        let moved = session.reopened_for(&self.config, address).ok().map(Arc::new);
        self.replace(token, moved.clone());
        moved
    }

    /// Logs in again. A session that cannot do so must not go on with the connections of an earlier login.
    async fn verify(&self, token: u128, session: &Session<E>) {
        match is_accepted(&session.new_client()).await {
            Ok(true) => {}
            Ok(false) => self.replace(token, None),
            // A retry would not help, as with an untrusted certificate.
            Err(failure) if failure.status.is_client_error() => self.replace(token, None),
            Err(_) => {
                // While the cluster is down, the user needs the console and its last samples most.
                let asked = session.nodes.client.describe_topics(Some(&[]));
                if within(&self.env, RESPONSE_WITHIN, "the cluster", asked).await.is_ok() {
                    self.replace(token, session.reopened(&self.config).ok().map(Arc::new));
                }
            }
        }
    }

    /// Replaces a session that has not ended yet, or ends it.
    fn replace(&self, token: u128, session: Option<Arc<Session<E>>>) {
        let mut all = self.by_token.lock();
        if let Some((entry, session)) = all.remove(&token).zip(session) {
            all.insert(token, Entry { session, ..entry });
        }
    }

    /// Ends the session of a request, and returns it.
    pub(crate) fn sign_out(&self, request: &Request) -> Option<Arc<Session<E>>> {
        Some(self.by_token.lock().remove(&token_of(request)?)?.session)
    }
}
