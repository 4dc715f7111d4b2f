//! SASL GSSAPI (RFC 4752) with MIT Kerberos, whose library is loaded when a configuration needs it. This
//! module is for Ottla's own crates.
//!
//! | Client | Server |
//! |---|---|
//! | A ticket for the service | The proof that it has the service's key |
//! | An empty message | The security layers that it offers: none, as in Kafka |
//! | Its choice of no layer | |

mod acceptor;
mod error;
mod gss;
mod initiator;
mod keytab;
mod krb5;
mod library;
mod rules;
mod settings;

pub use acceptor::{Acceptor, Progress, ServerExchange};
pub use error::Error;
pub use initiator::{ClientExchange, Initiator};
use tokio::sync::oneshot;

/// The bit for no security layer, and a maximum message size of 0.
const NO_LAYER: [u8; 4] = [1, 0, 0, 0];

/// Runs calls that read files or wait for the KDC on a thread of their own. They cannot be interrupted, so
/// the process does not wait for that thread when it exits.
#[allow(clippy::disallowed_methods, reason = "Kerberos is not simulated")]
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let (sender, result) = oneshot::channel();
    // A failure drops the sender.
    let _ =
        std::thread::Builder::new().name("ottla-kerberos".into()).spawn(move || drop(sender.send(work())));
    result
        .await
        .unwrap_or_else(|_| Err(Error::new("no thread can be started for Kerberos (ulimit -u, TasksMax)")))
}
