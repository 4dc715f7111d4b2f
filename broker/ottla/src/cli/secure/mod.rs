//! `ottla secure`: a certificate authority, certificates and configuration for a secured cluster.

mod directory;
mod node;
mod probe;
mod replace;
mod report;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::DirBuilder,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use ottla_admin::apply::SERVICES_USER;
use ottla_client::{Env, TokioEnv};
use ottla_core::{collect::CollectTree, secret::Secret};
use ottla_security::{
    authority::Distrust,
    sasl::{Credential, ITERATIONS, Jaas, Scram, random_text},
};

use self::{
    directory::{AUTHORITY_DAYS, Authority, Directory, KEY, REPLACEMENT, TRUSTED, node_id},
    node::{NAME_PREFIX, Node},
    probe::{Finding, Probe},
    replace::{Options, ReplaceArguments},
    report::Report,
};
use super::{Failure, Output, private_file, profiles, registry::embedded::CLIENT_CONFIG};

pub(super) const DIR: &str = "ottla-secure";
/// The client properties of the user `admin`.
pub(super) const ADMIN_FILE: &str = "admin.properties";
/// The client properties of [`SERVICES_USER`].
pub(super) const SERVICES_FILE: &str = "services.properties";
const LINK_SECRET: &str = "ottla.link.secret";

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
    /// Does not check the running nodes before it writes certificates.
    #[arg(long, global = true)]
    force: bool,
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
    /// Replaces the certificate authority without an outage. Each run takes one of three steps, and says what to copy where.
    ///
    /// Step 1 adds a new authority to ca.pem. Step 2 issues all certificates again with it. Step 3 removes the old one. Steps 2
    /// and 3 first check that the running nodes have the files of the previous step.
    ReplaceCa(ReplaceArguments),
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
    authority: Authority,
    days: u16,
    dir: PathBuf,
    files: BTreeMap<String, Secret>,
}

pub(super) async fn main(env: &TokioEnv, arguments: &SecureArguments, output: Output) -> Result<(), Failure> {
    let (dir, days) = (std::path::absolute(&arguments.dir)?, arguments.days);
    let report = match &arguments.command {
        SecureCommand::Init(init) => {
            let authority = Authority::create(env.random_u64(), env.wall())?;
            let mut issuer = Issuer { authority, days, dir, files: BTreeMap::new() };
            let notes = issuer.init(env, init, &arguments.dir)?;
            Report { written: issuer.files.into_keys().collect(), notes }
        }
        SecureCommand::ReplaceCa(replace) => {
            let is_default = arguments.dir == Path::new(DIR);
            let dir_flag =
                if is_default { String::new() } else { format!(" --dir {}", arguments.dir.display()) };
            let options = Options { days, is_forced: arguments.force, dir_flag };
            replace::main(env, &Directory::open(dir)?, replace, &options).await?
        }
        SecureCommand::AddNode { files, layout } => {
            let prepare = |issuer: &mut Issuer, _: &Directory| {
                issuer.add_nodes(&read_nodes(files)?, layout, &[], None)?;
                issuer.check_new()
            };
            issue_with(env, arguments, prepare).await?
        }
        SecureCommand::Certificate { name } => {
            if name.starts_with("node-") || name.starts_with(NAME_PREFIX) {
                return Err("such names belong to nodes: use `ottla secure add-node`".into());
            }
            let prepare = |issuer: &mut Issuer, _: &Directory| {
                issuer.issue(name, name, &[])?;
                issuer.check_new()
            };
            let mut report = issue_with(env, arguments, prepare).await?;
            report.notes.insert(0, format!("its principal is User:CN={name}"));
            report
        }
        SecureCommand::Renew { names } => {
            issue_with(env, arguments, |issuer, directory| issuer.renew(directory, names)).await?
        }
    };
    Ok(report.print(&arguments.dir, output)?)
}

/// Writes the files that `prepare` makes with the directory's authority, unless a running node would refuse them.
async fn issue_with(
    env: &TokioEnv,
    arguments: &SecureArguments,
    prepare: impl FnOnce(&mut Issuer, &Directory) -> Result<(), Failure>,
) -> Result<Report, Failure> {
    let directory = Directory::open(std::path::absolute(&arguments.dir)?)?;
    let (authority, days) = (directory.authority(env.wall())?, arguments.days);
    let mut issuer = Issuer { authority, days, dir: directory.path.clone(), files: BTreeMap::new() };
    prepare(&mut issuer, &directory)?;
    if !arguments.force {
        check_nodes(env, &directory, &issuer.authority).await?;
    }
    issuer.write()?;
    let (mut notes, days_left) = (Vec::new(), issuer.authority.days_left());
    if directory.has(REPLACEMENT) {
        notes.push("the CA is being replaced: continue with `ottla secure replace-ca`".into());
    } else if days_left < days.into() {
        notes.push(format!(
            "the CA expires in {days_left} days, and these certificates with it: see `ottla secure replace-ca`"
        ));
    }
    Ok(Report { written: issuer.files.into_keys().collect(), notes })
}

/// Nodes that cannot be reached are no obstacle, because certificates are also renewed offline.
async fn check_nodes(env: &TokioEnv, directory: &Directory, authority: &Authority) -> Result<(), Failure> {
    let trusted = directory.trusted()?;
    for (id, finding) in Probe::new(env, directory, authority, Some(&trusted[..]))?.run().await {
        let (address, why) = match finding {
            Finding::Refused(address, Distrust::ByPeer) => (address, "does not trust this directory's CA"),
            Finding::Refused(address, Distrust::OfPeer) => (address, "has a certificate from another CA"),
            _ => continue,
        };
        return Err(format!(
            "node {id} at {address} {why}, so nothing was written: use the --dir with the cluster's current CA, \
             or add --force"
        )
        .into());
    }
    Ok(())
}

/// The entries of `ottla.scram.initial.users` for one user. The nodes get only what verifies the password.
fn initial_user(env: &TokioEnv, name: &str, password: &Secret) -> Vec<String> {
    let entry = |scram: &Scram| {
        let salt = random_text(|| env.random_u64());
        let credential = Credential::of_password(*scram, password, salt.as_bytes(), *ITERATIONS.start());
        format!("{}=[name={name},{}]", scram.name(), credential.encode().expose())
    };
    Scram::VALUES.iter().map(entry).collect()
}

/// The properties of a client that finds the authority's certificate in `dir`.
fn client_properties(nodes: &[Node], dir: &Path, name: &str, password: &Secret) -> BTreeMap<String, String> {
    let servers: Vec<String> = nodes.iter().filter_map(|node| node.client_address.clone()).collect();
    [
        (profiles::SERVERS, &*servers.join(",")),
        ("security.protocol", "SASL_SSL"),
        ("ssl.truststore.type", "PEM"),
        ("ssl.truststore.location", &dir.join(TRUSTED).to_string_lossy()),
        ("sasl.mechanism", Scram::Sha512.name()),
        ("sasl.jaas.config", Jaas::scram_login(name, password).expose()),
    ]
    .map(|(key, value)| (key.into(), value.into()))
    .into()
}

fn read_nodes(files: &[PathBuf]) -> Result<Vec<Node>, Failure> {
    files
        .iter()
        .map(|file| Node::read(&file.to_string_lossy(), private_file::read_properties_text(file)?))
        .collect()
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
        let new_password = || Secret::from(random_text(|| env.random_u64()));
        let password = new_password();
        let (mut users, mut settings) = (initial_user(env, "admin", &password), Vec::new());
        let client = client_properties(&nodes, &self.dir, "admin", &password);
        self.files.insert(ADMIN_FILE.into(), private_file::properties_text(&client).into());
        // Neither a single node nor `ottla cluster` has a listener at which it could authenticate with a certificate.
        if init.files.is_empty() && (init.hosts.is_empty() || nodes.len() == 1) {
            let (installed, password) =
                (init.layout.install_dir.as_ref().unwrap_or(&self.dir), new_password());
            let login = client_properties(&nodes, installed, SERVICES_USER, &password);
            users.extend(initial_user(env, SERVICES_USER, &password));
            // ACLs cannot be created before the first start.
            settings.push(("super.users", Secret::from(format!("User:admin;User:{SERVICES_USER}"))));
            let file = installed.join(SERVICES_FILE).display().to_string();
            settings.extend((nodes.len() == 1).then(|| (CLIENT_CONFIG, Secret::from(file))));
            self.files.insert(SERVICES_FILE.into(), private_file::properties_text(&login).into());
        }
        settings.push(("ottla.scram.initial.users", users.join(";").into()));
        self.add_nodes(&nodes, &init.layout, &settings, Some(new_password()))?;
        self.files.insert(TRUSTED.into(), self.authority.certificate.pem().into());
        self.files.insert(KEY.into(), self.authority.key.clone());
        self.check_new()?;
        if profiles::exists(&init.name)? {
            return Err(format!(
                "the profile {0} exists: use another --name, or run `ottla profile delete {0}`",
                init.name
            )
            .into());
        }
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.dir)
            .and_then(|()| private_file::sync_parent(&self.dir))
            .map_err(|e| format!("--dir {}: {e}", self.dir.display()))?;
        self.write()?;
        profiles::save(&init.name, &client)?;
        // An existing cluster does not speak TLS yet.
        let is_default = init.files.is_empty() && profiles::current().is_none();
        if is_default {
            profiles::make_current(&init.name)?;
        }
        let dir = shown_dir.display();
        Ok(vec![
            format!("saved the user admin as the profile {}{}", init.name, if is_default { ", which commands now use by default" } else { ": select it with --profile" }),
            match nodes.len() {
                _ if !init.files.is_empty() => "next: follow 'Secure a running cluster' in docs/operations/security.md".into(),
                1 if !init.hosts.is_empty() => format!("next: copy ca.pem, {SERVICES_FILE} and the node's two files to its host, and run `ottla serve` with node-1.properties"),
                _ if !init.hosts.is_empty() => "next: copy ca.pem and each node's two files to its host, and run `ottla serve` with its properties file".into(),
                1 => format!("next: ottla serve {dir}/node-1.properties"),
                _ => format!("next: ottla cluster --secure {dir}"),
            },
        ])
    }

    /// The secret that encrypts the credentials of links. All nodes need the same one, so an existing one is never replaced.
    fn link_secret(&self, nodes: &[Node]) -> Option<Secret> {
        let files = std::fs::read_dir(&self.dir).into_iter().flatten().flatten().map(|entry| entry.path());
        let mut stored =
            files.filter(|path| path.extension().is_some_and(|end| end == "properties")).filter_map(|path| {
                let (config, _) = node::read_config("", &std::fs::read_to_string(path).ok()?);
                node::link_secret(&config)
            });
        nodes.iter().find_map(Node::link_secret).or_else(|| stored.next())
    }

    fn add_nodes(
        &mut self,
        nodes: &[Node],
        layout: &Layout,
        settings: &[(&str, Secret)],
        new_link_secret: Option<Secret>,
    ) -> Result<(), Failure> {
        if nodes.iter().map(|node| node.id).collect_tree::<BTreeSet<_>>().len() < nodes.len() {
            return Err("two files have the same node.id".into());
        }
        let link_secret = self.link_secret(nodes).or(new_link_secret);
        for (at, node) in nodes.iter().enumerate() {
            let neighbours = nodes[..at].iter().filter(|other| other.hosts == node.hosts).count() as u16;
            let mut settings = settings.to_vec();
            settings.extend(
                link_secret
                    .clone()
                    .filter(|_| node.link_secret().is_none())
                    .map(|secret| (LINK_SECRET, secret)),
            );
            let text = node.secured(
                layout.install_dir.as_ref().unwrap_or(&self.dir),
                &settings,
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
        self.files.insert(format!("{stem}.pem"), self.authority.issue(name, hosts, self.days)?);
        Ok(())
    }

    fn renew(&mut self, directory: &Directory, names: &[String]) -> Result<(), Failure> {
        let nodes = directory.stems(".pem")?.into_iter().filter(|stem| node_id(stem).is_some());
        let trusted = directory.trusted()?;
        for stem in if names.is_empty() { nodes.collect() } else { names.to_vec() } {
            let old = directory.certificate(&stem)?;
            // A node's certificate from another trusted CA means that the CA was replaced by hand, without its key.
            let is_foreign = node_id(&stem).is_some()
                && !directory.has(REPLACEMENT)
                && !old.is_issued_by(&self.authority.certificate)
                && trusted.iter().any(|other| old.is_issued_by(other));
            if is_foreign {
                return Err(format!(
                    "{stem}.pem comes from another CA in {TRUSTED} than that of {KEY}: put that CA's key there, or \
                     run `ottla secure replace-ca`"
                )
                .into());
            }
            self.issue(&stem, &old.name, &old.hosts)?;
        }
        Ok(())
    }

    fn check_new(&self) -> Result<(), Failure> {
        match self.files.keys().map(|file| self.dir.join(file)).find(|path| path.exists()) {
            Some(path) => Err(format!("{} exists, and nothing was written: use another --dir, or `ottla secure renew` for new certificates", path.display()).into()),
            None => Ok(()),
        }
    }

    fn write(&self) -> Result<(), String> {
        self.files.iter().try_for_each(|(file, text)| match file.as_str() {
            TRUSTED => private_file::write_public(&self.dir.join(file), text.expose()),
            _ => private_file::update(&self.dir.join(file), text.expose()),
        })
    }
}
