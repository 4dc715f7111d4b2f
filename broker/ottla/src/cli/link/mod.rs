//! `ottla link`: makes this cluster follow topics of another one, with the same offsets.

mod decide;
mod login;
mod reverse;
mod show;
mod verify;

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand};
use ottla_admin::{
    links::{self, Cutover, Kind, Outcome},
    words::counted,
};
use ottla_client::{
    Client, ClientError, TokioEnv,
    link::{
        Link, LinkStatus,
        settings::{self, Settings},
    },
    messages::ApiKey,
};
use ottla_net::env::read_config_file;
use serde_json::json;

use super::{
    Connect, Failure, Output,
    consent::apply,
    private_file,
    terminal::{done, note, print_result},
};

#[derive(Args)]
pub(super) struct LinkArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: LinkCommand,
}

#[derive(Subcommand)]
enum LinkCommand {
    /// Gives a link a user in its source that can only read, and writes that login to a file for --source-config.
    Prepare(login::Prepare),
    /// Begins to follow topics: `ottla link create old --source kafka:9092 --topics orders,payments`.
    #[command(mut_arg("topics", |topics| topics.required(true)))]
    #[command(mut_arg("source", |source| source.required_unless_present("source_config")))]
    Create {
        /// The link's name.
        name: String,
        #[command(flatten)]
        source: Source,
    },
    /// Changes the source's address or credentials, or what is selected. Topics that follow already go on doing so.
    Alter {
        /// The link's name.
        name: String,
        #[command(flatten)]
        source: Source,
    },
    /// Shows the lag of linked topics, and what is wrong.
    #[command(alias = "list")]
    Status {
        /// A link (default: all).
        name: Option<String>,
        /// Shows each partition.
        #[arg(long)]
        partitions: bool,
    },
    /// Compares the records of both clusters, and the keys of compacted topics. Exits with an error if they differ.
    Verify {
        /// The link's name.
        name: String,
        #[command(flatten)]
        topics: Topics,
    },
    /// Lists how the source differs from this cluster: topics, groups, settings, ACLs, quotas, users and schemas. Exits with an
    /// error if a promotion would be refused, or something cannot be compared.
    Compare {
        /// The link's name.
        name: String,
        #[command(flatten)]
        topics: Topics,
    },
    /// Makes topics writable, once the source's producers and groups have stopped and everything is copied.
    Promote {
        /// The link's name.
        name: String,
        #[command(flatten)]
        topics: Topics,
        /// Promotes at once, as after the loss of the source. Records that were not copied are missing, and open transactions
        /// are aborted.
        #[arg(long)]
        force: bool,
        /// How long to wait for the last records.
        #[arg(long, default_value_t = 60, value_name = "SECONDS", conflicts_with = "force")]
        timeout: u32,
        /// Keeps the grants and users that only this cluster has.
        #[arg(long)]
        keep_grants: bool,
        #[command(flatten)]
        accept: Accept,
    },
    /// Copies the promoted topics back to Kafka, with their groups and ACLs. Ends when the applications can start there.
    Reverse(reverse::Reverse),
    /// Lets stopped partitions follow again. Deletes the records that the source has lost, and skips those that it has deleted.
    /// A compacted partition is copied again.
    Resync {
        /// The link's name.
        name: String,
        #[command(flatten)]
        topics: Topics,
        /// Does not ask.
        #[arg(long, short)]
        yes: bool,
    },
    /// Ends a link. Its topics stay, and those that still follow are promoted first.
    #[command(alias = "delete")]
    Remove {
        /// The link's name.
        name: String,
        /// Makes the topics writable at once, without the records that have not been copied.
        #[arg(long)]
        force: bool,
        /// Keeps the grants and users that only this cluster has.
        #[arg(long)]
        keep_grants: bool,
        #[command(flatten)]
        accept: Accept,
    },
}

#[derive(Args)]
struct Source {
    /// The brokers of the source, as the brokers of this cluster reach them.
    #[arg(long, value_name = "ADDRESS")]
    source: Option<String>,
    /// The topics to follow: names or regular expressions, comma-separated.
    #[arg(long, value_name = "LIST")]
    topics: Option<String>,
    /// The groups whose offsets are copied, in the same form (default: all).
    #[arg(long, value_name = "LIST")]
    groups: Option<String>,
    /// The topics to leave out, in the same form.
    #[arg(long, value_name = "LIST")]
    exclude_topics: Option<String>,
    /// The groups to leave out, in the same form.
    #[arg(long, value_name = "LIST")]
    exclude_groups: Option<String>,
    /// A Kafka client properties file with the source's TLS and SASL settings. The cluster stores them, with the files that
    /// they name.
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// The number of replicas of new topics (default: the cluster's).
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// Copies the ACLs of the selected topics and groups, and lists the users that have to be created here.
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_name = "BOOL")]
    acls: Option<bool>,
    /// Copies all quotas.
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_name = "BOOL")]
    quotas: Option<bool>,
}

#[derive(Args)]
struct Topics {
    /// Only these topics, comma-separated.
    #[arg(long, alias = "topic", value_delimiter = ',', value_name = "LIST")]
    topics: Vec<String>,
}

#[derive(Args)]
struct Accept {
    /// Goes on in spite of these kinds of differences, comma-separated: topics, groups, defaults or access.
    #[arg(long, value_delimiter = ',', value_name = "KINDS", value_parser = blocking_kind)]
    accept: Vec<Kind>,
}

fn blocking_kind(name: &str) -> Result<Kind, String> {
    let found = Kind::BLOCKING.into_iter().find(|kind| kind.name() == name);
    found.ok_or_else(|| format!("use one of {}", Kind::BLOCKING.map(Kind::name).join(", ")))
}

impl Source {
    fn settings(self) -> Result<Settings, Failure> {
        let (mut given, mut source) = (Settings::new(), self.source);
        if let Some(file) = &self.source_config {
            let properties = private_file::read_properties(file)?;
            settings::add_security(&mut given, &properties, &read_config_file)
                .map_err(|e| format!("{}: {e}", file.display()))?;
            let administrator =
                properties.get(settings::ADMIN_FILE).cloned().map_or_else(|| login::remembered(file), Ok)?;
            given.insert(settings::ADMIN_FILE.into(), administrator.into());
            source = source.or_else(|| properties.get(settings::SOURCE).cloned());
        }
        if self.groups.as_ref().is_some_and(|groups| groups.trim().is_empty()) {
            return Err("--groups: to copy no group, give a name that none has".into());
        }
        let factor = self.replication_factor.map(|factor| factor.to_string());
        for (name, value) in [
            (settings::SOURCE, source),
            (settings::TOPICS, self.topics),
            (settings::GROUPS, self.groups),
            (settings::EXCLUDED_TOPICS, self.exclude_topics),
            (settings::EXCLUDED_GROUPS, self.exclude_groups),
            (settings::REPLICATION_FACTOR, factor),
            (settings::ACLS, self.acls.map(|copies| copies.to_string())),
            (settings::QUOTAS, self.quotas.map(|copies| copies.to_string())),
        ] {
            given.extend(value.map(|value| (name.to_owned(), value.into())));
        }
        if given.is_empty() {
            Err("nothing to change: give --source, --source-config, --topics, --groups, --acls or --quotas"
                .into())
        } else {
            Ok(given)
        }
    }
}

async fn create(client: &Client, name: &str, source: Source, output: Output) -> Result<(), Failure> {
    let plan = links::create(client, name, source.settings()?);
    let Outcome { topics, status, .. } = apply(plan, false, output).await?;
    let text =
        format!("created link {name}: following {} of {}", counted(topics.len(), "topic"), status.source);
    print_result(output, text, json!({ "created": name, "topics": topics }))?;
    if topics.is_empty() {
        note("no topic of the source matches yet: those that do later are followed then");
    }
    show::move_notes(&status).into_iter().for_each(note);
    note_problems(&status);
    Ok(())
}

fn note_problems(status: &LinkStatus) {
    if status.details.is_encrypted == Some(false) {
        note(
            "an earlier release stored the credentials unencrypted: give all nodes ottla.link.secret, and replace them",
        );
    }
    status.problem().inspect(|why| note(super::printable(why)));
}

async fn alter(client: &Client, name: &str, source: Source, output: Output) -> Result<(), Failure> {
    let status = apply(links::alter(client, name, source.settings()?), false, output).await?;
    done(output, "altered", name)?;
    status.iter().for_each(note_problems);
    Ok(())
}

pub(super) async fn main(
    env: TokioEnv,
    arguments: LinkArguments,
    output: Output,
    log_format: Output,
) -> Result<(), Failure> {
    let command = match arguments.command {
        LinkCommand::Prepare(prepare) => return prepare.run(&env, output).await,
        command => command,
    };
    let client = arguments.connect.client(&env).await?;
    let link = |name: &str| Link::new(client.clone(), name);
    let result = async {
        match command {
            LinkCommand::Prepare(_) => unreachable!("it needs no cluster, and has run"),
            LinkCommand::Reverse(reverse) => reverse.run(&client, output, log_format).await,
            LinkCommand::Compare { name, topics } => {
                show::differences(&links::compare(&client, &name, &topics.topics).await?, output)
            }
            LinkCommand::Create { name, source } => create(&client, &name, source, output).await,
            LinkCommand::Alter { name, source } => alter(&client, &name, source, output).await,
            LinkCommand::Status { name: Some(name), partitions } => {
                show::status(&[link(&name).status().await?], partitions, output)
            }
            LinkCommand::Status { name: None, partitions } => {
                show::status(&client.links().await?, partitions, output)
            }
            LinkCommand::Verify { name, topics } => verify::run(&link(&name), &topics.topics, output).await,
            LinkCommand::Promote { name, topics, force, timeout, keep_grants, accept } => {
                let cutover =
                    Cutover { is_forced: force, keeps_grants: keep_grants, accepted: accept.accept };
                let timeout = Duration::from_secs(timeout.into());
                decide::promote(&client, &name, &topics.topics, cutover, timeout, output).await
            }
            LinkCommand::Resync { name, topics, yes } => {
                decide::resync(&client, &name, &topics.topics, yes, output).await
            }
            LinkCommand::Remove { name, force, keep_grants, accept } => {
                let cutover =
                    Cutover { is_forced: force, keeps_grants: keep_grants, accepted: accept.accept };
                decide::remove(&client, &name, cutover, output).await
            }
        }
    };
    result.await.map_err(|failure: Failure| match failure.downcast_ref().or(failure.source().and_then(|source| source.downcast_ref())) {
        Some(ClientError::Unsupported(ApiKey::AlterLink | ApiKey::DescribeLinks | ApiKey::ProbeLink)) => {
            format!("{} has a broker without links: they run in the target, on Ottla 0.2.0 or later. To copy into Kafka, use `ottla mirror`", arguments.connect.bootstrap).into()
        }
        _ => failure,
    })
}
