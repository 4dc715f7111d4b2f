//! Runs `chaos search` with one mutant, and classifies the result.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    path::PathBuf,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use crate::{Failure, scratch::Mutant, subsystems::Plans};

/// A run that takes this much longer than the search has an endless loop.
const HANGS_AFTER: Duration = Duration::from_secs(45);
/// A mutant can also allocate without end.
const MEMORY_MAX_KB: u64 = 6 << 20;

pub(crate) enum Outcome {
    Found {
        /// The violation's id, or that the simulator has hung or crashed.
        how: String,
        seconds: f64,
        /// The plan passes without its faults.
        needs_fault: bool,
    },
    /// It has changed at least so many decisions.
    Unseen(u32),
    NeverReached,
}

/// How a process of the simulator has ended.
enum End {
    Passed,
    /// The violation, and the line of JSON that has it.
    Violated(String, Value),
    Died(&'static str),
}

/// The simulator with mutants.
pub(crate) struct Simulator {
    pub(crate) program: PathBuf,
    /// The time for one mutant.
    pub(crate) time: Duration,
    /// The first seed.
    pub(crate) from: u64,
    /// Where the plans that fail are kept.
    pub(crate) failures: PathBuf,
}

/// The number of changed decisions, by mutant.
pub(crate) type Changes = BTreeMap<usize, u32>;

impl Simulator {
    fn run(
        &self,
        mutant: Option<&str>,
        arguments: &[String],
        time: Duration,
    ) -> Result<(End, Changes), Failure> {
        let work = tempfile::tempdir()?;
        let [log, output, errors] = ["log", "output", "errors"].map(|name| work.path().join(name));
        let mut command = Command::new("sh");
        command.arg("-c").arg(format!(r#"ulimit -c 0; ulimit -d {MEMORY_MAX_KB}; exec "$0" "$@" --json"#));
        command.arg(&self.program).args(arguments).current_dir(work.path()).stdin(Stdio::null());
        command.env_remove("OTTLA_MUTANT").envs(mutant.map(|mutant| ("OTTLA_MUTANT", mutant)));
        command.env("OTTLA_MUTANT_LOG", &log).stdout(File::create(&output)?).stderr(File::create(&errors)?);
        let (mut child, began) = (command.spawn()?, Instant::now());
        let status = loop {
            match child.try_wait()? {
                None if began.elapsed() < time + HANGS_AFTER => thread::sleep(Duration::from_millis(50)),
                None => break child.kill().and_then(|()| child.wait()).map(|_| None)?,
                status => break status,
            }
        };
        let violated = fs::read_to_string(output)?.lines().find_map(|line| {
            let verdict: Value = serde_json::from_str(line).ok()?;
            Some(End::Violated(verdict["violation"].as_str()?.into(), verdict.clone()))
        });
        let end = match (violated, status.map(|status| status.code())) {
            (Some(violated), _) => violated,
            (None, Some(Some(0))) => End::Passed,
            (None, None) => End::Died("a hang"),
            (None, Some(None | Some(101))) => End::Died("a crash"),
            (None, Some(_)) => return Err(fs::read_to_string(errors)?.into()),
        };
        let count = |line: &str| {
            let (mutant, count) = line.split_once(' ')?;
            Some((mutant.parse().ok()?, count.parse().ok()?))
        };
        Ok((end, fs::read_to_string(log).unwrap_or_default().lines().filter_map(count).collect()))
    }

    fn search(&self, mutant: &str, plans: Plans, time: Duration) -> Result<(End, Changes), Failure> {
        let mut arguments = vec![
            "search".into(),
            "--jobs=1".into(),
            "--max-failures=1".into(),
            format!("--from={}", self.from),
            format!("--time={}ms", time.as_millis()),
            format!("--failures={}", self.failures.join(mutant).display()),
        ];
        arguments.extend(plans.map(|name| format!("--scenario={name}")));
        self.run(Some(mutant), &arguments, time)
    }

    /// The mutants that would act in a search of these plans. With any other, the search would be the same as without it.
    pub(crate) fn reached(&self, plans: Plans, time: Duration) -> Result<Changes, Failure> {
        match self.search("all", plans, time)? {
            (End::Passed, reached) => Ok(reached),
            (End::Violated(why, verdict), _) => {
                Err(format!("the search fails without a mutant: {why}\n{}", verdict["command"]).into())
            }
            (End::Died(how), _) => Err(format!("a search without a mutant ends with {how}").into()),
        }
    }

    /// Searches those of the mutant's plans for which `is_reached` holds.
    pub(crate) fn hunt(
        &self,
        mutant: &Mutant,
        is_reached: impl Fn(Plans) -> bool,
    ) -> Result<Outcome, Failure> {
        let (number, share) = (mutant.number.to_string(), self.time / mutant.area.plans.len() as u32);
        let (mut changes, mut earlier) = (0, Duration::ZERO);
        for &plans in mutant.area.plans {
            if is_reached(plans) {
                let began = Instant::now();
                let (end, counted) = self.search(&number, plans, share)?;
                let seconds = (earlier + began.elapsed()).as_secs_f64();
                changes += counted.values().sum::<u32>();
                match end {
                    End::Passed => {}
                    End::Died(how) => {
                        return Ok(Outcome::Found { how: how.into(), seconds, needs_fault: false });
                    }
                    End::Violated(violation, verdict) => {
                        let id = violation.split(':').next().unwrap_or_default();
                        let (finder, needs_fault) = self.confirm(&number, plans, &verdict)?;
                        return Ok(Outcome::Found { how: format!("{id}{finder}"), seconds, needs_fault });
                    }
                }
            }
            earlier += share;
        }
        Ok(if changes == 0 { Outcome::NeverReached } else { Outcome::Unseen(changes) })
    }

    /// Confirms that the mutant is why a run has failed. Returns what has found it, unless a plan has, and whether it needs a fault.
    fn confirm(&self, mutant: &str, plans: Plans, verdict: &Value) -> Result<(String, bool), Failure> {
        let (finder, with_faults, without_faults) = if let Some(run) = verdict["run"].as_u64() {
            let suffix = plans.map_or(String::new(), |name| format!("-{name}"));
            let plan = self.failures.join(format!("{mutant}/search{suffix}-{run}.ron"));
            let replay = vec!["replay".to_owned(), plan.display().to_string()];
            (String::new(), replay.clone(), [replay, vec!["--set=events=[]".into()]].concat())
        } else if let Some(name) = verdict["simulation"].as_str() {
            let script = vec!["small".to_owned(), name.into(), format!("--seed={}", verdict["seed"])];
            let faults = verdict["faults"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let history =
                Vec::from_iter(script.iter().cloned().chain(faults.map(|fault| format!("--fault={fault}"))));
            (format!(" by `{}`", history.join(" ")), history, script)
        } else {
            return Ok((" by a model".into(), false));
        };
        let passes = |mutant: Option<&str>, arguments: &[String]| {
            self.run(mutant, arguments, Duration::ZERO).map(|(end, _)| matches!(end, End::Passed))
        };
        // Without the mutant, a history may end before the step of its fault, which is a usage error.
        if passes(None, &with_faults).is_ok_and(|passes| !passes) {
            return Err(format!("`{}` fails without a mutant too", with_faults.join(" ")).into());
        }
        Ok((finder, passes(Some(mutant), &without_faults)?))
    }
}
