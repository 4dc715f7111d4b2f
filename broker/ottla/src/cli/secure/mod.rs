//! `ottla secure`: a certificate authority, certificates and configuration for a secured cluster.

mod node;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, DirBuilder},
    io::{Write, stdout},
    ops::Range,
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use ottla_client::{Env, TokioEnv};
use ottla_core::{secret::Secret, types::Timestamp};
use ottla_security::{
    authority::Certified,
    sasl::{Credential, ITERATIONS, Jaas, Scram, random_text},
};
use serde_json::json;

use self::node::{NAME_PREFIX, Node};
use super::{Failure, Output, private_file, profile};

pub(super) const DIR: &str = "ottla-secure";
const AUTHORITY_DAYS: u16 = 3_650;
const DAY_MS: i64 = 86_400_000;

#[derive(Args)]
pub(super) struct SecureArguments {
    #[command(subcommand)]
    command: SecureCommand,
    /// The directory of the certificate authority and of all that it issues.
    #[arg(long, global = true, default_value = DIR)]
    dir: PathBuf,
    /// For how many days new certificates are valid. The authority's lasts ten years.
    #[arg(long, global = true, default_value_t = 730, value_parser = clap::value_parser!(u16).range(1..=AUTHORITY_DAYS.into()))]
    days: u16,
}

#[derive(Subcommand)]
enum SecureCommand {
    /// Creates a certificate authority, each node's certificate and configuration, the user admin, and a profile for it.
    Init(Init),
    /// Creates the certificate and configuration of further nodes.
    AddNode {
        /// The nodes' configuration files, without security.
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
        #[command(flatten)]
        layout: Layout,
    },
    /// Issues a client's certificate, as NAME.pem, for the principal User:CN=NAME.
    Certificate {
        /// The client's name.
        name: String,
    },
    /// Replaces keys and certificates with new ones for the same names. Running nodes reload them.
    Renew {
        /// Which, such as node-1 (default: all nodes).
        names: Vec<String>,
    },
}

#[derive(Args)]
struct Init {
    /// The configuration files of existing nodes. Without any, a new cluster is configured.
    #[arg(value_name = "FILE", conflicts_with_all = ["nodes", "hosts", "port"])]
    files: Vec<PathBuf>,
    /// The number of nodes of a new cluster on this machine.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: u8,
    /// The hosts of a new cluster, comma-separated, one for each node.
    #[arg(long, value_delimiter = ',', conflicts_with = "nodes")]
    hosts: Vec<String>,
    /// The client port of a new cluster. Further nodes on a host use the following ports.
    #[arg(long, default_value_t = 9092)]
    port: u16,
    /// The name of the administrator's profile.
    #[arg(long, default_value = "secure")]
    name: String,
    #[command(flatten)]
    layout: Layout,
}

#[derive(Args)]
struct Layout {
    /// Where the nodes will find their certificates, such as /etc/ottla (default: --dir).
    #[arg(long, value_name = "DIR")]
    install_dir: Option<PathBuf>,
    /// The port of the listener that is added for replication (default: the client port plus 20000). Further nodes on a host use
    /// the following ports.
    #[arg(long, value_name = "PORT")]
    replication_port: Option<u16>,
}

/// Makes files in memory, so that a mistake leaves none behind.
struct Issuer {
    authority: Certified,
    validity: Range<Timestamp>,
    dir: PathBuf,
    files: BTreeMap<String, Secret>,
}

pub(super) fn main(env: &TokioEnv, arguments: &SecureArguments, output: Output) -> Result<(), Failure> {
    let dir = std::path::absolute(&arguments.dir)?;
    // A day of slack for clocks that are behind.
    let validity =
        |days: u16| Timestamp(env.wall().0 - DAY_MS)..Timestamp(env.wall().0 + i64::from(days) * DAY_MS);
    let read = |file| {
        private_file::read_text(&dir.join(file))
            .map_err(|why| format!("{why}: run `ottla secure init`, or give its --dir"))
    };
    let authority = match arguments.command {
        SecureCommand::Init(_) => Certified::authority(
            &format!("Ottla CA {:08x}", env.random_u64() as u32),
            validity(AUTHORITY_DAYS),
        )?,
        _ => Certified { certificate: read("ca.pem")?, key: read("ca-key.pem")?.into() },
    };
    let mut issuer = Issuer { authority, validity: validity(arguments.days), dir, files: BTreeMap::new() };
    let mut hints = Vec::new();
    match &arguments.command {
        SecureCommand::Init(init) => hints = issuer.init(env, init, &arguments.dir)?,
        SecureCommand::AddNode { files, layout } => {
            issuer.add_nodes(&read_nodes(files)?, layout, None)?;
            issuer.write(false)?;
        }
        SecureCommand::Certificate { name } => {
            if name.starts_with("node-") || name.starts_with(NAME_PREFIX) {
                return Err("such names belong to nodes: use `ottla secure add-node`".into());
            }
            issuer.issue(name, name, &[])?;
            issuer.write(false)?;
            hints.push(format!("its principal is User:CN={name}"));
        }
        SecureCommand::Renew { names } => issuer.renew(names)?,
    }
    let written: Vec<String> =
        issuer.files.keys().map(|file| arguments.dir.join(file).display().to_string()).collect();
    match output {
        Output::Json => writeln!(stdout(), "{}", json!({ "written": written }))?,
        Output::Text => written
            .iter()
            .map(|file| format!("wrote {file}"))
            .chain(hints)
            .try_for_each(|line| writeln!(stdout(), "{line}"))?,
    }
    Ok(())
}

fn read_nodes(files: &[PathBuf]) -> Result<Vec<Node>, Failure> {
    files.iter().map(|file| Node::read(&file.to_string_lossy(), private_file::read_text(file)?)).collect()
}

impl Issuer {
    /// Returns what to do next.
    fn init(&mut self, env: &TokioEnv, init: &Init, shown_dir: &Path) -> Result<Vec<String>, Failure> {
        let mut nodes = read_nodes(&init.files)?;
        if nodes.is_empty() {
            if let Some(host) = init.hosts.iter().find(|host| {
                host.matches(':').count() == 1 || host.is_empty() || host.contains([' ', '/', '@'])
            }) {
                return Err(format!(
                    "--hosts: '{host}' is not a host name or an IP address; give the port with --port"
                )
                .into());
            }
            let hosts = if init.hosts.is_empty() {
                vec!["127.0.0.1".to_owned(); init.nodes.into()]
            } else {
                init.hosts.clone()
            };
            nodes = node::new_cluster(&hosts, init.port, &self.dir)?
                .into_iter()
                .map(|text| Node::read("--hosts", text))
                .collect::<Result<_, _>>()?;
        }
        let random = || random_text(|| env.random_u64());
        let password = Secret::from(random());
        // The nodes get only what verifies the password.
        let users = Scram::VALUES.iter().map(|scram| {
            format!(
                "{}=[name=admin,{}]",
                scram.name(),
                Credential::of_password(*scram, &password, random().as_bytes(), *ITERATIONS.start())
                    .encode()
                    .expose()
            )
        });
        self.add_nodes(&nodes, &init.layout, Some(&users.collect::<Vec<_>>().join(";").into()))?;
        let client: BTreeMap<String, String> = [
            (
                profile::SERVERS,
                &*nodes.iter().filter_map(|node| node.client_address.clone()).collect::<Vec<_>>().join(","),
            ),
            ("security.protocol", "SASL_SSL"),
            ("ssl.truststore.type", "PEM"),
            ("ssl.truststore.location", &self.dir.join("ca.pem").to_string_lossy()),
            ("sasl.mechanism", Scram::Sha512.name()),
            ("sasl.jaas.config", Jaas::scram_login("admin", &password).expose()),
        ]
        .map(|(key, value)| (key.into(), value.into()))
        .into();
        self.files.insert("admin.properties".into(), private_file::properties_text(&client).into());
        // A single node has no listener at which it could authenticate with its certificate.
        if let [node] = &nodes[..]
            && init.files.is_empty()
            && let Some(text) = self.files.get_mut(&format!("node-{}.properties", node.id))
        {
            let file = init.layout.install_dir.as_ref().unwrap_or(&self.dir).join("admin.properties");
            *text = (text.expose().clone()
                + &ottla_core::config::print_property(
                    super::registry::embedded::CLIENT_CONFIG,
                    &file.to_string_lossy(),
                ))
                .into();
        }
        self.files.insert("ca.pem".into(), self.authority.certificate.clone().into());
        self.files.insert("ca-key.pem".into(), self.authority.key.clone());
        self.check_new()?;
        if profile::exists(&init.name)? {
            return Err(format!(
                "the profile {0} exists: use another --name, or run `ottla profile delete {0}`",
                init.name
            )
            .into());
        }
        self.write(false)?;
        fs::set_permissions(self.dir.join("ca.pem"), fs::Permissions::from_mode(0o644))?;
        profile::save(&init.name, &client)?;
        // An existing cluster does not speak TLS yet.
        let is_default = init.files.is_empty() && profile::current().is_none();
        if is_default {
            profile::make_current(&init.name)?;
        }
        let dir = shown_dir.display();
        Ok(vec![
            format!("saved the user admin as the profile {}{}", init.name, if is_default { ", which commands now use by default" } else { ": select it with --profile" }),
            match nodes.len() {
                _ if !init.files.is_empty() => "next: follow 'Secure a running cluster' in docs/operations/security.md".into(),
                _ if !init.hosts.is_empty() => "next: copy ca.pem and each node's two files to its host, and run `ottla serve` with its properties file".into(),
                1 => format!("next: ottla serve {dir}/node-1.properties"),
                _ => format!("next: ottla cluster --secure {dir}"),
            },
        ])
    }

    fn add_nodes(
        &mut self,
        nodes: &[Node],
        layout: &Layout,
        initial_users: Option<&Secret>,
    ) -> Result<(), Failure> {
        if nodes.iter().map(|node| node.id).collect::<BTreeSet<_>>().len() < nodes.len() {
            return Err("two files have the same node.id".into());
        }
        for (at, node) in nodes.iter().enumerate() {
            let neighbours = nodes[..at].iter().filter(|other| other.hosts == node.hosts).count() as u16;
            let text = node.secured(
                layout.install_dir.as_ref().unwrap_or(&self.dir),
                initial_users,
                layout.replication_port.map(|port| port.saturating_add(neighbours)),
            )?;
            self.files.insert(format!("node-{}.properties", node.id), text.into());
            self.issue(
                &format!("node-{}", node.id),
                &format!("{NAME_PREFIX}{}", node.id),
                &Vec::from_iter(node.hosts.clone()),
            )?;
        }
        Ok(())
    }

    fn issue(&mut self, stem: &str, name: &str, hosts: &[String]) -> Result<(), Failure> {
        if !(1..=64).contains(&stem.len())
            || !stem.chars().all(|c| c.is_ascii_alphanumeric() || "._-@".contains(c))
            || ["ca", "ca-key"].contains(&stem)
        {
            return Err(
                "a name has 1 to 64 letters, digits, '.', '_', '-' and '@', and is neither ca nor ca-key"
                    .into(),
            );
        }
        self.files.insert(
            format!("{stem}.pem"),
            self.authority.issue(name, hosts, self.validity.clone())?.key_store(),
        );
        Ok(())
    }

    fn renew(&mut self, names: &[String]) -> Result<(), Failure> {
        let nodes = fs::read_dir(&self.dir)?.flatten().filter_map(|entry| {
            Some(
                entry
                    .file_name()
                    .to_str()?
                    .strip_suffix(".pem")
                    .filter(|stem| stem.starts_with("node-"))?
                    .to_owned(),
            )
        });
        for stem in if names.is_empty() { nodes.collect() } else { names.to_vec() } {
            let old = private_file::read_text(&self.dir.join(format!("{stem}.pem")))?;
            let (name, hosts) = ottla_security::authority::names(&old)
                .ok_or_else(|| format!("{stem}.pem contains no certificate"))?;
            self.issue(&stem, &name, &hosts)?;
        }
        self.write(true)
    }

    fn check_new(&self) -> Result<(), Failure> {
        match self.files.keys().map(|file| self.dir.join(file)).find(|path| path.exists()) {
            Some(path) => Err(format!("{} exists, and nothing was written: use another --dir, or `ottla secure renew` for new certificates", path.display()).into()),
            None => Ok(()),
        }
    }

    fn write(&self, replaces: bool) -> Result<(), Failure> {
        if !replaces {
            self.check_new()?;
        }
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.dir)
            .map_err(|e| format!("--dir {}: {e}", self.dir.display()))?;
        Ok(self
            .files
            .iter()
            .try_for_each(|(file, text)| private_file::write(&self.dir.join(file), text.expose()))?)
    }
}
