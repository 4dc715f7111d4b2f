//! A history in memory. It accepts only lines that fit those before them, so that a damaged history gets no verdict.

use std::{cmp::Ordering, collections::BTreeMap};

use indexmap::{IndexMap, IndexSet};
use ottla_chaos_check::history::Outcome;

use crate::event::{Event, Line, LineNumber};

/// The first millisecond of the year 10000, which RFC 3339 cannot express.
const TIME_MAX_MS: u64 = 253_402_300_800_000;

/// The name of a client, group or topic, or the text of an error: an index into [`History::names`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name(u32);

/// A record's value: an index into [`History::values`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Value(u32);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TopicPartition {
    pub(crate) topic: Name,
    pub(crate) partition: i32,
}

/// Where and when something was written to the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Moment {
    pub(crate) line: LineNumber,
    pub(crate) time: u64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    pub(crate) at: Moment,
    pub(crate) client: Name,
    pub(crate) operation: Operation,
    pub(crate) response: Option<(Moment, Status)>,
}

/// A transaction is an index into [`History::transactions`].
#[derive(Clone, Copy, Debug)]
pub(crate) enum Operation {
    Send {
        to: TopicPartition,
        transaction: Option<u32>,
    },
    EndTransaction {
        transaction: u32,
        commits: bool,
    },
    /// `assignment` is the number of `assign` lines of its client before it.
    CommitOffset {
        group: Name,
        of: TopicPartition,
        offset: i64,
        assignment: u32,
    },
    FetchOffset {
        group: Name,
        of: TopicPartition,
    },
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Status {
    /// With the offset of a sent record, or the fetched offset; -1 for none.
    Ok(i64),
    /// The request had no effect. It may have an error message.
    Failed(Option<Name>),
    Unknown(Option<Name>),
}

impl Request {
    /// The response and its offset, if the request has succeeded.
    pub(crate) fn success(&self) -> Option<(Moment, i64)> {
        match self.response? {
            (at, Status::Ok(offset)) => Some((at, offset)),
            (_, Status::Failed(_) | Status::Unknown(_)) => None,
        }
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.response, Some((_, Status::Failed(_))))
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Producer {
    pub(crate) is_idempotent: bool,
    pub(crate) acks: Option<i16>,
}

#[derive(Clone, Debug)]
pub(crate) struct Transaction {
    client: Name,
    /// The first request to commit it.
    pub(crate) commit_requested: Option<Moment>,
    /// The response that has confirmed its commit.
    pub(crate) committed: Option<Moment>,
    /// The first request to abort it.
    pub(crate) abort_requested: Option<Moment>,
    /// The number of requests to commit it that have not certainly failed.
    possible_commits: u32,
}

impl Transaction {
    /// Whether it cannot have been committed.
    pub(crate) fn is_aborted(&self) -> bool {
        self.possible_commits == 0
    }
}

/// A record that a consumer has received.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Read {
    pub(crate) at: Moment,
    pub(crate) client: Name,
    pub(crate) group: Option<Name>,
    /// The number of `assign` lines of its client before it.
    pub(crate) assignment: u32,
    pub(crate) offset: i64,
    pub(crate) value: Value,
}

/// How far a partition was read back.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Scan {
    #[default]
    Unfinished,
    Failed(Name),
    /// From the log start offset to the end.
    Complete {
        start: i64,
        line: LineNumber,
    },
}

#[derive(Debug, Default)]
pub(crate) struct Partition {
    /// The values that were sent to it, in their order.
    pub(crate) sent: Vec<Value>,
    pub(crate) reads: Vec<Read>,
    /// The records that were read back, in the order of their offsets.
    pub(crate) stored: Vec<(i64, Value)>,
    /// The line of each record of `stored`.
    pub(crate) stored_lines: Vec<LineNumber>,
    pub(crate) scan: Scan,
}

impl Partition {
    fn is_being_scanned(&self) -> bool {
        !self.stored.is_empty() || !matches!(self.scan, Scan::Unfinished)
    }
}

/// What is known of a value.
#[derive(Clone, Copy, Debug, Default)]
struct Uses {
    /// The index of its request.
    request: Option<u32>,
    /// The index of its first copy among the stored records of the partition that it was sent to.
    stored: Option<u32>,
}

/// A sent record.
#[derive(Clone, Copy)]
pub(crate) struct Sent<'a> {
    pub(crate) request: &'a Request,
    pub(crate) to: TopicPartition,
    pub(crate) value: Value,
    /// Its transaction's index, name and state.
    pub(crate) transaction: Option<(u32, &'a str, &'a Transaction)>,
    /// The index of its first copy among the partition's stored records.
    pub(crate) stored: Option<usize>,
}

impl Sent<'_> {
    /// Whether the record must be stored, may be, or must not be.
    pub(crate) fn outcome(&self) -> Outcome {
        let is_aborted = self.transaction.is_some_and(|(.., transaction)| transaction.is_aborted());
        match self.request.success() {
            _ if is_aborted || self.request.has_failed() => Outcome::Refused,
            Some((_, offset)) if self.confirmed().is_some() => Outcome::Acknowledged(offset),
            _ => Outcome::Unknown,
        }
    }

    /// The response from which on consumers must be able to read the record.
    pub(crate) fn confirmed(&self) -> Option<Moment> {
        let (acknowledged, _) = self.request.success()?;
        self.transaction.map_or(Some(acknowledged), |(.., transaction)| transaction.committed)
    }
}

#[derive(Debug, Default)]
pub(crate) struct History {
    names: IndexSet<Box<str>>,
    values: IndexMap<Box<str>, Uses>,
    /// The number of `assign` lines of each client.
    assignments: BTreeMap<Name, u32>,
    has_scans: bool,
    pub(crate) lines: LineNumber,
    pub(crate) producers: BTreeMap<Name, Producer>,
    /// In the order of their lines.
    pub(crate) requests: Vec<Request>,
    pub(crate) transactions: IndexMap<Box<str>, Transaction>,
    pub(crate) partitions: BTreeMap<TopicPartition, Partition>,
    pub(crate) has_ended: bool,
    /// Why the writer could not finish its work.
    pub(crate) error: Option<Name>,
    /// What the check has not covered, although its verdict holds.
    pub(crate) note: Option<String>,
}

impl History {
    pub(crate) fn name(&self, name: Name) -> &str {
        &self.names[name.0 as usize]
    }

    pub(crate) fn partition_name(&self, of: TopicPartition) -> String {
        format!("{}-{}", self.name(of.topic), of.partition)
    }

    pub(crate) fn value(&self, value: Value) -> &str {
        self.values.get_index(value.0 as usize).expect("values are never removed").0
    }

    /// The record with this value, if it was sent to this partition.
    pub(crate) fn sent(&self, value: Value, partition: TopicPartition) -> Option<Sent<'_>> {
        let uses = self.values[value.0 as usize];
        let request = &self.requests[uses.request? as usize];
        let Operation::Send { to, transaction } = request.operation else { return None };
        let transaction = transaction.and_then(|index| {
            let (name, state) = self.transactions.get_index(index as usize)?;
            Some((index, &**name, state))
        });
        let stored = uses.stored.map(|index| index as usize);
        (to == partition).then_some(Sent { request, to, value, transaction, stored })
    }

    /// The records that were sent to a partition, in their order.
    pub(crate) fn sent_to(&self, partition: TopicPartition) -> impl Iterator<Item = Sent<'_>> {
        let values = self.partitions[&partition].sent.iter();
        values.map(move |value| self.sent(*value, partition).expect("the value was sent to this partition"))
    }

    /// Adds the next line.
    ///
    /// # Errors
    /// The line does not fit those before it.
    pub(crate) fn add(&mut self, Line { line, time, event }: Line<'_>) -> Result<(), String> {
        self.check_sequence(line, matches!(event, Event::Start { .. }))?;
        if TIME_MAX_MS <= time {
            return Err(format!("the time {time} is after the year 9999: use milliseconds since 1970"));
        }
        self.lines = line;
        let at = Moment { line, time };
        match event {
            Event::Start { version: _ } => {}
            Event::Producer { client, idempotent, acks } => {
                if acks.is_some_and(|acks| !(-1..=1).contains(&acks)) {
                    return Err("`acks` must be 0, 1, or -1 for all".into());
                }
                let name = self.intern(client);
                if self.producers.insert(name, Producer { is_idempotent: idempotent, acks }).is_some() {
                    return Err(format!(
                        "the producer {client:?} is declared twice: give each instance its own name"
                    ));
                }
            }
            Event::Send { client, topic, partition, value, transaction } => {
                let to = self.topic_partition(topic, partition)?;
                self.add_send(at, client, to, value, transaction)?;
            }
            Event::CommitTransaction { transaction } => self.end_transaction(at, transaction, true)?,
            Event::AbortTransaction { transaction } => self.end_transaction(at, transaction, false)?,
            Event::CommitOffset { client, group, topic, partition, offset } => {
                let (group, of) = (self.intern(group), self.topic_partition(topic, partition)?);
                let client = self.intern(client);
                let (offset, assignment) = (not_negative(offset)?, self.assignment(client));
                self.add_request(at, client, Operation::CommitOffset { group, of, offset, assignment });
            }
            Event::FetchOffset { client, group, topic, partition } => {
                let (group, of) = (self.intern(group), self.topic_partition(topic, partition)?);
                let client = self.intern(client);
                self.add_request(at, client, Operation::FetchOffset { group, of });
            }
            Event::Ok { request, offset } => self.add_success(at, request, offset)?,
            Event::Failed { request, error } => {
                let error = error.map(|error| self.intern(error));
                let operation = self.add_response(at, request, Status::Failed(error))?;
                if let Operation::EndTransaction { transaction, commits: true } = operation {
                    self.transactions[transaction as usize].possible_commits -= 1;
                }
            }
            Event::Unknown { request, error } => {
                let error = error.map(|error| self.intern(error));
                self.add_response(at, request, Status::Unknown(error))?;
            }
            Event::Assign { client } => {
                let client = self.intern(client);
                *self.assignments.entry(client).or_default() += 1;
            }
            Event::Read { client, group, topic, partition, offset, value } => {
                let of = self.topic_partition(topic, partition)?;
                let (client, group) = (self.intern(client), group.map(|group| self.intern(group)));
                let assignment = self.assignment(client);
                let (offset, value) = (not_negative(offset)?, self.intern_value(value));
                self.before_scan(of)?.reads.push(Read { at, client, group, assignment, offset, value });
            }
            Event::Stored { topic, partition, offset, value } => {
                let of = self.topic_partition(topic, partition)?;
                self.add_stored(line, of, not_negative(offset)?, value)?;
            }
            Event::Scanned { topic, partition, start, error } => {
                let (of, start) =
                    (self.topic_partition(topic, partition)?, not_negative(start.unwrap_or(0))?);
                let scan =
                    error.map_or(Scan::Complete { start, line }, |error| Scan::Failed(self.intern(error)));
                self.during_scan(of)?.scan = scan;
            }
            Event::End { error, note } => {
                self.note = note.map(str::to_owned);
                self.error = error.map(|error| self.intern(error));
                self.has_ended = true;
            }
        }
        Ok(())
    }

    /// Makes the history incomplete for a reason that its lines cannot hold.
    pub(crate) fn set_error(&mut self, error: &str) {
        self.error = Some(self.intern(error));
    }

    fn check_sequence(&self, line: LineNumber, is_start: bool) -> Result<(), String> {
        if self.has_ended {
            return Err("there is more after the `end` line: a file holds one history".into());
        }
        let expected = self.lines.checked_add(1).ok_or("the history has too many lines")?;
        match line.cmp(&expected) {
            Ordering::Greater if line - 1 == expected => {
                Err(format!("a line is missing: this one has the number {line}"))
            }
            Ordering::Greater => {
                Err(format!("{} lines are missing: this one has the number {line}", line - expected))
            }
            Ordering::Less => {
                Err(format!("this line has the number {line}: lines are repeated or out of order"))
            }
            Ordering::Equal if is_start != (line == 1) => {
                Err("the first line, and no other, must have the type `start`".into())
            }
            Ordering::Equal => Ok(()),
        }
    }

    fn assignment(&self, client: Name) -> u32 {
        self.assignments.get(&client).copied().unwrap_or(0)
    }

    fn intern(&mut self, name: &str) -> Name {
        let known = self.names.get_index_of(name);
        Name(known.unwrap_or_else(|| self.names.insert_full(name.into()).0) as u32)
    }

    fn intern_value(&mut self, value: &str) -> Value {
        let known = self.values.get_index_of(value);
        Value(known.unwrap_or_else(|| self.values.insert_full(value.into(), Uses::default()).0) as u32)
    }

    fn topic_partition(&mut self, topic: &str, partition: i32) -> Result<TopicPartition, String> {
        if partition < 0 {
            return Err(format!("the partition {partition} is negative"));
        }
        Ok(TopicPartition { topic: self.intern(topic), partition })
    }

    /// A partition that clients may still use. What they do after its scan could not be compared with it.
    fn before_scan(&mut self, of: TopicPartition) -> Result<&mut Partition, String> {
        let partition = self.partitions.entry(of).or_default();
        if partition.is_being_scanned() {
            return Err("the partition has been read back already: stop all clients before that".into());
        }
        Ok(partition)
    }

    fn during_scan(&mut self, of: TopicPartition) -> Result<&mut Partition, String> {
        self.has_scans = true;
        let partition = self.partitions.entry(of).or_default();
        match partition.scan {
            Scan::Unfinished => Ok(partition),
            Scan::Failed(_) | Scan::Complete { .. } => {
                Err("the partition has a `scanned` line already".into())
            }
        }
    }

    fn check_no_scans(&self) -> Result<(), String> {
        match self.has_scans {
            true => {
                Err("a transaction commits after a partition was read back: stop all clients before that"
                    .into())
            }
            false => Ok(()),
        }
    }

    fn add_request(&mut self, at: Moment, client: Name, operation: Operation) {
        self.requests.push(Request { at, client, operation, response: None });
    }

    fn add_send(
        &mut self,
        at: Moment,
        producer: &str,
        to: TopicPartition,
        text: &str,
        transaction: Option<&str>,
    ) -> Result<(), String> {
        let (client, value) = (self.intern(producer), self.intern_value(text));
        if !self.producers.contains_key(&client) {
            return Err(format!("no `producer` line has declared {producer:?}"));
        }
        if let Some(earlier) = self.values[value.0 as usize].request.replace(self.requests.len() as u32) {
            let line = self.requests[earlier as usize].at.line;
            return Err(format!("line {line} has sent the same value: each record needs a value of its own"));
        }
        let transaction = transaction.map(|name| self.open_transaction(name, client)).transpose()?;
        self.before_scan(to)?.sent.push(value);
        self.add_request(at, client, Operation::Send { to, transaction });
        Ok(())
    }

    fn open_transaction(&mut self, name: &str, client: Name) -> Result<u32, String> {
        let entry = self.transactions.entry(name.into());
        let index = entry.index() as u32;
        let state = entry.or_insert(Transaction {
            client,
            commit_requested: None,
            committed: None,
            abort_requested: None,
            possible_commits: 0,
        });
        if state.client != client || state.commit_requested.or(state.abort_requested).is_some() {
            return Err(format!(
                "the transaction {name:?} has ended or belongs to another producer: each transaction needs a name of its own"
            ));
        }
        Ok(index)
    }

    fn end_transaction(&mut self, at: Moment, name: &str, commits: bool) -> Result<(), String> {
        if commits {
            self.check_no_scans()?;
        }
        let Some((index, _, state)) = self.transactions.get_full_mut(name) else {
            return Err(format!("no `send` line has the transaction {name:?}"));
        };
        let first = if commits { &mut state.commit_requested } else { &mut state.abort_requested };
        first.get_or_insert(at);
        state.possible_commits += u32::from(commits);
        let client = state.client;
        self.add_request(at, client, Operation::EndTransaction { transaction: index as u32, commits });
        Ok(())
    }

    fn add_response(&mut self, at: Moment, request: LineNumber, status: Status) -> Result<Operation, String> {
        let Ok(index) = self.requests.binary_search_by_key(&request, |request| request.at.line) else {
            return Err(format!("this is a response to line {request}, which is not an earlier request"));
        };
        match self.requests[index].response.replace((at, status)) {
            Some((earlier, _)) => {
                Err(format!("the request of line {request} has a response in line {} already", earlier.line))
            }
            None => Ok(self.requests[index].operation),
        }
    }

    fn add_success(&mut self, at: Moment, request: LineNumber, offset: Option<i64>) -> Result<(), String> {
        if offset.is_some_and(|offset| offset < -1) {
            return Err("the offset is below -1, which stands for none".into());
        }
        match self.add_response(at, request, Status::Ok(offset.unwrap_or(-1)))? {
            Operation::Send { to, .. } => self.before_scan(to).map(drop),
            Operation::FetchOffset { .. } if offset.is_none() => {
                Err("the response to `fetch_offset` needs the field `offset`, which is -1 if there is none"
                    .into())
            }
            Operation::EndTransaction { transaction, commits: true } => {
                self.transactions[transaction as usize].committed.get_or_insert(at);
                self.check_no_scans()
            }
            Operation::EndTransaction { .. }
            | Operation::CommitOffset { .. }
            | Operation::FetchOffset { .. } => Ok(()),
        }
    }

    fn add_stored(
        &mut self,
        line: LineNumber,
        of: TopicPartition,
        offset: i64,
        text: &str,
    ) -> Result<(), String> {
        let value = self.intern_value(text);
        let partition = self.during_scan(of)?;
        if let Some((last, _)) = partition.stored.last().filter(|(last, _)| offset <= *last) {
            return Err(format!(
                "the offset {offset} follows {last}: a partition is read back once, in order"
            ));
        }
        let index = partition.stored.len() as u32;
        partition.stored.push((offset, value));
        partition.stored_lines.push(line);
        if self.sent(value, of).is_some() {
            self.values[value.0 as usize].stored.get_or_insert(index);
        }
        Ok(())
    }
}

fn not_negative(offset: i64) -> Result<i64, String> {
    if offset < 0 { Err(format!("the offset {offset} is negative")) } else { Ok(offset) }
}
