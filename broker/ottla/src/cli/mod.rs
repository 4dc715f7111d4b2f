//! The command line: one file a command.

mod acl;
mod apply;
mod audit_file;
mod can_stop;
mod cgroup;
mod chaos;
mod check;
mod child;
mod cluster;
mod configuration;
mod connectors;
mod consent;
mod console;
mod doctor;
mod elect;
mod generate;
mod group;
mod kubernetes;
mod link;
mod log;
mod mirror;
mod offsets_file;
mod owner;
mod profile;
mod queue;
mod quorum;
mod quota;
mod reassign;
mod registry;
mod resources;
mod restore;
mod scale;
mod schema;
mod secure;
mod serve;
mod service;
mod settings;
mod status;
mod store;
mod stored_passwords;
mod supervisor;
mod table;
mod test;
mod topic;
mod traces;
mod txn;
mod user;
mod user_import;

use std::{
    env,
    io::{self, Write},
    process::ExitCode,
};

use clap::{
    CommandFactory, FromArgMatches, Parser, Subcommand,
    error::{ContextKind, ErrorKind},
    parser::ValueSource,
};
use ottla_admin::{
    nodes::{address, client_at},
    sizes,
    topics::missing,
    words::{counted, partitions_that},
};
use ottla_cli_common::{
    CLUSTER_DIR, Connect, Failure, Output, complete, locate, private_file, profiles,
    terminal::{self, printable},
    topics::LEADER_WITHIN,
};
use ottla_cli_records::{BenchArguments, ConsumeArguments, ProduceArguments};
use ottla_net::env::TokioEnv;
use serde_json::json;

use self::consent::confirm;

const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (commit ", env!("BUILT_FROM_COMMIT"), ")");

/// A distributed commit log that speaks the Kafka protocol. Without a command it runs one node on 127.0.0.1:9092, with its
/// data in ./ottla-data, a schema registry on 127.0.0.1:8081 and a console at http://127.0.0.1:9644/.
#[derive(Parser)]
#[command(name = "ottla", version = VERSION)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Output format of results.
    #[arg(long, short = 'o', global = true, value_enum, default_value_t = Output::Text)]
    output: Output,
    /// Format of the broker's log messages.
    #[arg(long, global = true, value_enum, default_value_t = Output::Text)]
    log_format: Output,
    /// Bootstrap broker addresses, for commands that connect to a cluster.
    #[arg(long, short = 'b')]
    bootstrap: Option<String>,
    /// The profile of the cluster to connect to; see `ottla profile`.
    #[arg(long, global = true, value_name = "NAME", add = profiles::completions())]
    profile: Option<String>,
    /// A Kafka client properties file with TLS and SASL settings [env: OTTLA_COMMAND_CONFIG].
    #[arg(long, global = true, value_name = "FILE", alias = "client-config", conflicts_with = "profile")]
    command_config: Option<std::path::PathBuf>,
}

#[derive(Subcommand)]
enum Command {
    /// Runs a node with the given settings.
    Serve(serve::ServeArguments),
    /// Creates, lists, describes and deletes topics.
    Topic(topic::TopicArguments),
    /// Lists, describes, configures and deletes consumer groups and share groups, and resets their offsets.
    Group(group::GroupArguments),
    /// Creates work queues, and retries or skips their blocked jobs.
    Queue(queue::QueueArguments),
    /// Lists, describes and aborts transactions, and finds hanging ones.
    Txn(txn::TxnArguments),
    /// Writes lines, CSV or JSON Lines as records: `ottla produce flights flights.csv --key-field carrier`.
    Produce(Box<ProduceArguments>),
    /// Prints, searches or exports records.
    Consume(ConsumeArguments),
    /// Lists, registers, checks, compares, deletes, exports and imports schemas.
    Schema(schema::SchemaArguments),
    /// Runs the schema registry alone, against any Kafka cluster.
    Registry(registry::standalone::RegistryArguments),
    /// Makes this cluster follow topics of Ottla or Kafka, with the same offsets.
    Link(link::LinkArguments),
    /// Copies topics between any Kafka clusters, in place of MirrorMaker 2.
    Mirror(mirror::MirrorArguments),
    /// Runs connectors for PostgreSQL, S3, files and HTTP in place of Kafka Connect, or manages them.
    Connect(connectors::ConnectArguments),
    /// Serves the web console for any Kafka cluster.
    Console(console::standalone::ConsoleArguments),
    /// Runs a local cluster, or inspects and manages any cluster.
    Cluster(cluster::ClusterArguments),
    /// Runs a temporary cluster for a test, with faults on cue. Prints its addresses as a line of JSON, and removes everything
    /// when standard input closes or the parent process ends.
    Test(test::TestArguments),
    /// Shows the metadata quorum's leader, voters and replication progress.
    Quorum(quorum::QuorumArguments),
    /// Reassigns partitions to other brokers.
    Reassign(reassign::ReassignArguments),
    /// Runs preferred or unclean leader elections.
    Elect(elect::ElectArguments),
    /// Turns backups of log directories, or the bucket of tiered storage, into a new cluster.
    Restore(restore::RestoreArguments),
    /// Prints files for other programs: Prometheus, Grafana, systemd, shells and man.
    Generate(generate::GenerateArguments),
    /// Measures a broker's throughput or latency.
    Bench(BenchArguments),
    /// Runs the deterministic simulator: `ottla chaos run --seed 7`.
    Chaos(chaos::ChaosArguments),
    /// Checks cluster health. If there is a problem, says what to do and exits with an error.
    Health(status::health::HealthArguments),
    /// Checks that any Kafka cluster loses, repeats and reorders nothing while you break it, or judges a history file.
    Check(check::CheckArguments),
    /// Checks whether this machine suits a broker, and says what to change.
    Doctor(doctor::DoctorArguments),
    /// Creates the certificates, configuration and first user of a secured cluster.
    Secure(secure::SecureArguments),
    /// Creates, lists and deletes SCRAM users.
    User(user::UserArguments),
    /// Adds, lists, deletes and explains ACLs.
    Acl(acl::AclArguments),
    /// Sets, lists and removes client quotas.
    Quota(quota::QuotaArguments),
    /// Makes the topics, users, ACLs and quotas of any Kafka cluster match a file. Shows the plan first.
    Apply(apply::ApplyArguments),
    /// Saves the addresses and credentials of clusters under names.
    Profile(profile::ProfileArguments),
    /// Runs a part of the node or test cluster that has started this process.
    #[command(hide = true, subcommand)]
    Child(Child),
}

#[derive(Subcommand)]
enum Child {
    /// The schema registry.
    Registry,
    /// The console.
    Console,
    /// A node of `ottla test`.
    Node(test::node::NodeArguments),
    /// Removes the directory of an `ottla test` that was killed.
    Janitor {
        /// The directory.
        directory: std::path::PathBuf,
    },
}

impl Command {
    /// The brokers' addresses, in a command that asks brokers.
    fn connect(&mut self) -> Option<&mut Connect> {
        match self {
            Command::Topic(arguments) => Some(&mut arguments.connect),
            Command::Group(arguments) => Some(&mut arguments.connect),
            Command::Queue(arguments) => Some(&mut arguments.connect),
            Command::Txn(arguments) => Some(&mut arguments.connect),
            Command::Produce(arguments) => Some(&mut arguments.connect),
            Command::Consume(arguments) => Some(&mut arguments.connect),
            Command::Schema(arguments) => Some(&mut arguments.connect),
            Command::Registry(arguments) => Some(&mut arguments.connect),
            Command::Link(arguments) => Some(&mut arguments.connect),
            Command::Connect(arguments) => Some(&mut arguments.connect),
            Command::Console(arguments) => Some(&mut arguments.connect),
            Command::Cluster(arguments) => arguments.connect(),
            Command::Quorum(arguments) => Some(&mut arguments.connect),
            Command::Reassign(arguments) => Some(&mut arguments.connect),
            Command::Elect(arguments) => Some(&mut arguments.connect),
            Command::Bench(arguments) => Some(&mut arguments.connect),
            Command::Health(arguments) => Some(&mut arguments.connect),
            Command::Check(arguments) => Some(&mut arguments.connect),
            Command::User(arguments) => Some(&mut arguments.connect),
            Command::Acl(arguments) => Some(&mut arguments.connect),
            Command::Quota(arguments) => Some(&mut arguments.connect),
            Command::Apply(arguments) => Some(&mut arguments.connect),
            Command::Serve(_)
            | Command::Chaos(_)
            | Command::Mirror(_)
            | Command::Secure(_)
            | Command::Restore(_)
            | Command::Generate(_)
            | Command::Doctor(_)
            | Command::Test(_)
            | Command::Child(_)
            | Command::Profile(_) => None,
        }
    }
}

/// The usage or the settings are wrong.
const EXIT_USAGE: u8 = 2;

/// Reports a failure on standard error, in the form that results have.
fn report(output: Output, why: &str) {
    let line = match output {
        Output::Text => format!("ottla: {}", why.lines().map(printable).collect::<Vec<_>>().join("\n")),
        Output::Json => json!({ "error": why }).to_string(),
    };
    // The reader of standard error may be gone too.
    let _ = writeln!(io::stderr(), "{line}");
}

/// Ends with the usage of the command line, which cannot be read.
fn misused(mut error: clap::Error) -> ExitCode {
    let arguments: Vec<String> = env::args_os().map(|a| a.to_string_lossy().into_owned()).collect();
    let is_json = arguments.iter().any(|argument| argument == "--output=json")
        || arguments.windows(2).any(|pair| pair == ["--output", "json"] || pair == ["-o", "json"]);
    // Help is asked for, and no error.
    if is_json && error.use_stderr() {
        report(Output::Json, error.to_string().trim_start_matches("error: ").trim_end());
        return ExitCode::from(EXIT_USAGE);
    }
    let is_setting = |argument: &&String| {
        ["--set", "--config", "--override"].contains(&argument.split('=').next().unwrap_or_default())
    };
    if error.kind() == ErrorKind::UnknownArgument && arguments.get(1).as_ref().is_some_and(is_setting) {
        report(Output::Text, "settings need a subcommand: `ottla serve --config FILE --set NAME=VALUE`");
        return ExitCode::from(EXIT_USAGE);
    }
    // The likeliest word by its letters is rarely the one that was meant.
    error.remove(ContextKind::SuggestedSubcommand);
    error.exit()
}

pub(crate) fn main() -> ExitCode {
    clap_complete::CompleteEnv::with_factory(Arguments::command).var(complete::VARIABLE).complete();
    if chaos::is_requested() {
        return chaos::main();
    }
    // Nothing that Ottla writes is for other accounts. The group keeps what the umask gives it.
    let others = rustix::fs::Mode::RWXO;
    rustix::process::umask(rustix::process::umask(others) | others);
    let read = Arguments::command()
        .try_get_matches()
        .and_then(|matches| Ok((Arguments::from_arg_matches(&matches)?, matches)));
    let (Arguments { command, output, log_format, bootstrap, profile, command_config }, matches) = match read
    {
        Ok(read) => read,
        Err(error) => return misused(error),
    };
    let mut command = command.unwrap_or_else(|| Command::Serve(serve::ServeArguments::plain()));
    let ignores_file = command_config.is_some() && !matches!(command, Command::Profile(_));
    let resolved = match (command.connect(), bootstrap) {
        (Some(connect), bootstrap) => {
            let levels = std::iter::successors(Some(&matches), |level| Some(level.subcommand()?.1));
            let given = levels.filter(|level| level.try_contains_id("bootstrap").unwrap_or(false));
            let source: Option<ValueSource> = given.filter_map(|level| level.value_source("bootstrap")).max();
            connect.bootstrap = bootstrap.unwrap_or(connect.bootstrap.clone());
            connect.resolve(source, profile, command_config.clone())
        }
        (None, Some(_)) => Err("--bootstrap: this command does not connect to brokers".into()),
        (None, None) if profile.is_some() => {
            Err("--profile: this command does not connect to brokers".into())
        }
        (None, None) if ignores_file => {
            Err("--command-config: this command does not connect to brokers".into())
        }
        (None, None) => Ok(()),
    };
    if let Err(why) = resolved {
        report(output, &why.to_string());
        return ExitCode::from(EXIT_USAGE);
    }
    let result = match command {
        Command::Serve(arguments) => return serve::main(&arguments, output, log_format),
        Command::Test(arguments) => return test::main(&arguments, output),
        Command::Child(Child::Node(arguments)) => return test::node::main(arguments),
        Command::Child(Child::Janitor { directory }) => return test::janitor(&directory),
        Command::Child(Child::Registry) => return registry::child::main(),
        Command::Child(Child::Console) => return console::child::main(),
        Command::Chaos(arguments) => return chaos::misplaced(&arguments, output),
        Command::Apply(arguments) => return apply::main(&arguments, output),
        Command::Check(arguments) => return check::main(&arguments, output),
        Command::Topic(arguments) => TokioEnv::run(1, |env| topic::main(env, arguments, output)),
        Command::Group(arguments) => TokioEnv::run(1, |env| group::main(env, arguments, output)),
        Command::Queue(arguments) => TokioEnv::run(1, |env| queue::main(env, arguments, output)),
        Command::Txn(arguments) => TokioEnv::run(1, |env| txn::main(env, arguments, output)),
        Command::Produce(arguments) => ottla_cli_records::produce(*arguments, output),
        Command::Consume(arguments) => ottla_cli_records::consume(arguments, output),
        Command::Cluster(arguments) => TokioEnv::run(1, |env| cluster::main(env, arguments, output)),
        Command::Quorum(arguments) => TokioEnv::run(1, |env| quorum::main(env, arguments, output)),
        Command::Reassign(arguments) => TokioEnv::run(1, |env| reassign::main(env, arguments, output)),
        Command::Elect(arguments) => TokioEnv::run(1, |env| elect::elect(env, arguments, output)),
        Command::Restore(arguments) => TokioEnv::run(1, |env| restore::main(env, arguments, output)),
        Command::User(arguments) => TokioEnv::run(1, |env| user::main(env, arguments, output)),
        Command::Acl(arguments) => TokioEnv::run(1, |env| acl::main(env, arguments, output)),
        Command::Quota(arguments) => TokioEnv::run(1, |env| quota::main(env, arguments, output)),
        Command::Secure(arguments) => {
            TokioEnv::run(1, async |env| secure::main(&env, &arguments, output).await)
        }
        Command::Schema(arguments) => TokioEnv::run(1, |env| schema::main(env, arguments, output)),
        Command::Registry(arguments) => {
            TokioEnv::run(1, async |env| registry::standalone::main(&env, &arguments, log_format).await)
        }
        Command::Console(arguments) => {
            TokioEnv::run(1, async |env| console::standalone::main(&env, &arguments, log_format).await)
        }
        Command::Link(arguments) => TokioEnv::run(1, |env| link::main(env, arguments, output, log_format)),
        Command::Mirror(arguments) => {
            TokioEnv::run(1, |env| mirror::main(env, arguments, output, log_format))
        }
        Command::Connect(arguments) => connectors::main(arguments, output, log_format),
        Command::Profile(arguments) => profile::main(arguments, command_config, output),
        Command::Generate(arguments) => {
            generate::text(&arguments).and_then(|text| Ok(io::stdout().write_all(&text)?))
        }
        Command::Bench(arguments) => ottla_cli_records::bench(arguments, output),
        Command::Health(arguments) => {
            TokioEnv::run(1, async |env| status::health::main(&env, &arguments, output).await)
        }
        Command::Doctor(arguments) => TokioEnv::run(1, async |env| doctor::main(&env, &arguments, output)),
    };
    match result.map_err(locate::with_advice) {
        Ok(()) => ExitCode::SUCCESS,
        // The reader of a pipe has seen enough.
        Err(e) if e.downcast_ref().is_some_and(|e: &io::Error| e.kind() == io::ErrorKind::BrokenPipe) => {
            ExitCode::SUCCESS
        }
        Err(e) => {
            report(output, &e.to_string());
            ExitCode::FAILURE
        }
    }
}
