//! `chaos rehearse`: what a fault would do to a real cluster.

use std::{
    env,
    ffi::OsStr,
    path::{Path, PathBuf},
    process::{Command, ExitCode, Stdio},
};

use clap::Args;
use ottla_chaos_rehearsal::{Answer, Fault, Plan, Rehearsal, Shape};
use serde_json::json;

use super::{
    exit_code,
    identity::{COMMIT, VERSION, started_by},
    mutants, read_text,
    telling::{Telling, saved, sentence, warn_of_other_origin},
    write,
};

/// The exit code if nothing was found, but something that matters could not be read.
const UNKNOWN: u8 = 3;

#[derive(Args)]
#[command(
    after_help = "Exit status: 0 if nothing stops or can be lost, 1 if something does, 2 if the command is invalid or cannot \
                  run, 3 if nothing was found but the answer depends on something that could not be read."
)]
pub(super) struct Rehearse {
    /// A fault, such as `rack b loses power`, `restart broker 2`, `broker 2 loses its disk` or `rack a is cut off`.
    /// Repeat it for faults that strike together.
    ///
    /// Name `rack NAME`, `broker ID`, `node ID`, `controller` (the active one) or `all`; names can be lists, as in
    /// `brokers 1,2`. Then say what happens: loses power, crashes, restarts, loses its disk, hangs, is cut off (from nodes
    /// and clients), or is cut off from the other nodes. The words of `ask` work too: power, crash, disk, pause, isolate, cut.
    #[arg(long = "fault", required = true, value_name = "FAULT")]
    faults: Vec<Fault>,
    /// Bootstrap broker addresses, comma-separated. The default is that of other `ottla` commands.
    #[arg(long, short = 'b')]
    bootstrap: Option<String>,
    /// The profile of the cluster to connect to; see `ottla profile`.
    #[arg(long, value_name = "NAME")]
    profile: Option<String>,
    /// A Kafka client properties file with TLS and SASL settings.
    #[arg(long, value_name = "FILE", conflicts_with = "profile")]
    command_config: Option<PathBuf>,
    /// The `ottla` program that reads the cluster. `ottla chaos` uses itself.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Read the cluster's shape from a file, as `ottla cluster shape` prints it, and connect to nothing.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["bootstrap", "profile", "command_config", "binary", "save_shape"])]
    shape: Option<PathBuf>,
    /// Also save the shape that was read.
    #[arg(long, value_name = "FILE")]
    save_shape: Option<PathBuf>,
    /// The rack of a node. That of a dedicated controller is not read from the cluster. Repeatable.
    #[arg(long = "rack", value_name = "ID=RACK")]
    racks: Vec<String>,
    /// The voters of the metadata quorum, as in `1,2,3`, or `unaffected` for ZooKeeper or controllers that keep their majority.
    #[arg(long, value_name = "IDS")]
    voters: Option<String>,
    /// The `min.insync.replicas`, `unclean.leader.election.enable` or `flush.messages` of the topics whose own value cannot be
    /// read. Repeatable.
    #[arg(long = "assume", value_name = "NAME=VALUE")]
    assumed: Vec<String>,
    /// Ask only about the topics that this user may describe.
    #[arg(long)]
    visible_topics_only: bool,
    /// Take a broker that does not respond to this machine, and is not fenced, to be healthy.
    #[arg(long)]
    trust_silent_brokers: bool,
    /// The weakest `acks` of your producers. With `all`, records that only acks=1 loses are not reported.
    #[arg(long, default_value = "1", value_parser = ["1", "all"])]
    acks: String,
    /// How often each kind of partition is simulated, under different schedules.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    runs: u64,
    /// The number of simulations to run in parallel.
    #[arg(long, default_value_t = 2, value_parser = crate::parse_jobs)]
    jobs: usize,
    /// The directory for the plans of the findings. Files with the same names are overwritten.
    #[arg(long, default_value = "target/chaos/rehearsal")]
    output: PathBuf,
    /// Print the report as JSON, with every partition.
    #[arg(long)]
    json: bool,
}

impl Rehearse {
    pub(super) fn carry_out(self) -> Result<ExitCode, String> {
        let mut rehearsal = Rehearsal::of(self.faults.clone());
        (rehearsal.runs, rehearsal.jobs, rehearsal.counts_acks_one) =
            (self.runs, self.jobs, self.acks == "1");
        self.racks.iter().try_for_each(|rack| rehearsal.supplied.add_rack(rack))?;
        self.voters.iter().try_for_each(|voters| rehearsal.supplied.set_voters(voters))?;
        self.assumed.iter().try_for_each(|setting| rehearsal.supplied.assume(setting))?;
        if self.trust_silent_brokers {
            rehearsal.supplied.trust_silent_brokers();
        }
        if self.visible_topics_only {
            rehearsal.supplied.accept_hidden_topics();
        }
        let (source, text) = match &self.shape {
            Some(file) => (file.display().to_string(), read_text(file)?),
            None => ("the output of `ottla cluster shape`".to_owned(), self.read_cluster()?),
        };
        let shape: Shape =
            serde_json::from_str(&text).map_err(|e| format!("{source} is not a shape: {e}"))?;
        self.save_shape.iter().try_for_each(|file| write(file, &text))?;
        let mut report = rehearsal.report(&shape)?;
        report.save_plans(|number, plan| {
            let file = self.output.join(format!("{number}.ron"));
            write(&file, &saved(plan)).map(|()| mutants::replay(&file))
        })?;
        if self.json {
            let mut value = serde_json::to_value(&report).map_err(|e| e.to_string())?;
            value["commit"] = COMMIT.as_str().into();
            value["version"] = VERSION.into();
            println!("{value}");
        } else {
            print!("{report}");
        }
        Ok(match report.answer() {
            Answer::Unknown => ExitCode::from(UNKNOWN),
            answer => exit_code(answer == Answer::Unaffected),
        })
    }

    /// Lets `ottla` read the cluster, so that profiles and credentials work as in its other commands.
    fn read_cluster(&self) -> Result<String, String> {
        let program =
            self.binary.clone().or_else(started_by).or_else(built_program).unwrap_or("ottla".into());
        let mut command = Command::new(&program);
        command.args(["cluster", "shape"]).stdin(Stdio::null()).stderr(Stdio::inherit());
        let options = [
            ("--bootstrap", self.bootstrap.as_ref().map(OsStr::new)),
            ("--profile", self.profile.as_ref().map(OsStr::new)),
            ("--command-config", self.command_config.as_ref().map(OsStr::new)),
        ];
        for (name, value) in options {
            command.args(value.into_iter().flat_map(|value| [OsStr::new(name), value]));
        }
        let output = command.output().map_err(|e| {
            format!(
                "cannot run {}, which reads the cluster: {e}. Give its path with --binary, or build it with cargo build --release",
                program.display()
            )
        })?;
        if !output.status.success() {
            return Err(format!("`{} cluster shape` could not read the cluster", program.display()));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

/// An `ottla` beside this program, or in another of cargo's profiles.
fn built_program() -> Option<PathBuf> {
    let own = env::current_exe().ok()?;
    let places = ["ottla", "../release/ottla", "../debug/ottla"];
    places.into_iter().map(|place| own.with_file_name(place)).find(|path| path.is_file())
}

pub(super) fn is_plan_file(file: &Path) -> bool {
    // A pipe can be read only once.
    file.is_file() && read_text(file).is_ok_and(|text| Plan::is_text_of_one(&text))
}

/// Refuses the plan of a rehearsal where only an ordinary plan will do.
pub(super) fn refuse_plan(file: &Path, text: &str) -> Result<(), String> {
    if Plan::is_text_of_one(text) {
        return Err(format!(
            "{} is the plan of a rehearsal: run it from a file with `replay`, apart from other plans. `--since 0` prints its trace",
            file.display()
        ));
    }
    Ok(())
}

/// `chaos replay` for the plans of rehearsals.
pub(super) fn replay(files: &[PathBuf], set: &[String], telling: &Telling) -> Result<ExitCode, String> {
    let seed = |set: &String| {
        let seed = set.strip_prefix("seed=").and_then(|seed| seed.parse::<u64>().ok());
        seed.ok_or_else(|| {
            format!("--set {set}: the plan of a rehearsal takes only seed=N; edit the file instead")
        })
    };
    let seeds = set.iter().map(seed).collect::<Result<Vec<u64>, String>>()?;
    let mut holds = true;
    for file in files {
        let text = read_text(file)?;
        warn_of_other_origin(file, &text);
        let plan = Plan::parse(&text).map(|plan| seeds.iter().fold(plan, |plan, seed| plan.with_seed(*seed)));
        let verdict = plan.and_then(|plan| plan.replay(telling.keep()));
        let verdict = verdict.map_err(|why| format!("{}: {why}", file.display()))?;
        holds &= verdict.violation.is_none();
        if telling.json {
            let told = json!({
                "file": file.to_string_lossy(),
                "commit": *COMMIT,
                "version": VERSION,
                "holds": verdict.violation.is_none(),
                "id": verdict.id(),
                "violation": verdict.violation,
                "violations": verdict.violations,
                "trace": format!("{:016x}", verdict.trace_hash),
            });
            println!("{told}");
            continue;
        }
        if 1 < files.len() {
            println!("{}:", file.display());
        }
        telling.tell_trace(&verdict);
        verdict.violations.iter().skip(1).for_each(|violation| println!("also {violation}"));
        println!("{}", sentence(&verdict));
    }
    Ok(exit_code(holds))
}
