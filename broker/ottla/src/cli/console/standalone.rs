//! `ottla console`: the console alone, for any Kafka cluster.

use std::{path::PathBuf, sync::Arc};

use clap::Args;
use ottla_client::TokioEnv;
use ottla_console::{Access, ConsoleConfig, real::RealConsole};
use ottla_core::env::net::{is_loopback, split_address};
use ottla_http::exposure::{Endpoint, Exposure};
use ottla_net::env::read_config_file;
use ottla_security::tls::{Role, Tls};

use super::{has_certificate, host_name, locate_services, mechanisms, runner::Runner};
use crate::cli::{Connect, Failure, Output, private_file, service::Foreground};

#[derive(Args)]
pub(in crate::cli) struct ConsoleArguments {
    #[command(flatten)]
    pub(in crate::cli) connect: Connect,
    /// The address to serve.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:9645")]
    listen: String,
    /// Refuses every change.
    #[arg(long)]
    read_only: bool,
    /// Serves without a sign-in, also to other hosts. Every visitor acts with the credentials of this command.
    #[arg(long)]
    allow_anonymous: bool,
    /// Takes passwords over plain HTTP from other hosts, because a proxy in front of the console has the TLS.
    #[arg(long)]
    behind_proxy: bool,
    /// A host name under which browsers reach the console, besides this machine's; can be repeated.
    #[arg(long = "host", value_name = "NAME")]
    hosts: Vec<String>,
    /// Serves HTTPS with the certificate that this properties file names in ssl.keystore.*.
    #[arg(long, value_name = "FILE")]
    tls_config: Option<PathBuf>,
    /// The schema registry's URL (default: schema.registry.url of the profile).
    #[arg(long, value_name = "URL", env = "OTTLA_REGISTRY")]
    registry: Option<String>,
    /// The URL of a Connect worker (default: connect.url of the profile).
    #[arg(long, value_name = "URL", env = "OTTLA_CONNECT")]
    connect_url: Option<String>,
}

impl ConsoleArguments {
    fn address(&self) -> Result<(String, u16), Failure> {
        let (host, port) = split_address(&self.listen)
            .filter(|(host, _)| !host.contains('/'))
            .ok_or("--listen: write HOST:PORT, as in 127.0.0.1:9645")?;
        Ok((if host.is_empty() { "0.0.0.0" } else { host }.into(), port))
    }

    fn access(&self, host: &str) -> Result<Access, Failure> {
        let properties = &self.connect.properties;
        match mechanisms(properties)? {
            _ if self.allow_anonymous => Ok(Access::Shared),
            Some(mechanisms) => Ok(Access::SignIn(mechanisms)),
            None if has_certificate(properties) => {
                Err("every visitor would act with your certificate: connect with SASL, so that users sign in, or add --allow-anonymous".into())
            }
            None if !is_loopback(host) => Err(format!(
                "--listen: anyone who reaches {} could read and delete records: connect with SASL, so that users sign in, or add --allow-anonymous",
                self.listen
            )
            .into()),
            None => Ok(Access::Shared),
        }
    }

    fn tls(&self) -> Result<Option<Arc<Tls>>, Failure> {
        let Some(file) = &self.tls_config else { return Ok(None) };
        let properties = private_file::read_properties(file)?.into_iter().collect();
        Ok(Some(
            Tls::load(Role::Server, &properties, &read_config_file)
                .map_err(|why| format!("--tls-config: {why}"))?
                .into(),
        ))
    }
}

pub(in crate::cli) async fn main(
    env: &TokioEnv,
    arguments: &ConsoleArguments,
    log_format: Output,
) -> Result<(), Failure> {
    let (foreground, _levels) = Foreground::start(log_format);
    let (connect, (host, port), tls) = (&arguments.connect, arguments.address()?, arguments.tls()?);
    let access = arguments.access(&host)?;
    // With a sign-in, the properties need no credentials of their own.
    let mut anonymous = connect.clone();
    anonymous.properties.retain(|key, _| {
        access == Access::Shared || !["security.", "sasl.", "ssl."].iter().any(|part| key.starts_with(part))
    });
    let mut config =
        ConsoleConfig::new(anonymous.unchecked_client(env)?.config().clone(), connect.properties.clone());
    config.client.check()?;
    let endpoint = Endpoint {
        is_public: !is_loopback(&host),
        has_tls: tls.is_some() || arguments.behind_proxy,
        logs_in: access != Access::Shared,
        cluster_has_tls: connect
            .properties
            .get("security.protocol")
            .is_some_and(|name| name.to_uppercase().contains("SSL")),
        ..Endpoint::default()
    };
    if endpoint.exposure() == Some(Exposure::ClearPasswords) {
        let listen = &arguments.listen;
        return Err(format!(
            "--listen: passwords would reach {listen} unencrypted: use --tls-config, or --behind-proxy"
        )
        .into());
    }
    (config.access, config.is_read_only) = (access, arguments.read_only);
    config.hosts = arguments.hosts.iter().cloned().chain([host.clone(), host_name()]).collect();
    locate_services(&mut config, &host, [arguments.registry.as_deref(), arguments.connect_url.as_deref()]);
    let runner = Runner::start(config, (host, port), tls, None, RealConsole::new).await.map_err(|why| {
        match why.starts_with("cannot listen") {
            true => format!("{why}: choose another address with --listen"),
            false => why,
        }
    })?;
    foreground.wait(format!("ottla serves the console of {} at {}", connect.bootstrap, runner.url)).await
}
