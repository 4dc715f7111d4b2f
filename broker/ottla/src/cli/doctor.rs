//! `ottla doctor`: whether this machine suits a broker, and what to change.

use std::{
    fs::{self, File},
    io::{Write as _, stdout},
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use clap::Args;
use ottla_broker_real as real;
use ottla_core::env::Env;
use ottla_net::env::TokioEnv;
use ottla_net::platform::{self, FileSystem};
use rustix::{
    fs::statvfs,
    process::{Resource, getrlimit},
};
use serde_json::json;

use super::{Failure, Output, cgroup::Limits, resources, serve};

#[derive(Args)]
pub(super) struct DoctorArguments {
    #[command(flatten)]
    broker: serve::SettingsArguments,
    /// Also estimates what each disk needs for so many MB of records a second, its followers' replicas included
    #[arg(long, value_name = "MB", value_parser = clap::value_parser!(u32).range(1..))]
    load: Option<u32>,
    /// The replicas on each disk that get those records
    #[arg(long, default_value_t = 1_000, requires = "load", value_parser = clap::value_parser!(u32).range(1..))]
    partitions: u32,
}

/// A broker with many clients and partitions needs more open files than most shells allow.
const OPEN_FILES: u64 = 65_536;
/// A disk with less room is full soon.
const ROOM_BYTES: u64 = 1 << 30;
/// Each record waits for a sync: one that takes longer is felt.
const SYNC_MAX: Duration = Duration::from_millis(20);
const SYNCS: usize = 21;

/// The result of a check: what was found, and what mends it if it is not good.
struct Finding {
    what: String,
    mend: Option<String>,
}

impl Finding {
    fn new(what: String, is_good: bool, mend: &str) -> Finding {
        Finding { what, mend: (!is_good).then(|| mend.to_owned()) }
    }
}

fn open_files() -> Finding {
    let most = getrlimit(Resource::Nofile).maximum;
    let what = most
        .map_or("there is no open file limit".to_owned(), |most| format!("the open file limit is {most}"));
    let mend = "ulimit -n 1048576, or LimitNOFILE=1048576 in the service";
    Finding::new(what, most.is_none_or(|most| OPEN_FILES <= most), mend)
}

/// The clock, where systemd knows whether it is set by others.
fn clock() -> Option<Finding> {
    let asked = Command::new("timedatectl").args(["show", "--property=NTPSynchronized", "--value"]).output();
    let is_set = match &*asked.ok()?.stdout {
        b"yes\n" => true,
        b"no\n" => false,
        _ => return None,
    };
    let what = if is_set {
        "the clock is synchronized with a time server"
    } else {
        "the clock is not synchronized with a time server"
    };
    Some(Finding::new(what.to_owned(), is_set, "timedatectl set-ntp true"))
}

/// File systems that keep no records, or not as a broker needs it.
fn file_system(dir: &Path) -> Result<Finding, Failure> {
    let (kind, mend) = match platform::file_system(dir)? {
        FileSystem::Memory => ("in memory (tmpfs)", "set log.dirs to a directory on a disk"),
        FileSystem::Overlay => ("a container's own layer (overlayfs)", "mount a volume for log.dirs"),
        FileSystem::Network => ("on a network (NFS or SMB)", "set log.dirs to a local disk"),
        _ if dir.starts_with("/tmp") || dir.starts_with("/var/tmp") => {
            ("temporary, and the system removes old files there", "set log.dirs to a persistent directory")
        }
        _ if platform::is_portable() => ("of a kind that was not checked", ""),
        _ => ("a disk", ""),
    };
    Ok(Finding::new(format!("{} is {kind}", dir.display()), mend.is_empty(), mend))
}

fn room(dir: &Path) -> Result<Finding, Failure> {
    let stats = statvfs(dir)?;
    let free = stats.f_bavail * stats.f_frsize;
    let what = format!("{} has {:.1} GB free", dir.display(), free as f64 / 1e9);
    Ok(Finding::new(what, ROOM_BYTES <= free, "remove files, or lower retention.bytes of the largest topics"))
}

/// How long a small record takes to the disk.
fn sync_time(env: &TokioEnv, dir: &Path) -> Result<Finding, Failure> {
    let path = dir.join(format!(".ottla-doctor-{}", std::process::id()));
    let measure = || {
        let mut file = File::create_new(&path)?;
        let mut times = Vec::new();
        for _ in 0..SYNCS {
            let began = env.now();
            file.write_all(&[0; 512])?;
            file.sync_data()?;
            times.push(env.now().since(began));
        }
        times.sort();
        Ok::<_, std::io::Error>(times[SYNCS / 2])
    };
    let median = measure();
    let _ = fs::remove_file(&path);
    let median = median?;
    let what = format!("{} syncs in {:.1} ms", dir.display(), median.as_secs_f64() * 1e3);
    let mend =
        "use an SSD, or one with a cache that survives a power loss: each acknowledgement waits for a sync";
    Ok(Finding::new(what, median <= SYNC_MAX, mend))
}

/// What a volume needs for small writes, by the rule of `docs/reference/sizing.md`.
fn needs(mb_per_s: u32, partitions: u32) -> String {
    let (load, partitions) = (f64::from(mb_per_s), f64::from(partitions));
    let checkpoint_seconds = (partitions / 40.0).clamp(128.0 / load, 512.0 / load).min(60.0);
    let writes = 800.0 + 8.0 * load + 5.0 * partitions / checkpoint_seconds;
    format!(
        "{mb_per_s} MB/s on {partitions} partitions need about {:.0} writes and {:.0} MB a second of each disk. For a low \
         latency, provision twice that",
        (writes / 100.0).ceil() * 100.0,
        2.2 * load + 3.0
    )
}

/// The directory, or the one where it would be made.
fn existing(dir: &str) -> PathBuf {
    let dir = std::path::absolute(dir).unwrap_or_else(|_| dir.into());
    dir.ancestors().find(|dir| dir.is_dir()).unwrap_or(Path::new("/")).to_owned()
}

pub(super) fn main(env: &TokioEnv, arguments: &DoctorArguments, output: Output) -> Result<(), Failure> {
    let mut config = arguments.broker.read().map_err(|mistakes| mistakes.join("\n"))?.config;
    let fit = resources::fit(&mut config, Limits::of_this_process());
    let mut findings = vec![open_files(), Finding::new(fit.summary, true, "")];
    findings.extend(clock());
    // An open listener may be intended, so these do not fail the command.
    let (mut exposures, refusal) = match real::security_warnings(env, &config) {
        Ok(exposures) => (exposures, real::check_directory(env, &config).err()),
        Err(refusal) => (Vec::new(), Some(refusal)),
    };
    exposures.extend(fit.warnings);
    // A directory that a start refuses may be another program's: write no test file there.
    let dirs = if refusal.is_none() { config.log_dirs() } else { Vec::new() };
    findings.extend(
        refusal.map(|why| Finding::new("the broker would fail to start".into(), false, &why.to_string())),
    );
    for dir in dirs.iter().map(|dir| existing(dir)) {
        let checked = [file_system(&dir), room(&dir), sync_time(env, &dir)];
        findings.extend(checked.into_iter().map(|finding| {
            finding.unwrap_or_else(|e| {
                let mend = "make the directory writable by the broker's user";
                Finding::new(format!("{} cannot be tested: {e}", dir.display()), false, mend)
            })
        }));
    }
    findings.extend(arguments.load.map(|load| Finding::new(needs(load, arguments.partitions), true, "")));
    let bad = findings.iter().filter(|finding| finding.mend.is_some()).count();
    match output {
        Output::Json => {
            let one = |finding: &Finding| json!({ "found": finding.what, "mend": finding.mend });
            let warned = exposures.iter().map(|what| json!({ "found": what, "mend": null, "warning": true }));
            writeln!(stdout(), "{}", json!(findings.iter().map(one).chain(warned).collect::<Vec<_>>()))?;
        }
        Output::Text => {
            for Finding { what, mend } in &findings {
                match mend {
                    None => writeln!(stdout(), "good   {what}")?,
                    Some(mend) => writeln!(stdout(), "FAILED {what}: {mend}")?,
                }
            }
            exposures.iter().try_for_each(|what| writeln!(stdout(), "WARN   {what}"))?;
        }
    }
    if bad == 0 { Ok(()) } else { Err(format!("{bad} of {} checks failed", findings.len()).into()) }
}
