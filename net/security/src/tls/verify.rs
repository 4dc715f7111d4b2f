//! Verification of a peer's certificate. Like Java, it accepts a host that is named only in the common name.

use rustls::{
    DigitallySignedStruct, DistinguishedName, Error, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::{self, WebPkiSupportedAlgorithms},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::{
        ParsedCertificate,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
};
use webpki::KeyUsage;
use x509_parser::{extensions::GeneralName, parse_x509_certificate};

use super::{chain::Trust, normalize::Normalized, rsa_pss};

#[derive(Debug)]
pub(super) struct ServerVerifier {
    /// `None` accepts any server that has the key of the certificate that it presents.
    pub(super) trust: Option<Trust>,
    pub(super) checks_host: bool,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

#[derive(Debug)]
pub(super) struct ClientVerifier {
    pub(super) trust: Trust,
    pub(super) requires_certificate: bool,
}

/// Name constraints do not cover the common name, so it does not count where a chain may have any.
fn has_common_name(
    trust: &Trust,
    certificate: &[u8],
    intermediates: &[CertificateDer<'_>],
    host: &ServerName<'_>,
) -> bool {
    let (ServerName::DnsName(host), Ok((_, parsed))) = (host, parse_x509_certificate(certificate)) else {
        return false;
    };
    let is_unconstrained = |der: &CertificateDer<'_>| {
        parse_x509_certificate(der)
            .is_ok_and(|(_, issuer)| issuer.name_constraints().is_ok_and(|found| found.is_none()))
    };
    let has_no_dns_name = parsed.subject_alternative_name().is_ok_and(|names| {
        !names
            .iter()
            .flat_map(|names| &names.value.general_names)
            .any(|name| matches!(name, GeneralName::DNSName(_)))
    });
    let common_name = parsed.subject().iter_common_name().last().and_then(|name| name.as_str().ok());
    has_no_dns_name
        && common_name.is_some_and(|name| is_name_of(name, host.as_ref()))
        && intermediates.iter().all(is_unconstrained)
        && !trust.has_name_constraints()
}

/// A wildcard stands for the first label, and needs two more.
fn is_name_of(name: &str, host: &str) -> bool {
    match name.strip_prefix("*.") {
        Some(domain) => {
            domain.contains('.')
                && host.split_once('.').is_some_and(|(_, own)| own.eq_ignore_ascii_case(domain))
        }
        None => name.eq_ignore_ascii_case(host),
    }
}

fn verify_tls12_signature(
    message: &[u8],
    certificate: &[u8],
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    crypto::verify_tls12_signature(message, &Normalized::new(certificate, &[]).leaf, signed, algorithms)
}

fn verify_tls13_signature(
    message: &[u8],
    certificate: &[u8],
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    rsa_pss::verify(message, certificate, signed).unwrap_or_else(|| {
        crypto::verify_tls13_signature(message, &Normalized::new(certificate, &[]).leaf, signed, algorithms)
    })
}

fn schemes(algorithms: &WebPkiSupportedAlgorithms) -> Vec<SignatureScheme> {
    algorithms.supported_schemes().into_iter().chain(rsa_pss::schemes()).collect()
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(trust) = &self.trust else { return Ok(ServerCertVerified::assertion()) };
        trust.verify(certificate, intermediates, KeyUsage::server_auth(), now)?;
        if self.checks_host && !has_common_name(trust, certificate, intermediates, host) {
            verify_server_name(&ParsedCertificate::try_from(&Normalized::new(certificate, &[]).leaf)?, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        schemes(&self.algorithms)
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.requires_certificate
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.trust.subjects
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust.verify(certificate, intermediates, KeyUsage::client_auth(), now)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.trust.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.trust.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        schemes(&self.trust.algorithms)
    }
}
