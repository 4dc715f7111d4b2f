//! A worker of a queue that keeps a journal of what it receives, and of which acknowledgements the broker confirms.
//!
//! The suite `.ci/queues` runs it beside workers in other languages. A job's name says what is to happen to it.

// The journals of several processes are compared by the system's clock.
#![allow(clippy::disallowed_methods)]

use std::{
    error::Error,
    fs::File,
    io::{self, BufWriter, Write},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use ottla_client::{
    Client,
    share::{Acknowledgement, AcquireMode, Outcome, ShareConfig, ShareConsumer, ShareRecord},
};

fn name(record: &ShareRecord) -> &[u8] {
    let header = record.headers.iter().find(|(name, _)| name == "job");
    header.map_or(&record.key, |(_, value)| value).as_deref().unwrap_or_default()
}

fn decide(record: &ShareRecord) -> (Acknowledgement, &'static str) {
    let key = name(record);
    if key.ends_with(b":reject") {
        (Acknowledgement::Reject, "reject")
    } else if key.ends_with(b":poison") || key.ends_with(b":retry") && record.delivery_count == 1 {
        (Acknowledgement::Release, "release")
    } else {
        (Acknowledgement::Accept, "accept")
    }
}

fn write(journal: &mut impl Write, event: &str, record: &ShareRecord) -> io::Result<()> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).map_err(io::Error::other)?.as_micros();
    let key = String::from_utf8_lossy(name(record));
    writeln!(journal, "{event} {now} {key} {} {}", record.delivery_count, decide(record).1)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [bootstrap, journal, limit] = &arguments[..] else {
        return Err("usage: flights_worker BOOTSTRAP JOURNAL RECORDS_PER_POLL".into());
    };
    let mut journal = BufWriter::new(File::create(journal)?);
    let mut config = ShareConfig::new("workers", &["flights"]);
    config.max_records = limit.parse()?;
    config.acquire_mode = AcquireMode::RecordLimit;
    let mut worker = ShareConsumer::join(Client::to(bootstrap)?, config)?;
    loop {
        let records = worker.poll().await.unwrap_or_else(|e| {
            eprintln!("cannot read: {e}");
            Vec::new()
        });
        records.iter().try_for_each(|record| write(&mut journal, "received", record))?;
        journal.flush()?;
        tokio::time::sleep(Duration::from_millis(100)).await;
        records.iter().for_each(|record| worker.acknowledge(record, decide(record).0));
        let report = worker.commit().await;
        if let Err(e) = report.check() {
            eprintln!("not confirmed: {e}");
        }
        for record in &records {
            if matches!(report.outcome(record), Some(Outcome::Confirmed)) {
                write(&mut journal, "confirmed", record)?;
            }
        }
        journal.flush()?;
    }
}
