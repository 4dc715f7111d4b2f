//! Authenticates HTTP requests with the certificates, passwords and tokens of one of the node's listeners.

use std::time::Duration;

use hashlink::LruCache;
use ottla_core::{acl::ANONYMOUS, env::Env, relay, secret::Secret, types::Mono};
use ottla_http::{Credentials, Parts, Peer};
use parking_lot::Mutex;

use super::sasl::Users;
use crate::security::listener::ListenerSecurity;
use crate::{broker::Broker, common::topology::ListenerType, handlers::request::Origin};

/// How long a verified password is accepted without hashing and auditing it again.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);
const REMEMBERED_MAX: usize = 1_024;

struct Remembered {
    password: Secret,
    /// The user's stored credentials at the time. If they have changed, the password is verified again.
    stored: Vec<Secret>,
    until: Mono,
}

/// Recently verified passwords, by user and address.
pub(super) struct HttpUsers(Mutex<LruCache<(String, String), Remembered>>);

impl HttpUsers {
    pub(super) fn new() -> HttpUsers {
        HttpUsers(LruCache::new(REMEMBERED_MAX).into())
    }

    /// Who has sent a request; `None` if credentials are missing or wrong.
    pub(super) async fn authenticate<E: Env>(
        &self,
        broker: &Broker<E>,
        listener: &ListenerSecurity,
        head: &Parts,
        peer: &Peer,
    ) -> Option<Origin> {
        let mut origin = self.identify(broker, listener, head, peer).await?;
        let relayed_for =
            head.headers.get(relay::HEADER).and_then(|value| relay::address(value.to_str().ok()?));
        origin.requester.relay_for(relayed_for);
        Some(origin)
    }

    async fn identify<E: Env>(
        &self,
        broker: &Broker<E>,
        listener: &ListenerSecurity,
        head: &Parts,
        peer: &Peer,
    ) -> Option<Origin> {
        let mut origin =
            Origin::new(&peer.host, "HTTP".into(), ListenerType::Clients, &broker.security.policy);

        let users = Users { broker, listener, listener_type: ListenerType::Clients };
        let mut groups = Vec::new();
        let (mechanism, claimed, outcome) = match Credentials::of(&head.headers) {
            _ if !listener.protocol.has_sasl() => (
                "SSL",
                peer.subject.clone().unwrap_or_default(),
                listener.principal_of(peer.subject.as_deref()),
            ),
            None => return None,
            Some(Credentials::Bearer(token)) => {
                broker.unauthenticated.turn(&broker.env).await;
                let checked = listener
                    .sasl
                    .check_token(token.expose(), &users)
                    .inspect(|valid| groups.clone_from(&valid.groups));
                (
                    "Bearer",
                    String::new(),
                    checked.map(|valid| format!("User:{}", valid.user)).map_err(|failure| failure.reason),
                )
            }
            Some(Credentials::Basic(user, password)) => {
                let stored: Vec<Secret> = broker
                    .quorum
                    .image()
                    .access()
                    .users()
                    .get(&user)
                    .into_iter()
                    .flat_map(|of| of.values().cloned())
                    .collect();
                let (key, now, principal) =
                    ((user.clone(), peer.host.clone()), broker.env.now(), format!("User:{user}"));
                if self.0.lock().get(&key).is_some_and(|known| {
                    known.password == password && known.stored == stored && now < known.until
                }) {
                    origin.requester = broker.security.policy.requester(&principal, &peer.host);
                    return Some(origin);
                }
                broker.unauthenticated.turn(&broker.env).await;
                let checked = listener.sasl.check_password(&user, &password, &users);
                if checked.is_ok() {
                    self.0.lock().insert(key, Remembered { password, stored, until: now + REMEMBERED_FOR });
                }
                ("Basic", user, checked.map(|_| principal).map_err(|failure| failure.reason))
            }
        };
        match outcome {
            Ok(principal) => {
                if principal != ANONYMOUS {
                    broker.authenticated(&origin, mechanism, &principal);
                }
                origin.requester = broker.security.policy.member(&principal, &groups, &peer.host);
                Some(origin)
            }
            Err(why) => {
                broker.authentication_failed(&origin, mechanism, &claimed, why);
                broker.env.sleep(broker.settings.latest().connections.failure_delay).await;
                None
            }
        }
    }
}
