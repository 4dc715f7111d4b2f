//! The SASL exchange of a connection: at its start, and again before its session ends (KIP-368).
//!
//! Its requests are written directly to the stream, because a broker accepts no other request between them.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use ottla_base::types::Mono;
use ottla_base::{
    env::{Chunk, Env, OutQueue, Stream, net::host_of, until},
    errors::ErrorCode,
    relay,
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse},
            sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse},
        },
    },
    wire::Message,
};
use ottla_security::kerberos::{self, Initiator};
use ottla_security::sasl::{self, Mechanism};
use tokio::sync::oneshot;

use super::{
    encode,
    line::{Line, StreamOf},
};
use crate::{
    ClientError,
    api::{Request, decode},
    security::Login,
};

impl<E: Env> Line<E> {
    /// Authenticates, and notes when to do so again.
    pub(super) async fn authenticate(&self, stream: &StreamOf<E>) -> Result<(), ClientError> {
        let Some(login) = self.security.login.as_deref() else { return Ok(()) };
        let nonce = sasl::random_text(|| self.env.random_u64());
        // A slow issuer must not use up the time that the broker allows for the exchange.
        let first = match login {
            Login::Kerberos(initiator) => return Box::pin(self.present_ticket(stream, initiator)).await,
            Login::Plain(message) | Login::FixedBearer(message) => message.clone(),
            Login::Scram(client) => client.first(&nonce).into(),
            Login::Bearer(tokens, extensions) => {
                sasl::client::bearer(&tokens.current(&self.env).await?, extensions)
            }
        };
        self.handshake(stream, login.mechanism()).await?;
        let began = self.env.now();
        let mut response = self.step(stream, first.expose().as_bytes()).await?;
        if let Login::Scram(client) = login {
            let (proof, signature) =
                client.prove(&nonce, &response.auth_bytes).map_err(|why| self.refused(&why))?;
            response = self.step(stream, proof.as_bytes()).await?;
            if !signature.is_in(&response.auth_bytes) {
                return Err(
                    self.refused("the broker cannot prove that it knows this user: it may be an impostor")
                );
            }
        } else if !response.auth_bytes.is_empty() {
            return Err(self.refused(
                "the broker has refused the token, and its log says why: check expiry, issuer and audience",
            ));
        }
        self.schedule_renewal(began, &response);
        Ok(())
    }

    async fn present_ticket(
        &self,
        stream: &StreamOf<E>,
        initiator: &Arc<Initiator>,
    ) -> Result<(), ClientError> {
        let failed = |error: kerberos::Error| {
            if error.is_transient() {
                ClientError::Connect(format!("{}: {error}", self.address))
            } else {
                self.refused(&error.to_string())
            }
        };
        let host = host_of(&self.address);
        let (mut exchange, ticket) = initiator.clone().begin(&self.env, host).await.map_err(failed)?;
        self.handshake(stream, Mechanism::Gssapi).await?;
        let began = self.env.now();
        let reply = self.step(stream, &ticket).await;
        if matches!(reply, Err(ClientError::Broker(..))) {
            initiator.discard_tickets();
        }
        let offer = self.step(stream, &exchange.verify_server(&reply?.auth_bytes).map_err(failed)?).await?;
        let response = self.step(stream, &exchange.finish(&offer.auth_bytes).map_err(failed)?).await?;
        self.schedule_renewal(began, &response);
        Ok(())
    }

    fn schedule_renewal(&self, began: Mono, response: &SaslAuthenticateResponse) {
        let lifetime = Duration::from_millis(response.session_lifetime_ms.clamp(0, u32::MAX.into()) as u64);
        self.state().renew_at = (!lifetime.is_zero()).then(|| began + lifetime * 3 / 4);
    }

    fn refused(&self, why: &str) -> ClientError {
        ClientError::Broker(ErrorCode::SaslAuthenticationFailed, format!("{}: {why}", self.address))
    }

    async fn handshake(&self, stream: &StreamOf<E>, mechanism: Mechanism) -> Result<(), ClientError> {
        const NO_SASL: &str = "the listener does not use SASL: check the port and security.protocol";
        self.version(ApiKey::SaslAuthenticate).map_err(|_| self.refused(NO_SASL))?;
        let request = SaslHandshakeRequest { mechanism: mechanism.name().into() };
        let response: SaslHandshakeResponse = self.exchange(stream, ApiKey::SaslHandshake, &request).await?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => Ok(()),
            code @ ErrorCode::UnsupportedSaslMechanism => {
                let why = format!(
                    "{} does not accept {mechanism}: set sasl.mechanism to {}",
                    self.address,
                    response.mechanisms.join(" or ")
                );
                Err(ClientError::Broker(code, why))
            }
            _ => Err(self.refused(NO_SASL)),
        }
    }

    async fn step(
        &self,
        stream: &StreamOf<E>,
        message: &[u8],
    ) -> Result<SaslAuthenticateResponse, ClientError> {
        let request = SaslAuthenticateRequest { auth_bytes: Bytes::copy_from_slice(message) };
        let response: SaslAuthenticateResponse =
            self.exchange(stream, ApiKey::SaslAuthenticate, &request).await?;
        if response.error_code == 0 {
            Ok(response)
        } else {
            Err(self.refused(response.error_message.as_deref().unwrap_or_default()))
        }
    }

    async fn exchange<A: Message>(
        &self,
        stream: &StreamOf<E>,
        key: ApiKey,
        request: Request<'_>,
    ) -> Result<A, ClientError> {
        let (version, (sender, response), mut frame) =
            (self.version(key)?, oneshot::channel(), BytesMut::new());
        {
            let mut state = self.state();
            let id = state.next_id()?;
            let client_id = relay::client_id(&self.config.client_id, &self.security.relayed_for);
            encode(&mut frame, key, version, id, &client_id, request)?;
            state.waiting.insert(id, sender);
        }
        let mut queue = OutQueue::default();
        queue.push(Chunk::Bytes(frame.freeze()));
        // Closing the connection ends the wait, and the callers of the requests behind this one have timeouts that do so.
        let failed = async {
            if stream.send(&mut queue).await.is_ok() {
                std::future::pending::<()>().await;
            }
        };
        decode(
            key,
            version,
            until(failed, response).await.and_then(Result::ok).ok_or(ClientError::Disconnected)?,
        )
    }
}
