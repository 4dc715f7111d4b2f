//! Golden scripts of the transaction coordinator: `transaction/*.txt`.
//!
//! `crash` puts another coordinator in the place of the one there was, made from the log's bytes.

use crate::golden::{Line, Stage, perform_all};
use ottla_core::{
    log::retention_clock::Expiry,
    shard::{Decision, LogRecord, Now, Shard, Ticket},
    transaction::{
        Answer, Partitions, Prepared, Record, Request, Speaker, Transaction, TransactionConfig,
        TransactionCoordinator,
    },
    types::{Mono, PartitionIndex, ProducerId, Timestamp},
};

const CONFIG: TransactionConfig =
    TransactionConfig { timeout_max_ms: 900_000, expiration_ms: 604_800_000, ids_max: 3 };

/// Key and value of a record.
type Encoded = (Option<Vec<u8>>, Option<Vec<u8>>);

/// A coordinator with its log, and what it said.
struct Coordinated {
    coordinator: TransactionCoordinator,
    log: Vec<Encoded>,
    producers: i64,
    out: String,
}

fn time(at_ms: u64) -> Now {
    let wall = Timestamp(at_ms as i64);
    Now { mono: Mono(at_ms * 1_000_000), wall, expiry: Expiry::by(wall) }
}

fn places(list: &str) -> Partitions {
    let mut partitions = Partitions::new();
    for place in list.split(',').filter(|place| !place.is_empty()) {
        let (topic, index) = place.rsplit_once('-').expect("topic-partition");
        partitions.entry(topic.to_owned()).or_default().insert(index.parse().expect("a number"));
    }
    partitions
}

fn show_places(partitions: &Partitions) -> String {
    let each = |(topic, indexes): (&String, &std::collections::BTreeSet<PartitionIndex>)| {
        indexes.iter().map(|index| format!("{topic}-{index}")).collect::<Vec<_>>()
    };
    partitions.iter().flat_map(each).collect::<Vec<_>>().join(",")
}

fn show_prepared(prepared: &Prepared) -> String {
    let Speaker { producer, epoch, .. } = prepared.speaker;
    let what = if prepared.is_committed { "commit" } else { "abort" };
    format!("markers: {what} producer {} epoch {epoch} to {}", producer.0, show_places(&prepared.partitions))
}

fn show(answer: &Answer) -> Vec<String> {
    match answer {
        Answer::Identity(identity, prepared) => {
            let identity = match identity {
                Ok((producer, epoch)) => format!("producer {} epoch {epoch}", producer.0),
                Err(code) => code.to_string(),
            };
            [identity].into_iter().chain(prepared.iter().map(show_prepared)).collect()
        }
        Answer::Added(Ok(())) | Answer::Done => vec!["done".into()],
        Answer::Added(Err(code)) | Answer::Missing(Err(code)) => vec![code.to_string()],
        Answer::Missing(Ok(missing)) if missing.is_empty() => vec!["all belong to it".into()],
        Answer::Missing(Ok(missing)) => vec![format!("not in it: {}", show_places(missing))],
        Answer::Prepared(all) => all.iter().map(show_prepared).collect(),
        other => vec![format!("{other:?}")],
    }
}

fn show_state(id: &str, state: Option<&Transaction>) -> String {
    let Some(state) = state else { return format!("{id} is forgotten") };
    let Transaction { producer, epoch, .. } = *state;
    let places = show_places(&state.partitions);
    let open = if places.is_empty() { String::new() } else { format!(" in {places}") };
    format!("{id}: {} producer {} epoch {epoch}{open}", state.status.name(), producer.0)
}

impl Coordinated {
    fn ask(&mut self, now: Now, make: impl Fn(Option<ProducerId>) -> Request) {
        let mut fresh = None;
        loop {
            let mut decision = Decision::default();
            self.coordinator.handle(now, Ticket(1), make(fresh), &mut decision);
            for record in &decision.records {
                self.coordinator.replay(record);
                self.log.push(record.encode());
                self.out.push_str(&format!("  | {}\n", show_state(&record.id, record.value.as_ref())));
            }
            let (_, answer) = decision.replies.pop().expect("each request has a reply");
            if answer == Answer::NeedsProducer {
                fresh = Some(ProducerId(self.producers));
                self.producers += 1;
                continue;
            }
            show(&answer).iter().for_each(|line| self.out.push_str(&format!("  {line}\n")));
            return;
        }
    }
}

impl Stage for Coordinated {
    fn run(&mut self, line: &str) {
        let line = Line::read(line);
        let now = time(line.at_ms);
        let speaker = || Speaker {
            id: line.who.to_owned(),
            producer: ProducerId(line.number("producer", 1_000)),
            epoch: line.number("epoch", 0),
        };
        let version: i16 = line.number("version", 2);
        let partitions = places(line.text("to").unwrap_or_default());
        match line.verb {
            "begins" => {
                let known = line.has("epoch").then(|| (speaker().producer, speaker().epoch));
                let timeout_ms = line.number("timeout", 60_000);
                let id = line.who.to_owned();
                self.ask(now, |fresh| Request::Begin { id: id.clone(), timeout_ms, known, fresh });
            }
            "writes" => self.ask(now, |_| Request::Add(speaker(), partitions.clone(), version)),
            "verifies" => self.ask(now, |_| Request::Verify(speaker(), partitions.clone())),
            "commits" => self.ask(now, |fresh| Request::End(speaker(), true, version, fresh)),
            "aborts" => self.ask(now, |fresh| Request::End(speaker(), false, version, fresh)),
            "has-its-markers" => self.ask(now, |_| Request::Complete(speaker())),
            "goes-on-up-to" => {
                let (at, speaks) = (self.out.len(), speaker());
                let told = |epoch| Speaker { epoch, ..speaks.clone() };
                for epoch in 0..speaks.epoch {
                    self.ask(now, |_| Request::Add(told(epoch), partitions.clone(), version));
                    self.ask(now, |fresh| Request::End(told(epoch), true, version, fresh));
                    self.ask(now, |_| Request::Complete(told(epoch + 1)));
                }
                self.out.truncate(at);
            }
            "sweeps" => self.ask(now, |_| Request::Sweep),
            "prepared" => self.ask(now, |_| Request::Prepared),
            "crash" => {
                let mut next = TransactionCoordinator::new(CONFIG);
                for (key, value) in &self.log {
                    let record = Record::decode(key.as_deref(), value.as_deref());
                    next.replay(&record.expect("it is whole").expect("it is known"));
                }
                next.loaded(now, &Default::default());
                assert_eq!(next.durable(), self.coordinator.durable());
                self.coordinator = next;
            }
            other => panic!("nobody {other}"),
        }
    }

    fn out(&mut self) -> &mut String {
        &mut self.out
    }
}

#[test]
fn golden_scripts() {
    perform_all("transaction", || {
        let (coordinator, log) = (TransactionCoordinator::new(CONFIG), Vec::new());
        Coordinated { coordinator, log, producers: 1_000, out: String::new() }
    });
}

#[test]
fn a_long_id_counts_for_several() {
    let mut coordinator = TransactionCoordinator::new(CONFIG);
    for (bytes, is_taken) in [(30_000, false), (300, true), (301, false), (10, true), (11, false)] {
        let begin =
            Request::Begin { id: "x".repeat(bytes), timeout_ms: 1, known: None, fresh: Some(ProducerId(1)) };
        let mut out = Default::default();
        coordinator.handle(time(0), Ticket(0), begin, &mut out);
        assert_eq!(matches!(out.replies[0].1, Answer::Identity(Ok(_), _)), is_taken, "{bytes}");
        out.records.iter().for_each(|record| coordinator.replay(record));
    }
}

#[test]
fn ids_that_are_never_used_again_are_bounded_and_expire() {
    let config = TransactionConfig { ids_max: 10_000, ..CONFIG };
    for (bytes, most) in [(10, 10_000), (30_000, 84)] {
        let coordinator = TransactionCoordinator::new(config);
        let mut stage = Coordinated { coordinator, log: Vec::new(), producers: 0, out: String::new() };
        (0..=most).for_each(|n| stage.run(&format!("0 {n:0bytes$} begins")));
        assert_eq!(stage.coordinator.durable().len(), most);
        assert!(stage.out.ends_with("POLICY_VIOLATION (44)\n"));
        (0..10).for_each(|_| stage.run("604800001 all sweeps"));
        stage.run("604800002 next begins");
        assert_eq!(stage.coordinator.durable().keys().collect::<Vec<_>>(), ["next"]);
    }
}
