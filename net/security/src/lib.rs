//! TLS and SASL for the broker and its clients, configured with Kafka's keys.
//!
//! Nothing here opens a socket or reads a clock: streams, time, nonces and files come from the caller's
//! environment. The exception is the randomness inside TLS and of new keys, which the cryptographic library
//! draws itself. Kerberos is another: the system's library has its own clock, files and connections, so it is
//! not simulated.

pub mod authority;
#[doc(hidden)]
pub mod kerberos;
mod properties;
pub mod sasl;
pub mod sealing;
pub mod secrets;
pub mod tls;

pub use properties::{Properties, Protocol};
