//! SASL and TLS without a broker.

mod fuzz;
mod sasl;
mod tls;
mod tokens;
