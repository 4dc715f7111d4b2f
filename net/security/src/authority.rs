//! A small certificate authority, for clusters that have no other.

use std::{net::IpAddr, ops::Range, time::Duration};

use ottla_base::{secret::Secret, types::Timestamp};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose,
};
use x509_parser::extensions::GeneralName;

/// A certificate and its ECDSA P-256 key, as PEM.
pub struct Certified {
    /// The certificate.
    pub certificate: String,
    /// The private key.
    pub key: Secret,
}

impl Certified {
    /// Creates an authority.
    ///
    /// # Errors
    /// No key can be generated.
    pub fn authority(name: &str, validity: Range<Timestamp>) -> Result<Certified, rcgen::Error> {
        let (mut params, key) = (params(name, &[], validity)?, KeyPair::generate()?);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        Ok(Certified { certificate: params.self_signed(&key)?.pem(), key: key.serialize_pem().into() })
    }

    /// Issues a certificate with the subject `CN=name`. Without `hosts` it is valid only for a client.
    ///
    /// # Errors
    /// This authority's certificate or key is malformed, or a host is.
    pub fn issue(
        &self,
        name: &str,
        hosts: &[String],
        validity: Range<Timestamp>,
    ) -> Result<Certified, rcgen::Error> {
        let issuer = Issuer::from_ca_cert_pem(&self.certificate, KeyPair::from_pem(self.key.expose())?)?;
        let (mut params, key) = (params(name, hosts, validity)?, KeyPair::generate()?);
        params.is_ca = IsCa::ExplicitNoCa;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        params.extended_key_usages.extend(hosts.first().map(|_| ExtendedKeyUsagePurpose::ServerAuth));
        Ok(Certified { certificate: params.signed_by(&key, &issuer)?.pem(), key: key.serialize_pem().into() })
    }

    /// The contents of a PEM key store.
    pub fn key_store(&self) -> Secret {
        format!("{}{}", self.key.expose(), self.certificate).into()
    }
}

/// The common name and the hosts of the first certificate in a PEM text, as [`Certified::issue`] takes them.
pub fn names(text: &str) -> Option<(String, Vec<String>)> {
    let section = pem::parse_many(text).ok()?.into_iter().find(|section| section.tag() == "CERTIFICATE")?;
    let (_, parsed) = x509_parser::parse_x509_certificate(section.contents()).ok()?;
    let hosts = parsed
        .subject_alternative_name()
        .ok()?
        .into_iter()
        .flat_map(|names| &names.value.general_names)
        .filter_map(|name| match *name {
            GeneralName::DNSName(host) => Some(host.to_owned()),
            GeneralName::IPAddress(bytes) => <[u8; 4]>::try_from(bytes)
                .map(IpAddr::from)
                .or(<[u8; 16]>::try_from(bytes).map(IpAddr::from))
                .ok()
                .map(|ip| ip.to_string()),
            _ => None,
        });
    Some((parsed.subject().iter_common_name().next()?.as_str().ok()?.into(), hosts.collect()))
}

fn params(
    name: &str,
    hosts: &[String],
    validity: Range<Timestamp>,
) -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    let time = |at: Timestamp| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_millis(at.0.max(0) as u64);
    (params.not_before, params.not_after) = (time(validity.start), time(validity.end));
    Ok(params)
}
