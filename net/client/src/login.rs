//! Listeners that demand a login.
//!
//! Such a listener tells its versions, and closes the connection at any request but a handshake (KIP-43). That looks like a broker
//! that has ended. A client without SASL asks for the handshake only to tell the two apart.

use ottla_base::{env::Env, errors::ErrorCode};
use ottla_net::messages::{
    ApiKey,
    generated::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse},
};

use crate::{Client, ClientError, connection::Connection};

/// Returns the error of a call on a connection, or the refused login that is its cause.
pub(crate) async fn explain<E: Env>(
    client: &Client<E>,
    connection: &Connection<E>,
    error: ClientError,
) -> ClientError {
    if error != ClientError::Disconnected
        || client.security().login.is_some()
        || connection.has_served()
        || connection.version(ApiKey::SaslHandshake).is_err()
    {
        return error;
    }
    let address = connection.address();
    let asked = async {
        // No listener has a mechanism without a name: one that demands a login lists its own.
        let again = client.connection_to(address).await?;
        again.call::<_, SaslHandshakeResponse>(ApiKey::SaslHandshake, &SaslHandshakeRequest::default()).await
    };
    match asked.await {
        Ok(answer) if answer.error_code == ErrorCode::UnsupportedSaslMechanism.code() => {
            let mechanisms: Vec<&str> = answer.mechanisms.iter().map(|name| &**name).collect();
            let why = format!(
                "{address} requires authentication (SASL: {}): set security.protocol, sasl.mechanism and sasl.jaas.config",
                mechanisms.join(", ")
            );
            ClientError::Broker(ErrorCode::SaslAuthenticationFailed, why)
        }
        _ => error,
    }
}
