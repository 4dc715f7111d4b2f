//! How a command finds the schema registry, and which credentials it sends there.

use std::collections::BTreeMap;

use clap::Args;
use ottla_client::{ClientConfig, TokioEnv};
use ottla_core::env::net::is_loopback;
use ottla_http::Uri;
use ottla_security::{Properties, Protocol, sasl::Jaas};
use ottla_serde::{Error, Method, RegistryClient};

use crate::{Connect, Failure};

const URL: &str = "schema.registry.url";

/// The option that says where the schema registry is.
#[derive(Args)]
pub struct Locate {
    /// The schema registry's URLs (default: schema.registry.url of the profile, or port 8081 of the bootstrap hosts).
    #[arg(
        long,
        global = true,
        alias = "schema-registry",
        env = "OTTLA_REGISTRY",
        hide_env_values = true,
        value_name = "URL"
    )]
    registry: Option<String>,
}

fn hosts(addresses: &str) -> Vec<String> {
    let mut hosts: Vec<String> = addresses
        .split(',')
        .filter_map(|address| Some(address.trim().parse::<Uri>().ok()?.host()?.into()))
        .collect();
    hosts.dedup();
    hosts
}

impl Locate {
    /// Creates a client of the registry. Fails if a guessed address turns out to serve another cluster.
    pub async fn client(&self, env: &TokioEnv, connect: &Connect) -> Result<RegistryClient, Failure> {
        let registry = RegistryClient::new(env.clone(), self.properties(connect)?)?;
        // A guessed address may be that of another cluster's registry, whose ids mean other schemas.
        if self.registry.as_ref().is_none_or(String::is_empty)
            && !connect.properties.contains_key(URL)
            && !connect.is_default()
            && let Ok(about) = registry.call::<serde_json::Value>(Method::GET, "/v1/metadata/id", None).await
            && let Some(served) = about["scope"]["clusters"]["kafka-cluster"].as_str()
            && connect
                .client(env)
                .await?
                .describe_topics(Some(&[]))
                .await?
                .cluster_id
                .is_some_and(|own| own != served)
        {
            return Err(format!("the registry on port 8081 belongs to another cluster than {}: name the right one with --registry", connect.bootstrap).into());
        }
        Ok(registry)
    }

    /// The settings of a client of the registry.
    pub fn properties(&self, connect: &Connect) -> Result<BTreeMap<String, String>, Failure> {
        let (mut properties, given): (_, Properties) =
            (connect.properties.clone(), connect.properties.iter().collect());
        let has_tls = given.parse::<Protocol>("security.protocol")?.unwrap_or_default().has_tls();
        let (scheme, brokers) = (
            if has_tls { "https" } else { "http" },
            hosts(&ClientConfig::new(&connect.bootstrap).bootstrap.join(",")),
        );
        let default = brokers.iter().map(|host| format!("{host}:8081")).collect::<Vec<_>>().join(",");
        let urls = self
            .registry
            .as_deref()
            .filter(|urls| !urls.is_empty())
            .or(given.get(URL))
            .unwrap_or(&default)
            .split(',')
            .map(str::trim);
        let urls = urls
            .map(|url| if url.contains("://") { url.into() } else { format!("{scheme}://{url}") })
            .collect::<Vec<_>>()
            .join(",");

        // Credentials go only to hosts that their own file names, unless the command names that file too.
        let known = [brokers, hosts(given.get(URL).unwrap_or_default())].concat();
        let is_local = |host: &String| is_loopback(host.trim_matches(['[', ']']));
        let is_known = hosts(&urls)
            .iter()
            .all(|host| known.contains(host) || is_local(host) && known.iter().any(is_local));
        let is_downgrade = has_tls
            && !urls.split(',').all(|url| url.starts_with("https:") || hosts(url).iter().all(is_local));
        let is_credential =
            |key: &String| key.contains("basic.auth.user") || key.contains("bearer.auth.token");
        if !is_known && !connect.has_given_properties {
            properties.retain(|key, _| !is_credential(key));
        } else if !is_downgrade && !properties.keys().any(is_credential) {
            let jaas: Jaas = given.parse("sasl.jaas.config")?.unwrap_or_default();
            if let [Some(user), Some(password)] =
                ["username", "password"].map(|name| given.get(&format!("sasl.{name}")).or(jaas.get(name)))
            {
                properties.insert("basic.auth.user.info".into(), format!("{user}:{password}"));
            }
        }
        properties.insert(URL.into(), urls);
        Ok(properties)
    }
}

/// Adds what a user of the command line can do about an error of the registry.
pub fn with_advice(failure: Failure) -> Failure {
    let advice = match failure.source().and_then(|source| source.downcast_ref()).or(failure.downcast_ref()) {
        Some(Error::Unreachable(why)) if why.contains("invalid HTTP version") => {
            "That port may need https://"
        }
        Some(Error::Unreachable(_)) => {
            "Name one with --registry or OTTLA_REGISTRY. `ottla serve` runs one only if schema.registry.listeners is set"
        }
        Some(Error::Registry(401, _)) => "Give credentials with --profile or --command-config",
        Some(Error::Registry(40401, _)) => {
            "See `ottla schema list`, and `ottla schema register`. The values of a topic have the subject TOPIC-value"
        }
        _ => return failure,
    };
    format!("{failure}\n{advice}").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_profile_sends_its_password_only_to_its_own_hosts_over_tls() {
        let properties = [("security.protocol", "SASL_SSL"), ("sasl.username", "u"), ("sasl.password", "p")];
        let connect = Connect {
            bootstrap: "b1:9092".into(),
            properties: properties.map(|(k, v)| (k.into(), v.into())).into(),
            ..Connect::default()
        };
        let sends = |url: &str| {
            Locate { registry: Some(url.into()) }
                .properties(&connect)
                .unwrap()
                .contains_key("basic.auth.user.info")
        };
        assert_eq!(
            ["", "b1:443", "http://b1:8081", "https://other", "localhost:8081"].map(sends),
            [true, true, false, false, false]
        );
    }
}
