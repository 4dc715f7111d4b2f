//! A transactional writer whose requests arrive late or twice, and which continues after it has timed out or
//! was replaced.
//!
//! A network very rarely delays a request past the end of its transaction. This writer does so on purpose, as
//! far as the protocol guarantees to tolerate it: version 1 cannot distinguish a late request from one of the
//! next transaction (KAFKA-17754).

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_client::{
    ClientError, ErrorCode,
    consumer::{Consumer, ConsumerConfig, Position},
};
use ottla_core::{env::Env, record::marker::Marker, types::Mono};

use super::{
    TOPICS, Transactions, begin,
    check::Written,
    client, create_topics, trace_end,
    wire::{Identity, Record, TIMEOUT, Version, Wire},
};
use crate::workloads::target::{PARTITIONS, Target};

/// The unusual part of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Variation {
    /// A `read_committed` consumer tries to read the open transaction.
    IsRead,
    /// The producer pauses until its transaction has timed out, and then continues.
    Oversleeps,
    /// Another producer takes over the id and begins a transaction, while the first one continues.
    IsReplaced,
    /// Another producer takes the id after the transaction; the first one aborts, which would give it a new epoch.
    AbortsReplaced,
    /// A record arrives after the abort.
    LateRecord,
    /// The response to `EndTxn` is lost, and the request is sent again.
    EndsTwice,
    /// A duplicate of `EndTxn` arrives during the next transaction.
    LateEnd,
    /// A duplicate of a marker arrives during the next transaction.
    LateMarker,
}

/// The frequent variations. `Oversleeps` is rare, because a timeout blocks all readers for seconds.
const VARIATIONS: [Variation; 7] = [
    Variation::AbortsReplaced,
    Variation::IsRead,
    Variation::IsReplaced,
    Variation::LateRecord,
    Variation::EndsTwice,
    Variation::LateEnd,
    Variation::LateMarker,
];

/// A request that arrives during the next transaction.
enum Late {
    End {
        producer: Identity,
        commits: bool,
    },
    Marker {
        producer: Identity,
        partition: i32,
        marker: Marker,
    },
    /// A record and the commit of a producer that was replaced, with the number of its transaction.
    Replaced {
        record: Record,
        number: usize,
    },
}

impl Late {
    fn words(&self) -> &'static str {
        match self {
            Late::End { .. } => "the EndTxn of an earlier transaction came while it was open",
            Late::Marker { .. } => "the marker of an earlier transaction came while it was open",
            Late::Replaced { .. } => "requests of a replaced producer came while it was open",
        }
    }
}

struct Zombie<E: Env> {
    wire: Wire<E>,
    transactions: Transactions,
    /// The next sequence number in each partition.
    sequences: [i32; PARTITIONS as usize],
    late: Option<Late>,
    remembers_producers: bool,
    id_expiry: Duration,
    /// The writer also bumps its epoch with `InitProducerId`, and tries that again after it was replaced.
    renews: bool,
}

/// Writes one transaction after another until `stop` is set.
pub(crate) async fn write<E: Env>(
    env: E,
    to: Target,
    at: usize,
    renews: bool,
    transactions: Transactions,
    stop: Arc<AtomicBool>,
) {
    let client = client(&env, &to);
    create_topics(&client, &to).await;
    let version =
        if env.random_u64().is_multiple_of(2) && !to.has_late_markers { Version::One } else { Version::Two };
    let wire = Wire::new(client, &format!("z{at}"), version);
    let mut zombie = Zombie {
        wire,
        transactions,
        sequences: Default::default(),
        late: None,
        remembers_producers: to.remembers_producers,
        id_expiry: to.transactional_id_expiry,
        renews,
    };
    let mut known = None;
    while !stop.load(Ordering::Relaxed) {
        let next = match known {
            Some(producer) => zombie.write_one(producer).await.ok().flatten(),
            None => zombie.wire.init().await.ok(),
        };
        if next != known {
            zombie.sequences = Default::default();
        }
        // In version 1 only a new epoch keeps an unanswered request out of the next transaction.
        known = next.filter(|_| version == Version::Two || !zombie.wire.has_unanswered);
        // Some transactions begin while the markers of the previous one are still in flight.
        if known.is_none() || zombie.random_below(3) != 0 {
            env.sleep(Duration::from_millis(zombie.random_below(800))).await;
        }
    }
}

impl<E: Env> Zombie<E> {
    /// Writes a transaction. Returns the producer of the next one; `None` if that needs a new epoch.
    async fn write_one(&mut self, producer: Identity) -> Result<Option<Identity>, ClientError> {
        let variation = match self.random_below(32) as usize {
            0 => Variation::Oversleeps,
            drawn => VARIATIONS[drawn % VARIATIONS.len()],
        };
        let number = begin(&self.transactions);
        self.wire.client.env().trace(format_args!("transaction {number}: {variation:?}, {producer:?}"));
        self.note(number, |written| written.is_committed = Some(false));
        self.remark(format_args!("begins {}", self.name(number)));
        let first = self.record(producer, number);
        let offset = self.send(&first).await?;
        self.deliver_late(number).await;
        let second = self.record(producer, number);

        match variation {
            Variation::IsRead => self.read(&first, offset, number).await?,
            Variation::Oversleeps => {
                self.wire.client.env().sleep(2 * TIMEOUT).await;
                self.disturb(number, "its producer went on after the time-out");
            }
            Variation::IsReplaced => {
                self.late = Some(Late::Replaced { record: second, number });
                return Ok(None);
            }
            Variation::LateRecord => return self.abort_before(&second, number).await.map(|()| None),
            Variation::AbortsReplaced | Variation::EndsTwice | Variation::LateEnd | Variation::LateMarker => {
            }
        }
        self.send(&second).await?;
        let commits = self.random_below(3) != 0;
        let coordinator_epoch =
            if variation == Variation::LateMarker { self.wire.coordinator_epoch().await? } else { 0 };
        let mut next = self.end(producer, commits, number).await?;
        let marker = |coordinator_epoch| Late::Marker {
            producer: next,
            partition: first.partition,
            marker: Marker { is_committed: commits, coordinator_epoch },
        };
        match (variation, self.wire.version) {
            (Variation::AbortsReplaced, _) => {
                let mut replaced = vec![next];
                if self.renews && self.random_below(4) != 0 {
                    replaced.push(self.wire.renew(next).await?);
                }
                let replaced_at = self.wire.client.env().now();
                next = self.wire.init().await?;
                for &old in &replaced {
                    if self.wire.end(old, false).await.is_ok() {
                        self.note_zombie(number, format!("an abort after {}", second.value));
                    } else if self.renews
                        && let Ok(renewed) = self.wire.renew(old).await
                    {
                        // Once the transactional id has expired, anybody may register it, and gets another producer id.
                        let has_expired = self.may_have_expired(replaced_at)
                            && renewed.id != next.id
                            && replaced.iter().all(|earlier| earlier.id != renewed.id);
                        // An outdated coordinator may repeat its earlier response, whose epoch is fenced too.
                        if !has_expired && !replaced.contains(&renewed) {
                            self.note_zombie(number, format!("an InitProducerId after {}", second.value));
                        }
                    }
                }
            }
            (Variation::EndsTwice, _) => {
                self.disturb(number, "its EndTxn was sent twice");
                next = self.end(producer, commits, number).await?;
            }
            (Variation::LateEnd, Version::Two) => self.late = Some(Late::End { producer, commits }),
            (Variation::LateMarker, Version::Two) => self.late = Some(marker(coordinator_epoch)),
            // Version 1 fences only the markers of an earlier coordinator, and only until the producer's state expires.
            (Variation::LateMarker, Version::One) if 0 < coordinator_epoch && self.remembers_producers => {
                self.late = Some(marker(coordinator_epoch - 1))
            }
            _ => {}
        }
        Ok(Some(next))
    }

    /// Whether the transactional id may have expired since an InitProducerId that was sent at `used_at`.
    fn may_have_expired(&self, used_at: Mono) -> bool {
        /// The most by which the correct clocks of two brokers differ.
        const SKEW_MAX: Duration = Duration::from_secs(2);
        // The producer reaches another coordinator only after a request has failed.
        let skew = if self.wire.has_unanswered { SKEW_MAX } else { Duration::ZERO };
        self.wire.client.env().now().since(used_at) + skew >= self.id_expiry
    }

    /// Makes the next record of a transaction.
    fn record(&mut self, producer: Identity, number: usize) -> Record {
        let partition = self.random_below(PARTITIONS as u64) as i32;
        let sequence = self.sequences[partition as usize];
        self.sequences[partition as usize] += 1;
        let value = self.note(number, |written| {
            let value = format!("{}-{}", self.name(number), written.records.len());
            written.records.push((partition, value.clone()));
            value
        });
        Record { producer, partition, sequence, value }
    }

    async fn send(&mut self, record: &Record) -> Result<i64, ClientError> {
        self.wire.add(record).await?;
        self.wire.produce(record).await
    }

    /// Ends a transaction, and records what the response says about its outcome.
    async fn end(
        &mut self,
        producer: Identity,
        commits: bool,
        number: usize,
    ) -> Result<Identity, ClientError> {
        self.note(number, |written| written.is_committed = (!commits).then_some(false));
        let ended = self.wire.end(producer, commits).await;
        trace_end(self.wire.client.env(), &self.name(number), commits, &ended);
        match ended {
            Ok(_) => self.note(number, |written| written.is_committed = Some(commits)),
            Err(ClientError::Broker(ErrorCode::InvalidTxnState, _)) => {
                self.note(number, |written| written.is_committed = Some(false));
            }
            Err(_) => {}
        }
        ended
    }

    /// Aborts a transaction, and then sends its record, which may arrive before or after the marker.
    async fn abort_before(&mut self, record: &Record, number: usize) -> Result<(), ClientError> {
        self.wire.add(record).await?;
        self.end(record.producer, false, number).await?;
        self.wire.client.env().sleep(Duration::from_millis(self.random_below(30))).await;
        self.wire.produce(record).await?;
        self.disturb(number, "one more record was accepted after the abort");
        Ok(())
    }

    /// Sends the delayed request of an earlier transaction. The final check shows whether it has harmed the
    /// open one.
    async fn deliver_late(&mut self, open: usize) {
        if let Some(late) = &self.late {
            self.disturb(open, late.words());
        }
        match self.late.take() {
            Some(Late::End { producer, commits }) => drop(self.wire.end(producer, commits).await),
            Some(Late::Marker { producer, partition, marker }) => {
                drop(self.wire.mark(producer, partition, marker).await)
            }
            Some(Late::Replaced { record, number }) => {
                self.disturb(number, "its producer went on after it was replaced");
                if self.send(&record).await.is_ok() {
                    self.note_zombie(number, record.value);
                } else if self.wire.end(record.producer, true).await.is_ok() {
                    self.note_zombie(number, format!("the commit of {}", record.value));
                }
            }
            None => {}
        }
    }

    /// Tries to read a record of the open transaction with `read_committed`, and records it if that succeeds.
    async fn read(&self, record: &Record, offset: i64, number: usize) -> Result<(), ClientError> {
        let config = ConsumerConfig { max_wait: Duration::from_millis(20), ..ConsumerConfig::default() };
        let mut consumer = Consumer::new(self.wire.client.clone(), config);
        consumer.set_patience(Duration::ZERO);
        consumer.assign(TOPICS[0], record.partition, Position::Offset(offset)).await?;
        if consumer.poll().await?.iter().any(|read| read.offset == offset) {
            self.remark(format_args!("reads {} as committed", record.value));
            self.note(number, |written| written.read_early = Some(record.value.clone()));
        }
        Ok(())
    }

    fn name(&self, number: usize) -> String {
        format!("{}-{number:05}", self.wire.id)
    }

    fn remark(&self, what: std::fmt::Arguments<'_>) {
        self.wire.client.env().remark(format_args!("transaction: {what}"));
    }

    /// Notes an unusual step of a transaction, as it happens.
    fn disturb(&self, number: usize, how: &'static str) {
        self.remark(format_args!("disturbs {}: {how}", self.name(number)));
        self.note(number, |written| written.steps.push(how));
    }

    fn note_zombie(&self, number: usize, request: String) {
        self.remark(format_args!("has succeeded with {request} as the replaced producer"));
        self.note(number, |written| written.zombie = Some(request));
    }

    fn note<T>(&self, number: usize, change: impl FnOnce(&mut Written) -> T) -> T {
        change(&mut self.transactions.lock()[number])
    }

    fn random_below(&self, below: u64) -> u64 {
        self.wire.client.env().random_u64() % below
    }
}
