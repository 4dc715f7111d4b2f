//! The Kerberos settings of a listener or a client, in the forms of Java and of librdkafka.

use std::collections::BTreeSet;

use ottla_base::{collect::CollectTree, env::ReadFile, secret::Secret};

use super::{
    keytab::{self, Key},
    krb5::default_realm,
};
use crate::{Properties, sasl::Jaas};

pub(super) const JAAS: &str = "sasl.jaas.config";
pub(super) const SERVICE_NAME: &str = "sasl.kerberos.service.name";

pub(super) struct Settings {
    pub(super) service: Option<String>,
    pub(super) principal: Option<String>,
    pub(super) keytab: Option<String>,
    pub(super) ticket_cache: Option<String>,
    /// Java uses a ticket cache only on request, and librdkafka always does.
    pub(super) may_use_cache: bool,
}

/// A principal with its realm, and its keys.
pub(super) struct Identity {
    pub(super) principal: String,
    /// The library's name for the file.
    pub(super) keytab: String,
    pub(super) keys: Vec<Key>,
}

impl Settings {
    pub(super) fn read(properties: &Properties) -> Result<Settings, String> {
        let jaas: Jaas = properties.parse(JAAS)?.unwrap_or_default();
        let is_on = |name| jaas.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let service = properties.get(SERVICE_NAME);
        if service.zip(jaas.get("serviceName")).is_some_and(|(setting, option)| setting != option) {
            return Err(format!("{SERVICE_NAME}: it differs from serviceName in {JAAS}: remove one of them"));
        }
        let keytab =
            jaas.get("keyTab").filter(|_| is_on("useKeyTab")).or(properties.get("sasl.kerberos.keytab"));
        let path = |text: &str| {
            ["file://", "file:", "FILE:"]
                .iter()
                .find_map(|scheme| text.strip_prefix(scheme))
                .unwrap_or(text)
                .to_owned()
        };
        Ok(Settings {
            service: service.or(jaas.get("serviceName")).map(str::to_owned),
            principal: jaas.get("principal").or(properties.get("sasl.kerberos.principal")).map(str::to_owned),
            keytab: keytab.map(path),
            ticket_cache: jaas.get("ticketCache").map(path),
            may_use_cache: is_on("useTicketCache") || properties.get(JAAS).is_none(),
        })
    }

    /// Reads the keytab, and checks that it has the principal.
    pub(super) fn identity(&self, files: ReadFile<'_>) -> Result<Identity, String> {
        let Some((path, principal)) = self.keytab.as_ref().zip(self.principal.as_ref()) else {
            return Err(format!(
                "{JAAS}: GSSAPI (Kerberos), which is Kafka's default mechanism, needs a keytab here: write \
                 com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab=\"FILE\" \
                 principal=\"NAME\"; or choose PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER"
            ));
        };
        let file =
            Secret::new(files(path).map_err(|e| format!("{JAAS}: cannot read the keytab {path}: {e}"))?);
        let mut keys = keytab::parse(file.expose()).ok_or_else(|| {
            format!("{JAAS}: {path} is not a keytab, or is truncated: check it with `klist -k`")
        })?;
        let principal = match default_realm()? {
            Some(realm) if !principal.contains('@') => format!("{principal}@{realm}"),
            _ => principal.clone(),
        };
        let found: BTreeSet<&str> = keys.iter().map(|key| key.principal.as_str()).collect_tree();
        if !found.contains(principal.as_str()) {
            return Err(format!("{JAAS}: the keytab {path} has no key for {principal}, only for {found:?}"));
        }
        keys.retain(|key| key.principal == principal);
        Ok(Identity { principal, keytab: format!("FILE:{path}"), keys })
    }
}
