//! A whole comparison: all scripts, then drawn cases for each API at each version that Ottla advertises.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use crate::{
    case::{Action, Case},
    client,
    codec::Codec,
    compare::{Difference, compare, error_codes},
    connection::Answer,
    differences::explain,
    dump, generate,
    report::Report,
    run::{Apis, Pace, Target, apis},
    shrink::shrink,
};

/// The options of a run.
pub struct Options {
    /// Only these APIs; all if there are none.
    pub apis: Vec<String>,
    /// The seed of the drawn cases.
    pub seed: u64,
    /// Drawing ends after so many minutes.
    pub minutes: Option<u64>,
    /// Drawn requests for each version.
    pub requests: usize,
    /// Only these scripts; all of the folder, and drawn cases, if there are none.
    pub scripts: Vec<PathBuf>,
    /// Where differences are written.
    pub out: PathBuf,
    /// Prints the answers of both.
    pub show: bool,
}

impl Options {
    /// Whether everything is asked.
    pub fn is_whole(&self) -> bool {
        self.apis.is_empty() && self.scripts.is_empty() && self.minutes.is_none()
    }

    /// Writes a script, and returns its path.
    fn save(&self, name: &str, script: &str) -> Result<PathBuf, String> {
        let path = self.out.join(format!("{name}.twin"));
        fs::create_dir_all(&self.out).map_err(|e| format!("{}: {e}", self.out.display()))?;
        fs::write(&path, script).map_err(|e| format!("{}: {e}", path.display()))?;
        Ok(path)
    }
}

/// Two brokers under comparison.
pub struct Session<'a> {
    reference: Target<'a>,
    ottla: Target<'a>,
    apis: &'a Apis,
    /// Runs so far; each has names of its own.
    runs: u64,
    /// The prefix of the names of the topics that stay.
    kept: Option<String>,
}

/// The answers of both brokers to a case, one for each step that reads one, and their differences.
struct Asked {
    reference: Vec<Option<Answer>>,
    ottla: Vec<Option<Answer>>,
    differences: Vec<Difference>,
}

/// Longest that a case is cut down.
const SHRINK_MAX: Duration = Duration::from_secs(8);

/// The folder of scripts.
pub fn script_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts")
}

fn read_scripts(given: &[PathBuf]) -> Result<Vec<Case>, String> {
    let mut paths = given.to_vec();
    if paths.is_empty() {
        let entries = fs::read_dir(script_folder()).map_err(|e| e.to_string())?;
        paths = entries
            .filter_map(|e| Some(e.ok()?.path()))
            .filter(|p| p.extension().is_some_and(|e| e == "twin"))
            .collect();
        paths.sort();
    }
    let apis = apis()?;
    let read = |path: &PathBuf| {
        let text = fs::read_to_string(path).map_err(|e| format!("{}: {e}", path.display()))?;
        let case = Case::parse(&text)
            .and_then(|case| with_known_fields(case, &apis))
            .map_err(|e| format!("{}: {e}", path.display()))?;
        let stem = path.file_stem().and_then(|s| s.to_str()).unwrap_or_default();
        Ok(Case { title: format!("{stem}: {}", case.title), ..case })
    };
    paths.iter().map(read).collect()
}

/// Refuses a script that misspells a field.
fn with_known_fields(case: Case, apis: &Apis) -> Result<Case, String> {
    for step in &case.steps {
        let Action::Ask { api: name, version, body, .. } = &step.action else { continue };
        let Some(api) = apis.get(name) else { continue };
        let codec = Codec::new(api, &api.request, *version);
        if let Some(field) = codec.unknown_field(codec.top(), body) {
            return Err(format!("{name} has no field {field}: see net/schema"));
        }
    }
    Ok(case)
}

/// The last version of an API that clients send: those behind it, or all, brokers have for each other. Kafka gives no answer to
/// some that nobody would send.
fn last_for_clients(api: &str, last: i16) -> i16 {
    match api {
        "AddPartitionsToTxn" => last.min(3),
        "WriteTxnMarkers" => -1,
        _ => last,
    }
}

/// Returns the prefix of the names of a run's topics.
fn name_of(run: u64) -> String {
    format!("c{run}-")
}

impl<'a> Session<'a> {
    /// Makes both brokers ready.
    ///
    /// # Errors
    /// One does not answer.
    pub fn new(reference: Target<'a>, ottla: Target<'a>, apis: &'a Apis) -> Result<Session<'a>, String> {
        let mut session = Session { reference, ottla, apis, runs: 0, kept: None };
        for target in [&mut session.reference, &mut session.ottla] {
            target.ready_for_producers()?;
            target.ready_for_groups()?;
            target.ready_for_transactions()?;
        }
        Ok(session)
    }

    /// Asks both, and compares; fails if a broker is gone.
    fn ask(&mut self, case: &Case) -> Result<Asked, String> {
        self.runs += 1;
        let name = name_of(self.runs);
        if case.is_kept {
            self.kept = Some(name.clone());
        }
        let Session { reference, ottla, .. } = self;
        let pace = Pace::default();
        let (reference, ottla) = thread::scope(|scope| {
            let reference = scope.spawn(|| reference.run(case, &name, pace.side(0)));
            let ottla = ottla.run(case, &name, pace.side(1));
            (reference.join().expect("a run does not panic"), ottla)
        });
        let (reference, ottla) = (reference?, ottla?);
        let differences = compare(case, &reference, &ottla, (&name, &name));
        Ok(Asked { reference, ottla, differences })
    }

    /// Lets a program with `ottla-client` use both, and compares what it sees.
    ///
    /// # Errors
    /// The client does not come to an end with one of them.
    pub fn tour(&self, report: &mut Report) -> Result<(), String> {
        let (there, here) = (client::tour(&self.reference.address), client::tour(&self.ottla.address));
        let there = there.map_err(|e| format!("ottla-client with Kafka: {e}"))?;
        let here = here.map_err(|e| format!("ottla-client with Ottla: {e}"))?;
        for (there, here) in there.iter().zip(&here).filter(|(there, here)| there != here) {
            report.add_unexplained(format!("ottla-client sees '{there}' there and '{here}' here"));
        }
        let failures =
            client::failures(&[("Kafka", &self.reference.address), ("Ottla", &self.ottla.address)]);
        let count = client::tests::<ottla_client::TokioEnv>().len();
        println!(
            "ottla-client does {} things and runs {count} tests with both: {} fail",
            there.len(),
            failures.len()
        );
        report.unexplained.extend(failures.iter().map(|test| format!("ottla-client fails in {test}")));
        Ok(())
    }

    /// Ends the comparison: stops both brokers, and compares the files of the topics that were kept.
    ///
    /// # Errors
    /// One does not stop, or the dump tool cannot be run.
    pub fn finish(self, report: &mut Report) -> Result<(), String> {
        let kept = self.kept;
        let (reference, ottla) = (self.reference.into_broker(), self.ottla.into_broker());
        let (Some(mut reference), Some(mut ottla), Some(prefix)) = (reference, ottla, kept) else {
            return Ok(());
        };
        reference.stop()?;
        ottla.stop()?;
        let (lines, differences) = dump::compare(&reference.data, &ottla.data, &prefix)?;
        report.dumped = lines;
        for difference in &differences {
            match explain(difference) {
                Some(meant) => *report.meant.entry(meant.id).or_default() += 1,
                None => {
                    let Difference { path, reference, other, .. } = difference;
                    report.add_unexplained(format!("{path}: '{reference}' there and '{other}' here"));
                }
            }
        }
        Ok(())
    }

    /// Runs all cases that the options ask for.
    ///
    /// # Errors
    /// A broker is gone for good, or a file cannot be read or written.
    pub fn run(&mut self, options: &Options) -> Result<Report, String> {
        let mut report = Report::default();
        let mut known: BTreeSet<String> = BTreeSet::new();
        let began = Instant::now();
        let mut pairs = 0;
        if options.apis.is_empty() {
            for case in read_scripts(&options.scripts)? {
                report.scripts += 1;
                pairs += self.take_in(&case, options, &mut report, &mut known)?;
            }
        }
        if options.is_whole() {
            pairs += self.take_in(&generate::batches(), options, &mut report, &mut known)?;
        }
        if options.scripts.is_empty() {
            let advertised = self.ottla.advertised()?;
            for (name, (min, max)) in &advertised {
                let Some(api) = self.apis.get(name) else { continue };
                if !options.apis.is_empty() && !options.apis.contains(name) {
                    continue;
                }
                for version in (*min).max(api.versions.0)..=last_for_clients(name, *max) {
                    for n in 0..options.requests.div_ceil(generate::REQUESTS) as u64 {
                        if options.minutes.is_some_and(|m| m * 60 <= began.elapsed().as_secs()) {
                            break;
                        }
                        let case = generate::case(api, version, options.seed.wrapping_add(n));
                        pairs += self.take_in(&case, options, &mut report, &mut known)?;
                    }
                }
            }
        }
        report.pairs_per_second = pairs as f64 / began.elapsed().as_secs_f64();
        Ok(report)
    }

    /// Runs one case and takes its result in; returns how many answers were compared.
    fn take_in(
        &mut self,
        case: &Case,
        options: &Options,
        report: &mut Report,
        known: &mut BTreeSet<String>,
    ) -> Result<u64, String> {
        let asked = self.ask(case).and_then(|asked| match self.dead(&asked) {
            Some(who) => Err(format!("{who} has died")),
            None => Ok(asked),
        });
        let Asked { reference, ottla, differences } = match asked {
            Ok(asked) => asked,
            Err(why) => {
                self.revive(case, &why, options, report)?;
                return Ok(0);
            }
        };
        if options.show {
            for (step, (there, here)) in case.steps.iter().zip(reference.iter().zip(&ottla)) {
                print!("{step}");
                if let (Some(there), Some(here)) = (there, here) {
                    println!("  # there: {there}\n  # here:  {here}");
                }
            }
        }
        let mut by_step: BTreeMap<usize, Vec<&Difference>> = BTreeMap::new();
        differences.iter().for_each(|d| by_step.entry(d.step).or_default().push(d));
        let mut compared = 0;
        for (at, answer) in reference.iter().enumerate() {
            let (Some(answer), Action::Ask { api, version, .. }) = (answer, &case.steps[at].action) else {
                continue;
            };
            compared += 1;
            report.codes.entry(api.clone()).or_default().extend(error_codes(answer));
            let row = report.rows.entry((api.clone(), *version)).or_default();
            row.requests += 1;
            match by_step.get(&at) {
                None => row.equal += 1,
                Some(found) if found.iter().all(|d| explain(d).is_some()) => row.explained += 1,
                Some(_) => row.different += 1,
            }
        }
        for difference in &differences {
            match explain(difference) {
                Some(meant) => *report.meant.entry(meant.id).or_default() += 1,
                None if known.insert(signature(difference)) => {
                    report.add_unexplained(self.write_down(case, difference, options)?);
                }
                None => {}
            }
        }
        Ok(compared)
    }

    /// Returns the name of the broker that died in a case, if one ended its connection alone.
    fn dead(&mut self, asked: &Asked) -> Option<&'static str> {
        let is_closed = |answers: &[Option<Answer>], other: &[Option<Answer>]| {
            let mut pairs = answers.iter().zip(other);
            pairs.any(|(a, b)| matches!(a, Some(Answer::Closed)) && !matches!(b, Some(Answer::Closed)))
        };
        let reference = is_closed(&asked.reference, &asked.ottla) && self.reference.has_died();
        let ottla = is_closed(&asked.ottla, &asked.reference) && self.ottla.has_died();
        reference.then_some("the reference").or(ottla.then_some("Ottla"))
    }

    /// A broker did not survive a case: that is a difference, its script is kept, and the run goes on with the
    /// broker started again.
    fn revive(
        &mut self,
        case: &Case,
        why: &str,
        options: &Options,
        report: &mut Report,
    ) -> Result<(), String> {
        let path = options.save(&format!("death-{}", report.unexplained.len()), &case.to_string())?;
        let mut lines = Vec::new();
        for (name, target) in [("the reference", &mut self.reference), ("Ottla", &mut self.ottla)] {
            let epitaph = target.revive()?;
            target.clean_up(&name_of(self.runs));
            if let Some(epitaph) = epitaph {
                lines.push(format!("{name} has died in {}: {epitaph}", path.display()));
            }
        }
        if lines.is_empty() {
            return Err(why.to_owned());
        }
        lines.into_iter().for_each(|line| report.add_unexplained(line));
        Ok(())
    }

    /// Cuts a case down to its difference and writes it out; returns a line about it.
    fn write_down(
        &mut self,
        case: &Case,
        difference: &Difference,
        options: &Options,
    ) -> Result<String, String> {
        let wanted = signature(difference);
        let small = self.cut_down(case, &wanted);
        let last = self
            .ask(&small)?
            .differences
            .into_iter()
            .find(|d| signature(d) == wanted)
            .unwrap_or(difference.clone());
        let name: String =
            wanted.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).take(80).collect();
        let Difference { api, version, path, reference, other, .. } = last;
        let title = format!("{api}: {path} is {reference} there and {other} here.");
        let steps = small.steps.len();
        let file = options.save(&name, &Case { title, ..small }.to_string())?;
        let file = file.display();
        Ok(format!(
            "{api} {version}: {path} is {reference:.60} there and {other:.60} here; {steps} steps in {file}"
        ))
    }

    /// The smallest case found that still has a difference of this kind.
    pub fn cut_down(&mut self, case: &Case, wanted: &str) -> Case {
        let until = Instant::now() + SHRINK_MAX;
        let case = Case { is_kept: false, ..case.clone() };
        shrink(&case, |case| {
            Instant::now() < until
                && self.ask(case).is_ok_and(|asked| asked.differences.iter().any(|d| signature(d) == wanted))
        })
    }
}

/// Returns the kind of a difference. Numbers that a case draws are left out, unless they are codes.
pub fn signature(d: &Difference) -> String {
    // Texts and lists are what they are by their place.
    let is_code = d.path.ends_with("error_code");
    let short = |text: &str| match text.chars().next() {
        Some('0'..='9') if !is_code => "number".to_owned(),
        Some('"') => "text".to_owned(),
        Some('[' | '{') => "list".to_owned(),
        _ => text.chars().take(24).collect(),
    };
    format!("{} {} {} {}", d.api, d.path, short(&d.reference), short(&d.other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_name_only_fields_that_there_are() {
        assert_eq!(read_scripts(&[]).err(), None);
        let wrong = Case::parse("a Metadata 9 {topics: [{nome: \"t\"}]}")
            .and_then(|case| with_known_fields(case, &apis()?));
        assert_eq!(wrong.unwrap_err(), "Metadata has no field nome: see net/schema");
    }
}
