//! The login of an administrator of a link's source, and `ottla link prepare`, which derives the link's own from it.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use ottla_admin::{
    access::principal,
    links::{USER_PREFIX, grant_access},
    words::counted,
};
use ottla_client::{
    Client, ClientConfig, ClientError, Env, Security, TokioEnv,
    link::settings::{ADMIN_FILE, SOURCE},
    security::{Scram, Secret},
};
use ottla_security::sasl::{ITERATIONS, random_text};
use serde_json::json;

use crate::cli::{
    Failure, Output, consent::apply, printable, private_file, terminal::print_result, user::scram_properties,
};

/// How long the brokers of the source may take to learn of a new user.
const KNOWN_WITHIN: Duration = Duration::from_secs(10);

pub(super) type Properties = BTreeMap<String, String>;

pub(super) fn read(path: &Path) -> Result<Properties, String> {
    private_file::resolve_references(path, private_file::read_properties(path)?)
}

pub(super) fn client(env: &TokioEnv, address: &str, properties: &Properties) -> Result<Client, Failure> {
    let bootstrap = ClientConfig::new(address).bootstrap;
    let config = ClientConfig { bootstrap, ..ClientConfig::from_properties(&properties.iter().collect())? };
    Ok(Client::secured(env.clone(), config, Security::from_properties(properties)?))
}

/// The path under which a link remembers a file.
pub(super) fn remembered(path: &Path) -> Result<String, Failure> {
    Ok(std::path::absolute(path)?.display().to_string())
}

#[derive(Args)]
pub(super) struct Prepare {
    /// The link's client properties file. Unless it exists, it is written, with a new SCRAM user.
    file: PathBuf,
    /// A Kafka client properties file of an administrator of the source.
    #[arg(long, value_name = "FILE")]
    source_config: PathBuf,
    /// The brokers of the source (default: bootstrap.servers of that file).
    #[arg(long, value_name = "ADDRESS")]
    source: Option<String>,
    /// Grants reading only on these topics, comma-separated.
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    topics: Vec<String>,
    /// The principal of the login in a file that exists (default: its SASL user).
    #[arg(long)]
    principal: Option<String>,
}

impl Prepare {
    pub(super) async fn run(self, env: &TokioEnv, output: Output) -> Result<(), Failure> {
        let given = read(&self.source_config)?;
        let address = self.source.as_ref().or(given.get(SOURCE));
        let address = address
            .ok_or("give the source's brokers as bootstrap.servers in --source-config, or as --source")?;
        if let Some(pattern) =
            self.topics.iter().find(|name| ottla_core::types::TopicName::new(name).is_err())
        {
            return Err(format!(
                "--topics: '{}' is not a topic's name. Leave the option out for all topics",
                printable(pattern)
            )
            .into());
        }
        let administrator = client(env, address, &given)?;
        administrator.describe_topics(Some(&[])).await?;
        if !self.file.exists() {
            let mut own = new_login(&administrator, address, &given).await?;
            own.insert(ADMIN_FILE.into(), remembered(&self.source_config)?);
            private_file::write_properties(&self.file, &own)?;
        }
        let own = read(&self.file)?;
        let name = self
            .principal
            .or_else(|| user_of(&own))
            .ok_or("give --principal: the file's login has no user name")?;
        let (link, name) = (client(env, address, &own)?, principal(&name)?);
        let created =
            apply(grant_access(&administrator, &link, &name, &self.topics).await?, false, output).await?;
        let text = format!(
            "{} can read {address} with {}: created {}",
            printable(&name),
            self.file.display(),
            counted(created.len(), "ACL")
        );
        let acls = Vec::from_iter(created.iter().map(ToString::to_string));
        print_result(output, text, json!({ "principal": name, "created": acls }))
    }
}

fn user_of(properties: &Properties) -> Option<String> {
    let login =
        properties.get("sasl.jaas.config").and_then(|line| line.parse::<ottla_security::sasl::Jaas>().ok());
    login
        .and_then(|login| login.get("username").map(String::from))
        .or_else(|| properties.get("sasl.username").cloned())
}

/// Creates a SCRAM user, and returns the properties with which it can log in.
async fn new_login(administrator: &Client, address: &str, given: &Properties) -> Result<Properties, Failure> {
    let env = administrator.env();
    let user = format!("{USER_PREFIX}{:08x}", env.random_u64() as u32);
    let password: Secret = random_text(|| env.random_u64()).into();
    let mut refusal = None;
    for scram in [Scram::Sha512, Scram::Sha256].into_iter().filter(|_| administrator.security().has_sasl()) {
        administrator.set_password(&user, scram, &password, *ITERATIONS.start()).await?;
        let properties = scram_properties(given, address, scram, &user, &password);
        let deadline = env.now() + KNOWN_WITHIN;
        refusal = loop {
            match client(env, address, &properties)?.describe_topics(Some(&[])).await {
                Ok(_) => return Ok(properties),
                Err(ClientError::Broker(ottla_client::ErrorCode::SaslAuthenticationFailed, _))
                    if env.now() < deadline =>
                {
                    env.sleep(Duration::from_millis(200)).await
                }
                Err(error) => break Some(error),
            }
        };
        administrator.delete_password(&user, scram).await?;
    }
    let why = refusal
        .map_or_else(|| "the administrator does not log in with SASL".into(), |error| error.to_string());
    Err(format!("the source takes no SCRAM login at {address} ({why}): write the file yourself, with a login of its own, and run this again").into())
}
