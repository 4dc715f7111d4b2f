//! `ottla check`: judges any Kafka cluster while its operator breaks it, or a history file.

use std::{
    env,
    fs::{self, File},
    io::{self, BufReader, Write, stdin, stdout},
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use clap::{Args, ValueEnum, value_parser};
use ottla_admin::settings::{Edits, Scope};
use ottla_check::{Config, Criteria, Operator, Report, Verdict};
use ottla_core::env::until;
use ottla_net::env::TokioEnv;
use ottla_net::platform::ignores_hangup;
use tokio::signal::unix::{SignalKind, signal};

use super::{
    Connect, EXIT_USAGE, Failure, Output, printable, report,
    terminal::{interruption, note},
};

/// The cluster has violated a guarantee.
const EXIT_FAILED: u8 = 3;
/// No violation was found, but the check is incomplete.
const EXIT_UNKNOWN: u8 = 4;

#[derive(Args)]
#[command(
    after_help = "Exit status: 0 if the check passed, 3 if it found violations, 4 if it is incomplete, 1 if it could not run."
)]
pub(super) struct CheckArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(flatten)]
    workload: Workload,
    /// Judges this history instead of a cluster; `-` is standard input. The format is in docs/reference/history.md.
    #[arg(long, value_name = "FILE", conflicts_with = "Workload")]
    file: Option<PathBuf>,
    /// The shortest period without service to report.
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = humantime::parse_duration)]
    min_outage: Duration,
    /// How many violations of each kind to show with their evidence.
    #[arg(long, value_name = "N", default_value_t = 5)]
    examples: usize,
}

#[derive(Args)]
struct Workload {
    /// How long the clients run once all of them work, such as 90s or 10m (default: until Ctrl-C).
    #[arg(long, value_parser = humantime::parse_duration)]
    duration: Option<Duration>,
    /// The acknowledgements that the producer without idempotence waits for. The other producers need `all`.
    #[arg(long, value_enum, default_value_t = Acks::All, allow_negative_numbers = true)]
    acks: Acks,
    /// Number of partitions of each topic. From 3 on, it is raised so that each broker leads one.
    #[arg(long, short, default_value_t = 3, value_parser = value_parser!(u16).range(1..=1000))]
    partitions: u16,
    /// Number of replicas per partition (default: 3, or all brokers if there are fewer).
    #[arg(long, short, value_parser = value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// A setting of the topics, as name=value.
    #[arg(long = "config", short)]
    configs: Vec<String>,
    /// About how many records to send each second.
    #[arg(long, default_value_t = 500, value_parser = value_parser!(u32).range(1..=1_000_000))]
    rate: u32,
    /// Runs no transactions, for clusters or users that have none.
    #[arg(long)]
    no_transactions: bool,
    /// How long to wait for the cluster to serve, at the start and again at the end.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = humantime::parse_duration)]
    wait: Duration,
    /// The start of the names of the topics, the group and the transactional id.
    #[arg(long, default_value = "ottla-check")]
    prefix: String,
    /// Keeps the topics and the group even if they hold no evidence.
    #[arg(long)]
    keep: bool,
    /// Saves the history to this new file while the check runs.
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Acks {
    #[value(name = "1")]
    Leader,
    #[value(alias = "-1")]
    All,
}

pub(super) fn main(arguments: &CheckArguments, output: Output) -> ExitCode {
    let mut criteria = Criteria::default();
    (criteria.outage_min, criteria.examples_max) = (arguments.min_outage, arguments.examples);
    let result = match &arguments.file {
        Some(_) if arguments.connect.has_given_address || arguments.connect.has_given_properties => {
            report(
                output,
                "--file judges a history without a cluster: omit -b, --profile and --command-config",
            );
            return ExitCode::from(EXIT_USAGE);
        }
        Some(path) => judge_file(path, &criteria).map_err(|why| format!("{}: {why}", path.display()).into()),
        None => TokioEnv::run(1, async |env| check_cluster(&env, arguments, &criteria).await),
    };
    match result.and_then(|found| print(&found, output)) {
        Ok(Verdict::Passed) => ExitCode::SUCCESS,
        Ok(Verdict::Failed) => ExitCode::from(EXIT_FAILED),
        Ok(Verdict::Unknown) => ExitCode::from(EXIT_UNKNOWN),
        Err(e) => {
            report(output, &e.to_string());
            ExitCode::FAILURE
        }
    }
}

fn judge_file(path: &Path, criteria: &Criteria) -> Result<Report, String> {
    if path == Path::new("-") {
        return ottla_check::judge_file(&mut stdin().lock(), criteria);
    }
    let file = File::open(path).map_err(|e| e.to_string())?;
    ottla_check::judge_file(&mut BufReader::new(file), criteria)
}

async fn check_cluster(
    env: &TokioEnv,
    arguments: &CheckArguments,
    criteria: &Criteria,
) -> Result<Report, Failure> {
    let workload = &arguments.workload;
    let mut config = workload.config()?;
    config.cluster_options = cluster_options();
    let client = arguments.connect.client(env).await?;
    let file = workload.history.as_deref().map(create_history).transpose()?;
    let operator = Operator::new(Box::new(|message| note(printable(message))));
    let first = interruption()?;
    let interruptions = async {
        first.await;
        // With --duration, the clients may have stopped already.
        let was_stopped = operator.stop.is_cancelled();
        operator.stop.cancel();
        if !was_stopped && let Ok(second) = interruption() {
            second.await;
        }
        operator.give_up.cancel();
        std::future::pending::<()>().await;
    };
    let mut hangup = if ignores_hangup() { None } else { Some(signal(SignalKind::hangup())?) };
    // A terminal that closes may send SIGHUP twice, so that never gives up.
    let signals = async {
        let hung_up = async {
            if let Some(hangup) = &mut hangup {
                hangup.recv().await;
                operator.stop.cancel();
            }
            std::future::pending::<()>().await;
        };
        until(hung_up, interruptions).await;
    };
    let checked = until(signals, ottla_check::real::run(&client, &config, criteria, &operator, file)).await;
    Ok(checked.expect("the wait for interruptions never ends")?)
}

/// The words of the command line that say which cluster to use, quoted for a shell.
fn cluster_options() -> Vec<String> {
    const FLAGS: [&str; 5] = ["-b", "--bootstrap", "--profile", "--command-config", "--client-config"];
    let (mut options, mut is_value) = (Vec::new(), false);
    for word in env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()) {
        if is_value || FLAGS.iter().any(|flag| word.starts_with(flag)) {
            is_value = !is_value && FLAGS.contains(&word.as_str());
            let is_plain = word.chars().all(|c| c.is_ascii_alphanumeric() || "-_.,:/=".contains(c));
            options.push(if is_plain { word } else { format!("'{}'", word.replace('\'', "'\\''")) });
        }
    }
    options
}

impl Workload {
    fn config(&self) -> Result<Config, Failure> {
        let mut config = Config::default();
        config.prefix.clone_from(&self.prefix);
        config.partitions = self.partitions;
        config.replication_factor = self.replication_factor;
        let settings = Edits::parse(Scope::Topic, &self.configs, &[])?;
        settings.notes.iter().for_each(note);
        config.topic_settings = settings.pairs();
        config.acks = match self.acks {
            Acks::Leader => 1,
            Acks::All => -1,
        };
        config.rate = self.rate;
        config.transactions = !self.no_transactions;
        config.duration = self.duration;
        config.wait = self.wait;
        config.keep = self.keep;
        Ok(config)
    }
}

/// An earlier history may be the only evidence of a violation, so it is not overwritten.
fn create_history(path: &Path) -> Result<Box<dyn Write>, String> {
    if fs::metadata(path).is_ok_and(|existing| existing.is_file() && 0 < existing.len()) {
        return Err(format!(
            "--history {}: the file exists: remove it, or judge it with --file",
            path.display()
        ));
    }
    let file = File::create(path).map_err(|e| format!("--history {}: {e}", path.display()))?;
    Ok(Box::new(file))
}

fn print(found: &Report, output: Output) -> Result<Verdict, Failure> {
    let text = match output {
        Output::Text => found.lines().iter().map(|line| printable(line)).collect::<Vec<_>>().join("\n"),
        Output::Json => serde_json::to_string(found)?,
    };
    match writeln!(stdout(), "{text}") {
        // A reader that has seen enough does not change the verdict.
        Err(e) if e.kind() != io::ErrorKind::BrokenPipe => Err(e.into()),
        _ => Ok(found.verdict()),
    }
}
