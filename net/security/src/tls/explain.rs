//! TLS errors with their likely remedies.

use std::io;

use rustls::{AlertDescription as Alert, CertificateError as Certificate, Error};

/// Explains an error of a [`Transport`](super::Transport), if it comes from TLS and not from the network.
pub fn explain(error: &io::Error) -> Option<String> {
    let error: &Error = error.get_ref()?.downcast_ref()?;
    let advice = match error {
        Error::InvalidMessage(_) => "the peer does not speak TLS: check the port and security.protocol",
        Error::NoCertificatesPresented | Error::AlertReceived(Alert::CertificateRequired) => {
            "the listener requires a client certificate: set ssl.keystore.location on the client"
        }
        Error::InvalidCertificate(Certificate::UnknownIssuer | Certificate::BadSignature) => {
            "the peer's certificate is not signed by an authority in ssl.truststore.location"
        }
        Error::InvalidCertificate(Certificate::Expired | Certificate::ExpiredContext { .. }) => {
            return Some("the peer's certificate has expired: renew it".into());
        }
        Error::InvalidCertificate(
            Certificate::NotValidForName | Certificate::NotValidForNameContext { .. },
        ) => {
            "the peer's certificate is for another host: connect by a name that it has, or add this name to it"
        }
        // The verifying library's own errors are not typed here.
        Error::InvalidCertificate(Certificate::Other(other))
            if format!("{other:?}").contains("UnsupportedCertVersion") =>
        {
            "the peer's certificate has X.509 version 1: issue it again with an extension such as subjectAltName"
        }
        Error::InvalidCertificate(_) => "the peer's certificate is not acceptable",
        Error::AlertReceived(Alert::CertificateExpired) => {
            "the peer says that our certificate has expired: renew it"
        }
        Error::AlertReceived(
            Alert::UnknownCA | Alert::BadCertificate | Alert::CertificateUnknown | Alert::DecryptError,
        ) => {
            "the peer does not accept our certificate: check its trust store, and the certificate's host names"
        }
        Error::PeerIncompatible(_)
        | Error::AlertReceived(Alert::ProtocolVersion | Alert::HandshakeFailure) => {
            "there is no common TLS version or cipher suite: check ssl.enabled.protocols and ssl.cipher.suites"
        }
        _ => "TLS failed",
    };
    Some(format!("{advice} ({error})"))
}
