//! An application goes on with the topics, offsets and state directory that an earlier release has left.
//!
//! Each archive `cases/stored/COMMIT.tar.gz` has a folder for each of [`CASES`]. To add one for the present commit:
//!
//! ```sh
//! ARCHIVE=$PWD/net/streams/tests/cases/stored/COMMIT.tar.gz \
//!     cargo test --workspace --test integration stored::the_present_code
//! ```

use std::{
    fs,
    path::Path,
    process::Command,
    time::{SystemTime, UNIX_EPOCH},
};

use ottla_harness::run;
use ottla_streams::{Builder, Config, Guarantee, TestDriver, Topology};
use redb::{ReadableTable, TableDefinition};

use crate::{
    script::results,
    site::{Site, assert_says, await_tasks, total},
    upgrade::{AFTER, BEFORE, every_store, write},
};

/// The archives grow older than any limit.
const SETTINGS: [&str; 2] = ["log.retention.ms=-1", "offsets.retention.minutes=2147483647"];

struct Case {
    name: &'static str,
    topology: fn() -> Topology,
    tasks: u64,
    guarantee: Guarantee,
}

const CASES: [Case; 3] = [
    Case { name: "exactly-once", topology: || every_store(10), tasks: 1, guarantee: Guarantee::ExactlyOnce },
    Case { name: "at-least-once", topology: || every_store(10), tasks: 1, guarantee: Guarantee::AtLeastOnce },
    Case { name: "repartitioned", topology: count_by_value, tasks: 2, guarantee: Guarantee::ExactlyOnce },
];

fn count_by_value() -> Topology {
    let builder = Builder::new();
    let by_value = builder.stream::<String, String>("in").map(|key, value| (value.clone(), key.clone()));
    by_value.count("counts").map_values(|_, count| count.to_string()).to("out");
    builder.build().unwrap()
}

impl Case {
    fn config(&self, site: &Site, directory: &str) -> Config {
        let mut config = site.config(directory);
        config.guarantee = self.guarantee;
        config
    }

    /// The output for these records without a restart in between.
    fn expected(&self, records: &str) -> Vec<String> {
        let output = results(&mut TestDriver::new(&(self.topology)()), records);
        output.iter().map(|record| record.trim_end_matches('-').to_owned()).collect()
    }

    /// Starts a broker on this case's data in each archive, one after another.
    fn sites(&self) -> impl Iterator<Item = Site> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases/stored");
        let archives = Vec::from_iter(fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()));
        assert!(!archives.is_empty());
        let name = self.name;
        archives.into_iter().map(move |archive| {
            eprintln!("{name} of {}", archive.display());
            let [data, state] = ["broker", "state"].map(|part| {
                let dir = tempfile::tempdir().unwrap();
                let mut tar = Command::new("tar");
                tar.args(["--strip-components=2", "-xzf"]).arg(&archive).arg("-C").arg(dir.path());
                run(tar.arg(format!("{name}/{part}")), "");
                dir
            });
            Site::open(data, state, &SETTINGS)
        })
    }

    /// Gives the application more input, and checks its whole output. Returns how many rows it has restored.
    fn resume(&self, site: &Site, directory: &str) -> u64 {
        let expected = self.expected(&format!("{BEFORE} {AFTER}"));
        write(site, AFTER);
        let streams = site.instance(&(self.topology)(), self.config(site, directory));
        assert_eq!(site.output(&streams, expected.len()), expected);
        // The metrics can lag behind the output.
        await_tasks(&streams, self.tasks);
        let restored = total(&streams, |task| task.restored);
        site.stop(streams);
        restored
    }
}

/// Dates the positions in a task's file to now. After six days, an instance would discard the file's rows.
fn renew(file: &Path) {
    type Position = ([u8; 16], i64, i64);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64;
    let database = redb::Database::open(file).unwrap();
    let transaction = database.begin_write().unwrap();
    {
        let definition = TableDefinition::<(&str, i32), Position>::new("positions");
        let mut table = transaction.open_table(definition).unwrap();
        let mut rows = Vec::new();
        for row in table.iter().unwrap() {
            let (key, position) = row.unwrap();
            rows.push((key.value().0.to_owned(), key.value().1, position.value()));
        }
        for (store, partition, (topic_id, offset, _)) in rows {
            table.insert((store.as_str(), partition), (topic_id, offset, now)).unwrap();
        }
    }
    transaction.commit().unwrap();
}

#[test]
fn state_files_are_used_without_a_restore() {
    for case in &CASES {
        for site in case.sites() {
            for entry in fs::read_dir(site.dir.path().join("old")).unwrap() {
                let file = entry.unwrap().path();
                if file.extension().is_some_and(|extension| extension == "redb") {
                    renew(&file);
                }
            }
            assert_eq!(case.resume(&site, "old"), 0);
        }
    }
}

#[test]
fn changelogs_are_restored() {
    for case in &CASES {
        for site in case.sites() {
            assert_ne!(case.resume(&site, "new"), 0);
        }
    }
}

#[test]
fn stored_definitions_refuse_other_windows() {
    for site in CASES[0].sites() {
        let error = site.failure(site.instance(&every_store(20), site.config("new")));
        assert_says(error, &["the store tumbling was written as"]);
    }
}

/// The archive is kept only if the variable `ARCHIVE` names its file.
#[test]
fn the_present_code_gives_the_expected_results_and_an_archive() {
    let all = tempfile::tempdir().unwrap();
    let temporary = all.path().join("archive.tar.gz").display().to_string();
    let archive = std::env::var("ARCHIVE").unwrap_or(temporary);
    assert!(!Path::new(&archive).exists(), "an archive is never written again");
    for case in &CASES {
        let site = Site::start(&SETTINGS);
        site.create("in", 1);
        write(&site, BEFORE);
        let expected = case.expected(BEFORE);
        assert_eq!(site.run_until(&(case.topology)(), case.config(&site, "old"), expected.len()), expected);
        let (data, state) = site.close();
        let folder = all.path().join(case.name);
        fs::create_dir(&folder).unwrap();
        fs::rename(data.path(), folder.join("broker")).unwrap();
        fs::rename(state.path(), folder.join("state")).unwrap();
    }
    let mut tar = Command::new("tar");
    tar.args(["--exclude=.ottla-reserve", "--owner=0", "--group=0", "-czf", &archive, "-C"]).arg(all.path());
    run(tar.args(CASES.iter().map(|case| case.name)), "");
}
