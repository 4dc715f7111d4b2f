//! The SASL requests of one authentication, whether it is a connection's first or a later one (KIP-368).

use std::{net::IpAddr, sync::Arc, time::Duration};

use bytes::{BufMut, Bytes};
use ottla_core::acl::Requester;
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    relay,
    secret::Secret,
    types::{Mono, Timestamp},
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse},
        sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse},
    },
};
use ottla_security::kerberos;
use ottla_security::sasl::{
    self, Credential, Mechanism, Scram,
    server::{Authenticated, Context, INVALID_TOKEN, Pending, Step},
};

use crate::{
    broker::Broker,
    common::{metrics::Refusal, topology::ListenerType},
    handlers::{
        Decoded, decode, refuse,
        request::{Close, Origin, Reply, Request},
    },
    security::{leases::Lease, listener::ListenerSecurity},
};

/// Longer sessions would overflow the clocks of clients.
const SESSION_MAX: Duration = Duration::from_secs(365 * 86_400);

/// The users of a listener.
pub(super) struct Users<'a, E: Env> {
    pub(super) broker: &'a Broker<E>,
    pub(super) listener: &'a ListenerSecurity,
    pub(super) listener_type: ListenerType,
}

impl<E: Env> Users<'_, E> {
    /// The credential with which voters log in to each other before they have the metadata.
    fn own_credential(&self, user: &str, scram: Scram) -> Option<&Credential> {
        let (own, credential) = self.listener.own_user.get(&scram)?;
        (own == user && self.listener_type == ListenerType::Controllers).then_some(credential)
    }
}

impl<E: Env> Context for Users<'_, E> {
    fn now(&self) -> Timestamp {
        self.broker.env.wall()
    }

    fn nonce(&self) -> String {
        sasl::random_text(|| self.broker.env.random_u64())
    }

    fn credential(&self, user: &str, scram: Scram) -> Option<Credential> {
        match self.own_credential(user, scram) {
            Some(credential) => Some(credential.clone()),
            // An old snapshot may have users that were deleted since.
            None if !self.broker.quorum.has_caught_up() => None,
            None => {
                Credential::decode(self.broker.quorum.image().access().users().get(user)?.get(scram.name())?)
            }
        }
    }

    fn decoy_key(&self) -> Secret<Vec<u8>> {
        let quorum = &self.broker.quorum;
        Secret::new(quorum.image().founder().unwrap_or(quorum.replica().directory).0.into())
    }
}

/// What a successful authentication establishes.
#[derive(Clone)]
pub(super) struct Session {
    mechanism: Mechanism,
    pub(super) expires: Option<Mono>,
    /// Only users in the metadata have one.
    pub(super) lease: Option<Arc<Lease>>,
}

/// An authentication in progress.
#[derive(Default)]
pub(super) struct Dialog {
    /// The session that is being renewed.
    renewed: Option<Session>,
    /// Known after the handshake.
    mechanism: Option<Mechanism>,
    /// After version 0 of the handshake, messages come without a request around them.
    is_bare: bool,
    /// The addresses of the user for whom a service logs in.
    relayed_for: Vec<IpAddr>,
    pending: Option<Pending>,
    kerberos: Option<kerberos::ServerExchange>,
    /// The client has been sent the challenge that reports an invalid token, and has to acknowledge it.
    has_invalid_token: bool,
}

pub(super) enum Progress {
    Continues,
    /// The client's identity and its session.
    Done(Requester, Session),
    /// The failure is recorded. The reply is to be sent after a delay, and the connection closed.
    Failed,
}

impl Dialog {
    pub(super) fn renewing(session: Session) -> Dialog {
        Dialog { renewed: Some(session), ..Dialog::default() }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.mechanism.is_some()
    }

    /// Handles one frame, and writes its reply.
    pub(super) async fn step<E: Env>(
        &mut self,
        users: &Users<'_, E>,
        origin: &Origin,
        frame: &Bytes,
        reply: &mut Reply<E>,
    ) -> Result<Progress, Close> {
        if let (Some(mechanism), true) = (self.mechanism, self.is_bare) {
            let (progress, response) = self.authenticate(users, origin, mechanism, frame).await;
            // GSSAPI ends with a message of the client.
            let is_last = mechanism == Mechanism::Gssapi && matches!(progress, Progress::Done(..));
            if response.error_code == 0 && !is_last {
                reply.out.put_u32(response.auth_bytes.len() as u32);
                reply.out.put(response.auth_bytes);
            }
            return Ok(progress);
        }
        let Decoded::Known(_, request) = decode(frame, origin.listener_type)? else {
            return Err(Close::Refused(Refusal::Unauthenticated));
        };
        match (self.mechanism, request.key) {
            (None, ApiKey::SaslHandshake) => self.handshake(users, origin, &request, reply),
            (Some(mechanism), ApiKey::SaslAuthenticate) => {
                let (progress, response) = self
                    .authenticate(
                        users,
                        origin,
                        mechanism,
                        &request.unguarded::<SaslAuthenticateRequest>()?.auth_bytes,
                    )
                    .await;
                reply.answer(&request, response).map(|()| progress)
            }
            // Some clients ignore the challenge about their token, and learn of the failure only from this.
            (Some(_), ApiKey::ApiVersions | ApiKey::Metadata | ApiKey::SaslHandshake)
                if frame.len() <= 4_096 =>
            {
                users.broker.refuse(&origin.host, Refusal::Unauthenticated);
                refuse(&request, ErrorCode::IllegalSaslState, "", reply).map(|()| Progress::Failed)
            }
            _ => Err(Close::Refused(Refusal::Unauthenticated)),
        }
    }

    fn handshake<E: Env>(
        &mut self,
        users: &Users<'_, E>,
        origin: &Origin,
        request: &Request,
        reply: &mut Reply<E>,
    ) -> Result<Progress, Close> {
        let (enabled, wanted) =
            (&users.listener.sasl.mechanisms, request.unguarded::<SaslHandshakeRequest>()?.mechanism);
        self.mechanism = enabled.iter().copied().find(|mechanism| {
            wanted == mechanism.name()
                && self.renewed.as_ref().is_none_or(|session| session.mechanism == *mechanism)
        });
        self.is_bare = request.version == 0;
        self.relayed_for =
            relay::addresses(request.header.client_id.as_deref().unwrap_or_default()).collect();
        let (code, progress) = if self.mechanism.is_some() {
            (ErrorCode::None, Progress::Continues)
        } else {
            users.broker.authentication_failed(
                origin,
                &wanted[..wanted.floor_char_boundary(40)],
                "",
                "the mechanism is not in sasl.enabled.mechanisms, or differs from the session's",
            );
            (ErrorCode::UnsupportedSaslMechanism, Progress::Failed)
        };
        let mechanisms = enabled.iter().map(|mechanism| mechanism.name().into()).collect();
        reply
            .answer(request, SaslHandshakeResponse { error_code: code.code(), mechanisms })
            .map(|()| progress)
    }

    async fn authenticate<E: Env>(
        &mut self,
        users: &Users<'_, E>,
        origin: &Origin,
        mechanism: Mechanism,
        message: &[u8],
    ) -> (Progress, SaslAuthenticateResponse) {
        if let (Mechanism::Gssapi, Some(acceptor)) = (mechanism, &users.listener.kerberos) {
            let progress = match self.kerberos.take() {
                Some(exchange) => exchange.step(message),
                None => acceptor.clone().begin(message.to_vec()).await,
            };
            return self.continue_kerberos(users, origin, progress);
        }
        let with = |text: String| SaslAuthenticateResponse { auth_bytes: text.into(), ..Default::default() };
        let step = match self.pending.take() {
            _ if self.has_invalid_token => return failure(INVALID_TOKEN),
            Some(pending) => pending.finish(message, users),
            None => users.listener.sasl.begin(mechanism, message, users),
        };
        match step {
            Ok(Step::Challenge(text, pending)) => {
                self.pending = Some(pending);
                (Progress::Continues, with(text))
            }
            Ok(Step::Done(text, authenticated)) => self.admit(users, origin, mechanism, authenticated, text),
            Err(failed) => {
                users.broker.authentication_failed(origin, mechanism.name(), &failed.user, failed.reason);
                match mechanism {
                    Mechanism::OAuthBearer if failed.user.is_empty() => {
                        self.has_invalid_token = true;
                        (Progress::Continues, with(INVALID_TOKEN.into()))
                    }
                    Mechanism::Plain => failure("Authentication failed: Invalid username or password"),
                    _ => failure(&format!("Authentication failed: invalid credentials for {mechanism}")),
                }
            }
        }
    }

    fn continue_kerberos<E: Env>(
        &mut self,
        users: &Users<'_, E>,
        origin: &Origin,
        progress: Result<kerberos::Progress, kerberos::Error>,
    ) -> (Progress, SaslAuthenticateResponse) {
        match progress {
            Ok(kerberos::Progress::Challenge(token, exchange)) => {
                self.kerberos = Some(exchange);
                (
                    Progress::Continues,
                    SaslAuthenticateResponse { auth_bytes: token.into(), ..Default::default() },
                )
            }
            Ok(kerberos::Progress::Done(authenticated)) => {
                self.admit(users, origin, Mechanism::Gssapi, authenticated, String::new())
            }
            Err(error) => {
                users.broker.authentication_failed(origin, Mechanism::Gssapi.name(), "", &error.to_string());
                failure(&format!("Authentication failed on the broker: {}", error.reason()))
            }
        }
    }

    /// Starts the session of a client that has proved its identity. `text` is the mechanism's last message.
    fn admit<E: Env>(
        &self,
        users: &Users<'_, E>,
        origin: &Origin,
        mechanism: Mechanism,
        authenticated: Authenticated,
        text: String,
    ) -> (Progress, SaslAuthenticateResponse) {
        let Authenticated { user, valid_for, groups, .. } = authenticated;
        let principal = format!("User:{user}");
        if self.renewed.is_some() && principal != origin.requester.principal {
            users.broker.authentication_failed(
                origin,
                mechanism.name(),
                &user,
                "a connection cannot change its principal",
            );
            return failure("Authentication failed: a connection cannot change its principal");
        }
        users.broker.authenticated(origin, mechanism.name(), &principal);
        let mut requester = users.broker.security.policy.member(&principal, &groups, &origin.host);
        requester.relay_for(self.relayed_for.iter().copied());
        let lifetime = valid_for
            .iter()
            .chain(users.listener.session_max.get(&mechanism))
            .min()
            .map(|time| SESSION_MAX.min(*time));
        let expires = lifetime.map(|time| users.broker.env.now() + time);
        ottla_core::planted!("sasl/session-never-expires": expires = None);
        let lease = match mechanism {
            Mechanism::Scram(scram) if users.own_credential(&user, scram).is_none() => {
                let Broker { security, quorum, env, .. } = users.broker;
                Some(security.leases.grant(quorum.published(), &user, scram.name(), env.now()))
            }
            _ => None,
        };
        let session_lifetime_ms = lifetime.map_or(0, |time| time.as_millis() as i64);
        (
            Progress::Done(requester, Session { mechanism, expires, lease }),
            SaslAuthenticateResponse { session_lifetime_ms, auth_bytes: text.into(), ..Default::default() },
        )
    }
}

fn failure(message: &str) -> (Progress, SaslAuthenticateResponse) {
    let error_code = ErrorCode::SaslAuthenticationFailed.code();
    (
        Progress::Failed,
        SaslAuthenticateResponse { error_code, error_message: Some(message.into()), ..Default::default() },
    )
}
