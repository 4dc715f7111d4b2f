//! `cargo compare`: gives Apache Kafka and Ottla the same load in turn, and prints medians and ratios.
#![allow(clippy::disallowed_methods)]

mod backlog;
mod cgroup;
mod client;
mod deployment;
mod elections;
mod latency;
mod machine;
mod partitions;
mod plot;
mod real_client;
mod replicated;
mod report;
mod scale;
mod single;
mod steady;
mod tls;
mod volume;
mod work;

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    time::{Duration, Instant},
};

use clap::{Parser, ValueEnum};
use ottla_harness::{Watchdog, kafka, plain};

use self::{
    deployment::{Deployment, Product},
    report::Report,
};

/// Measures Ottla beside Apache Kafka on this machine. Needs Java 25, Maven and Go; takes about three hours.
#[derive(Parser)]
#[command(name = "cargo compare")]
struct Options {
    /// The program to measure; by default the `ottla` in the PATH. Repeat it to compare builds: ratios are of the last.
    #[arg(long, default_value = "ottla", value_name = "PROGRAM")]
    ottla: Vec<PathBuf>,
    /// A file of lines, plain or .xz, that librdkafka carries through three nodes, and that the codecs compress. Without it, lines are generated.
    #[arg(long, value_name = "FILE")]
    lines: Option<PathBuf>,
    /// Measured rounds of each load.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: u16,
    /// Seconds for which Kafka gets each load before it is measured, so that the JVM has compiled it.
    #[arg(long, default_value_t = 10, value_name = "SECONDS")]
    warm_up: u64,
    /// Runs only these parts.
    #[arg(long, value_delimiter = ',')]
    only: Vec<Part>,
    /// The numbers of partitions in the part `steady`.
    #[arg(long, value_delimiter = ',', default_value = "1,100,1000,5000", value_parser = clap::value_parser!(i32).range(1..=10_000))]
    partitions: Vec<i32>,
    /// Runs only these loads of the part `volume`, by their numbers.
    #[arg(long, value_delimiter = ',', default_value = "1,2,3,4,5", value_parser = clap::value_parser!(u8).range(1..=5))]
    loads: Vec<u8>,
    /// The seconds of each load on many partitions in the part `volume`.
    #[arg(long, default_value_t = 300, value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(3..=3_600))]
    seconds: usize,
    /// Leaves Kafka out.
    #[arg(long, conflicts_with = "plot")]
    without_kafka: bool,
    /// Writes the ratios to Kafka as a bar chart in SVG.
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    Defaults,
    Produce,
    Codecs,
    Fetch,
    Replicate,
    Lines,
    Latency,
    Failover,
    Wide,
    Partitions,
    Steady,
    Rate,
    Volume,
    Work,
    Elections,
    Backlog,
    Scale,
    Idle,
    Tls,
}

impl Options {
    fn has(&self, part: Part) -> bool {
        self.only.is_empty() || self.only.contains(&part)
    }

    /// Warms each deployment up, then measures all in turn. Returns each deployment's results.
    fn in_rounds<T>(&self, all: &[Deployment], mut measure: impl FnMut(&Deployment) -> T) -> Vec<Vec<T>> {
        for deployment in all {
            let began = Instant::now();
            measure(deployment);
            while deployment.is_kafka() && began.elapsed() < Duration::from_secs(self.warm_up) {
                measure(deployment);
            }
        }
        let mut results: Vec<Vec<T>> = all.iter().map(|_| Vec::new()).collect();
        for round in 0..usize::from(self.rounds) {
            for at in (0..all.len()).map(|turn| (turn + round) % all.len()) {
                results[at].push(measure(&all[at]));
            }
        }
        results
    }
}

fn main() -> ExitCode {
    if plain::serve() {
        return ExitCode::SUCCESS;
    }
    Watchdog::disable();
    match compare(&Options::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("compare: {why}");
            ExitCode::FAILURE
        }
    }
}

fn compare(options: &Options) -> Result<(), String> {
    let text = options.lines.as_deref().map_or_else(|| Ok(generated_lines()), read_lines)?;
    let lines: Vec<&[u8]> = text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).collect();
    if lines.is_empty() {
        return Err("--lines: the file has no lines".into());
    }
    let mut products = Vec::new();
    for program in &options.ottla {
        let advice = "install it as the README says, or give its path with --ottla";
        let version = Command::new(program).arg("--version").output();
        let version = version.map_err(|e| format!("{}: {e}; {advice}", program.display()))?;
        eprint!("{}", String::from_utf8_lossy(&version.stdout));
        products.push(Product::Ottla(program.clone()));
    }
    let needs_client =
        [Part::Steady, Part::Rate, Part::Volume, Part::Work].into_iter().any(|part| options.has(part));
    let client = needs_client.then(client::Client::build).transpose()?;
    let (ottlas, load) = (products.clone(), client.as_ref().map(steady::Load));
    let jars = (!options.without_kafka).then(kafka::jars).transpose()?;
    if let Some(jars) = &jars {
        products.insert(0, Product::Kafka(jars.clone()));
    }
    let tool = options.ottla.last().expect("the option has a default");
    let start = |nodes, parts: &[Part]| -> Vec<Deployment> {
        let is_needed = parts.iter().any(|part| options.has(*part));
        products
            .iter()
            .filter(|_| is_needed)
            .map(|product| Deployment::start(product, nodes, tool, None))
            .collect()
    };
    let mut report = Report::begin(&products);
    single::load(options, &start(1, &[Part::Produce, Part::Fetch]), &mut report);
    if options.has(Part::Codecs) {
        single::codecs(options, &start(1, &[Part::Codecs]), &lines, &mut report);
    }
    let parts = [Part::Defaults, Part::Replicate, Part::Lines, Part::Latency, Part::Failover];
    replicated::load(options, start(3, &parts), &lines, &mut report);
    if options.has(Part::Wide) {
        partitions::wide_requests(options, &start(1, &[Part::Wide]), &mut report);
    }
    if options.has(Part::Partitions) {
        partitions::steady_load(options, &start(3, &[Part::Partitions]), jars.as_deref(), &mut report);
    }
    if let Some(load) = load.as_ref().filter(|_| options.has(Part::Steady)) {
        load.latency(options, &products, tool, &mut report);
    }
    if let Some(load) = load.as_ref().filter(|_| options.has(Part::Rate)) {
        load.highest_rate(options, &products, tool, &report);
    }
    if let Some(client) = client.as_ref().filter(|_| options.has(Part::Volume)) {
        volume::load(options, client, &ottlas, tool, &report);
    }
    if let Some(client) = client.as_ref().filter(|_| options.has(Part::Work)) {
        work::load(options, client, &products, tool, &mut report);
    }
    if options.has(Part::Elections) {
        elections::load(ottlas.iter().map(|product| Deployment::start(product, 3, tool, None)), &report);
    }
    if options.has(Part::Backlog) {
        backlog::load(options, &start(1, &[Part::Backlog]), &mut report);
    }
    if options.has(Part::Scale) {
        scale::load(ottlas.iter().map(|product| Deployment::start(product, 1, tool, None)), &report);
    }
    if options.has(Part::Tls) {
        tls::load(options, &products, tool, &mut report);
    }
    if options.has(Part::Idle) {
        single::idle(&start(1, &[Part::Idle]), &mut report);
    }
    let Some(file) = &options.plot else { return Ok(()) };
    fs::write(file, plot::bars(&report.ratios)).map_err(|e| format!("{}: {e}", file.display()))
}

fn generated_lines() -> Vec<u8> {
    (0..300_000u64).flat_map(|n| format!("{n},{:>84}\n", n * 7_919 % 104_729).into_bytes()).collect()
}

fn read_lines(file: &Path) -> Result<Vec<u8>, String> {
    if file.extension().is_none_or(|extension| extension != "xz") {
        return fs::read(file).map_err(|e| format!("{}: {e}", file.display()));
    }
    let unpacked = Command::new("xz").args(["-dc", "--"]).arg(file).output();
    let unpacked = unpacked.map_err(|e| format!("xz: {e}; install xz-utils, or unpack the file"))?;
    if unpacked.status.success() {
        Ok(unpacked.stdout)
    } else {
        Err(String::from_utf8_lossy(&unpacked.stderr).trim().into())
    }
}
