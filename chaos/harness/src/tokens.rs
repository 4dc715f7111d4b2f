//! A token issuer for tests.

pub use ottla_security::sasl::test_issuer::{AUDIENCE, ISSUER, Issuer};
