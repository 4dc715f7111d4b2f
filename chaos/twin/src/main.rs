//! `cargo twin`: sends the same requests to Apache Kafka and Ottla, and prints where the responses differ.
//!
//! See `docs/internals/differential-testing.md`.

// The program measures real processes.
#![allow(clippy::disallowed_methods)]

use std::{
    path::PathBuf,
    process::{Command, ExitCode},
    time::{SystemTime, UNIX_EPOCH},
};

use clap::Parser;
use ottla_twin::{
    authorization,
    brokers::Broker,
    differences,
    report::Report,
    run::{Target, apis},
    session::{Options, Session},
};

#[derive(Parser)]
#[command(name = "twin", about = "Compare how Ottla and Apache Kafka respond to the same requests")]
struct Arguments {
    /// Compare Ottla with this running broker instead of starting Kafka.
    #[arg(long, value_name = "HOST:PORT")]
    against: Option<String>,
    /// The `ottla` program to test. Defaults to the one beside this program.
    #[arg(long, value_name = "PROGRAM")]
    ottla: Option<PathBuf>,
    /// Test only this API. Repeatable.
    #[arg(long)]
    api: Vec<String>,
    /// The seed for generated requests. Defaults to a new seed on each run.
    #[arg(long)]
    seed: Option<u64>,
    /// Stop generating requests after this many minutes.
    #[arg(long)]
    minutes: Option<u64>,
    /// The number of requests to generate for each version of each API.
    #[arg(long, default_value_t = 200)]
    requests: usize,
    /// Run only this script. Repeatable.
    #[arg(long)]
    script: Vec<PathBuf>,
    /// Run only the `ottla-client` tests, against both brokers.
    #[arg(long)]
    client: bool,
    /// Leave out the `ottla-client` tests, which wait for sessions to expire.
    #[arg(long, conflicts_with = "client")]
    without_client: bool,
    /// Give both brokers the same generated ACLs, and compare only their authorization verdicts.
    #[arg(long, conflicts_with_all = ["against", "client", "script", "minutes"])]
    authorization: bool,
    /// The directory for scripts that reproduce differences.
    #[arg(long, default_value = "target/twin")]
    out: PathBuf,
    /// Also print both brokers' responses.
    #[arg(long)]
    show: bool,
    /// Print the table of intended differences for docs/internals/differential-testing.md, and exit.
    #[arg(long)]
    page: bool,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    if arguments.page {
        print!("{}", differences::page());
        return ExitCode::SUCCESS;
    }
    match compare(arguments) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(why) => {
            eprintln!("twin: {why}");
            ExitCode::from(2)
        }
    }
}

fn compare(arguments: Arguments) -> Result<bool, String> {
    let apis = apis()?;
    let own = std::env::current_exe().map_err(|e| e.to_string())?;
    let folder = own.parent().unwrap_or(&own).to_owned();
    // Run by cargo, it compares what the sources say.
    if let (Ok(cargo), None) = (std::env::var("CARGO"), &arguments.ottla) {
        let profile = folder.file_name().and_then(|n| n.to_str()).filter(|n| *n != "debug").unwrap_or("dev");
        let arguments = ["build", "--quiet", "-p", "ottla", "--profile", profile];
        if !Command::new(cargo).args(arguments).status().is_ok_and(|s| s.success()) {
            return Err("the broker cannot be built".into());
        }
    }
    let program = arguments.ottla.unwrap_or_else(|| folder.join("ottla"));
    let fresh = || SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| u64::from(d.subsec_nanos()));
    let seed = arguments.seed.unwrap_or_else(fresh);
    println!("seed {seed}");
    if arguments.authorization {
        return authorization::compare(&program, &apis, &arguments.api, seed, arguments.requests);
    }
    let reference = match &arguments.against {
        Some(address) => Target::new(address, &apis)?,
        None => Target::of(Broker::kafka()?, &apis)?,
    };
    let ottla = Target::of(Broker::ottla(&program)?, &apis)?;
    let options = Options {
        apis: arguments.api,
        seed,
        minutes: arguments.minutes,
        requests: arguments.requests,
        scripts: arguments.script,
        out: arguments.out,
        show: arguments.show,
    };
    let mut session = Session::new(reference, ottla, &apis)?;
    let mut report = if arguments.client { Report::default() } else { session.run(&options)? };
    if arguments.client || (options.is_whole() && !arguments.without_client) {
        session.tour(&mut report)?;
    }
    session.finish(&mut report)?;
    print!("{report}");
    // Of a long run only the end may be kept.
    println!("seed {}", options.seed);
    let is_whole = options.is_whole() && !arguments.client;
    if is_whole {
        report.stale().for_each(|meant| println!("STALE {}: it is named, and did not occur", meant.id));
    }
    Ok(report.is_clean(is_whole))
}
