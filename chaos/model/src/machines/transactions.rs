//! The transaction models: successive producers of one transactional id, with timeouts, reloads and lost or late requests.
//!
//! The partitions are not modelled. The properties concern what the coordinator accepts, decides and reports.

use std::collections::BTreeMap;

use ottla_core::{
    collect::CollectTree,
    errors::ErrorCode,
    shard::{Decision, Now, Shard, Ticket},
    transaction::{
        Answer, NO_PRODUCER, Partitions, Prepared, Record, Request, Speaker, Status, Transaction,
        TransactionConfig, TransactionCoordinator,
    },
    types::{PartitionIndex, ProducerId, Timestamp},
};

use super::{
    metadata::TOPIC,
    shards::{TICK_MS, read_back, time},
};
use crate::{
    bounds::{Bound, Bounds},
    fingerprint::Shared,
    machine::{Checked, Halt, Machine, Notes, check, probes},
    model::Model,
};

const fn bounds(delays: Bound) -> [Bound; 8] {
    [
        Bound::new("producers", 2, (1, 4), "producers with the same transactional id").within(1, 8),
        Bound::new("partitions", 1, (1, 3), "partitions").within(1, 8),
        Bound::new("transactions", 2, (5, 30), "transactions that the producers begin"),
        Bound::new("recoveries", 1, (0, 5), "times that a producer asks for a new epoch (KIP-360)"),
        Bound::new("losses", 1, (0, 8), "lost responses"),
        delays,
        Bound::new("reloads", 1, (0, 5), "changes of the coordinator"),
        Bound::new("last_epochs", 0, (0, 1), "1 starts shortly before the producer epochs are used up")
            .within(0, 1),
    ]
}

pub(super) const VERSION_2: Model = Model::of::<Transactions<2>>(
    "transactions",
    "fencing and atomicity with transaction.version=2",
    &bounds(Bound::new("delays", 1, (0, 5), "requests that arrive at any later time")),
    PROBES,
)
.with_passes(&["last_epochs=1 recoveries=0 reloads=0"]);

pub(super) const VERSION_1: Model = Model::of::<Transactions<1>>(
    "transactions-v1",
    "the same with the protocol before KIP-890",
    &bounds(Bound::new(
        "delays",
        0,
        (0, 0),
        "requests that arrive at any later time; this protocol is unsafe with them",
    )),
    PROBES,
)
.with_passes(&["last_epochs=1 recoveries=0 reloads=0"]);

probes! {
    COMMITTED = "a producer learns that its transaction has committed",
    TIMED_OUT = "a transaction times out",
    FENCED = "a replaced producer is refused",
    END_REPEATED = "a repeated EndTxn succeeds",
    RELOADED_PREPARED = "the coordinator changes while markers are due",
    ROTATED = "a producer id is replaced because its epochs are used up",
}

const ID: &str = "payments";
const CONFIG: TransactionConfig =
    TransactionConfig { timeout_max_ms: TICK_MS, expiration_ms: 86_400_000, ids_max: 1 };

type Identity = (ProducerId, i16);
/// A transaction as its producer sees it: the producer, and how many transactions it has finished or given up before.
type Name = (usize, u8);

#[derive(Clone, Copy, PartialEq, Hash)]
enum Call {
    /// InitProducerId, which names the producer's identity if it has one.
    Init,
    Add(u8),
    End {
        commits: bool,
    },
}

/// A request as it was sent.
#[derive(Clone, Copy, Hash)]
struct Sent {
    transaction: Name,
    identity: Option<Identity>,
    call: Call,
}

#[derive(Clone, Copy, PartialEq)]
enum Delivery {
    Prompt,
    LostResponse,
    /// The producer gives up waiting, so the response is dropped.
    LateRequest,
}

#[derive(Clone, Copy, PartialEq)]
enum Step {
    Send(usize, Call, Delivery),
    /// The late request at this position arrives.
    Deliver(usize),
    /// Tests which partitions the coordinator confirms for a write of this producer.
    Verify(usize),
    Timeout,
    WriteMarkers,
    Reload,
}

#[derive(Clone, Copy, Default, Hash)]
struct Producer {
    identity: Option<Identity>,
    number: u8,
    has_begun: bool,
    /// The partitions that it knows to be in its transaction, with one bit for each.
    added: u8,
    /// The request that it must repeat.
    pending: Option<Call>,
    /// An error has ended its transaction, so it can only ask for a new epoch.
    has_failed: bool,
}

/// What may still happen.
#[derive(Clone, Hash)]
struct Budget {
    transactions: u8,
    recoveries: u8,
    losses: u8,
    delays: u8,
    reloads: u8,
}

#[derive(Clone, Hash)]
struct Transactions<const VERSION: i16> {
    coordinator: Shared<TransactionCoordinator>,
    producers: Vec<Producer>,
    late: Vec<Sent>,
    /// The producer whose first InitProducerId has succeeded last. All others are fenced.
    holder: Option<usize>,
    /// The open transaction, and its partitions.
    open: Option<(Name, u8)>,
    /// Whether the transaction whose markers are due commits, and its partitions.
    decided: Option<(bool, u8)>,
    /// Whether each transaction that has ended is committed.
    outcomes: BTreeMap<Name, bool>,
    next_id: i64,
    partitions: u8,
    left: Budget,
}

fn partitions(bits: u8) -> Partitions {
    let indexes = (0..8).filter(|index| bits & (1_u8 << *index) != 0).map(PartitionIndex);
    (bits != 0).then(|| (TOPIC.to_owned(), indexes.collect_tree())).into_iter().collect_tree()
}

fn sender(identity: Option<Identity>) -> Speaker {
    let (producer, epoch) = identity.expect("the producer is initialized");
    Speaker { id: ID.into(), producer, epoch }
}

impl<const VERSION: i16> Transactions<VERSION> {
    /// Sends a request, with a new producer id if the coordinator asks for one.
    fn handle(
        &mut self,
        now: Now,
        request: impl Fn(Option<ProducerId>) -> Request,
        notes: &mut Notes,
    ) -> Answer {
        let mut decision = Decision::default();
        self.coordinator.handle(now, Ticket(0), request(None), &mut decision);
        if matches!(decision.replies[..], [(_, Answer::NeedsProducer)]) {
            notes.reach_if(!self.coordinator.durable().is_empty(), ROTATED);
            self.next_id += 1;
            self.coordinator.handle(now, Ticket(0), request(Some(ProducerId(self.next_id))), &mut decision);
        }
        for record in &decision.records {
            self.coordinator.replay(record);
            if let Some(Transaction { status, producer, epoch, .. }) = &record.value {
                notes.log_effect(format_args!(
                    "the state is {} for producer id {} in epoch {epoch}",
                    status.name(),
                    producer.0
                ));
            }
        }
        decision.replies.pop().expect("the response is immediate").1
    }

    /// Checks a decision of the coordinator. `requested` is the transaction that an EndTxn request has ended, and how.
    fn prepared(&mut self, prepared: &Prepared, requested: Option<(Name, bool)>) -> Checked {
        let Some((name, bits)) = self.open.take() else {
            return Err(Halt::Violation("TORN: the coordinator ends a transaction that is not open".into()));
        };
        let is_as_requested = requested.unwrap_or((name, false)) == (name, prepared.is_committed);
        check!(
            is_as_requested,
            "TORN",
            "the open transaction of producer {} ends in a way that it has not asked for",
            name.0 + 1
        );
        check!(
            prepared.partitions == partitions(bits),
            "TORN",
            "the markers go to {:?}",
            prepared.partitions
        );
        self.outcomes.insert(name, prepared.is_committed);
        self.decided = Some((prepared.is_committed, bits));
        Ok(())
    }

    fn added(&mut self, name: Name, partition: u8) -> Checked {
        let who = name.0 + 1;
        check!(
            self.decided.is_none(),
            "TORN",
            "a transaction begins while the markers of the last one are due"
        );
        check!(
            !self.outcomes.contains_key(&name),
            "TORN",
            "producer {who} adds a partition to a transaction that has ended"
        );
        let (open, bits) = self.open.get_or_insert((name, 0));
        check!(*open == name, "TORN", "a partition of producer {who} joins another transaction");
        *bits |= 1 << partition;
        Ok(())
    }

    /// Lets the coordinator handle a request, and checks its response.
    fn deliver(
        &mut self,
        sent: Sent,
        notes: &mut Notes,
    ) -> Result<Result<Option<Identity>, ErrorCode>, Halt> {
        let Sent { transaction: name, identity, call } = sent;
        let request = |fresh| match call {
            Call::Init => Request::Begin { id: ID.into(), timeout_ms: TICK_MS, known: identity, fresh },
            Call::Add(partition) => Request::Add(sender(identity), partitions(1 << partition), VERSION),
            Call::End { commits } => Request::End(sender(identity), commits, VERSION, fresh),
        };
        let (result, prepared) = match self.handle(time(0), request, notes) {
            Answer::Identity(result, prepared) => (result.map(Some), prepared),
            Answer::Added(result) => (result.map(|()| None), None),
            other => panic!("{other:?} is no response to a producer"),
        };
        let (who, earlier) = (name.0 + 1, self.outcomes.get(&name).copied());
        if let Some(prepared) = prepared {
            self.prepared(
                &prepared,
                if let Call::End { commits } = call { Some((name, commits)) } else { None },
            )?;
        }
        if let Err(code) = result {
            notes.log_effect(format_args!("the response is {code}"));
            notes.reach_if(identity.is_some() && self.holder != Some(name.0), FENCED);
            return Ok(result);
        }
        if identity.is_none() {
            self.holder = Some(name.0);
        }
        check!(
            self.holder == Some(name.0),
            "ZOMBIE",
            "a request of producer {who} succeeds after another has replaced it"
        );
        match call {
            Call::Init => {}
            Call::Add(partition) => self.added(name, partition)?,
            Call::End { commits } => {
                // A transaction without partitions can only abort.
                let outcome = *self.outcomes.entry(name).or_insert(false);
                check!(
                    outcome == commits,
                    "TORN",
                    "the response to producer {who} contradicts its transaction's outcome"
                );
                notes.reach_if(earlier.is_some(), END_REPEATED);
                notes.reach_if(commits, COMMITTED);
            }
        }
        Ok(result)
    }

    fn send(&mut self, at: usize, call: Call, delivery: Delivery, notes: &mut Notes) -> Checked {
        let producer = &mut self.producers[at];
        match call {
            Call::Init if producer.identity.is_some() && producer.pending != Some(call) => {
                self.left.recoveries -= 1
            }
            Call::Add(_) if !producer.has_begun => {
                (producer.has_begun, self.left.transactions) = (true, self.left.transactions - 1)
            }
            _ => {}
        }
        producer.pending = Some(call);
        let sent = Sent { transaction: (at, producer.number), identity: producer.identity, call };
        if delivery == Delivery::LateRequest {
            self.left.delays -= 1;
            self.late.push(sent);
            return Ok(());
        }
        let result = self.deliver(sent, notes)?;
        if delivery == Delivery::LostResponse {
            self.left.losses -= 1;
            return Ok(());
        }
        let is_committed = self.holder == Some(at) && self.outcomes.get(&sent.transaction) == Some(&true);
        let producer = &mut self.producers[at];
        match (result, call) {
            (Err(ErrorCode::ConcurrentTransactions), _) => {}
            (Err(code), _) => {
                check!(
                    !is_committed || call != (Call::End { commits: true }),
                    "RETRY",
                    "producer {} gets {code} for a transaction that has committed",
                    at + 1
                );
                (producer.pending, producer.has_failed) = (None, true);
            }
            (Ok(_), Call::Add(partition)) => {
                (producer.pending, producer.added) = (None, producer.added | (1 << partition))
            }
            (Ok(identity), _) => {
                *producer = Producer { identity, number: producer.number + 1, ..Producer::default() }
            }
        }
        Ok(())
    }

    /// Returns the requests that a producer may send next.
    fn calls(&self, producer: &Producer) -> Vec<Call> {
        let mut calls: Vec<Call> = producer.pending.into_iter().collect();
        if producer.identity.is_none() {
            return vec![Call::Init];
        }
        if producer.pending != Some(Call::Init) && 0 < self.left.recoveries {
            calls.push(Call::Init);
        }
        match producer.pending {
            _ if producer.has_failed => {}
            None => {
                let may_add = producer.has_begun || 0 < self.left.transactions;
                calls.extend(
                    (0..self.partitions)
                        .filter(|at| may_add && producer.added & (1_u8 << *at) == 0)
                        .map(Call::Add),
                );
                if producer.added != 0 {
                    calls.extend([true, false].map(|commits| Call::End { commits }));
                }
            }
            // Only with an epoch for each transaction can a producer abort before it knows that its partition was added.
            Some(Call::Add(_)) if VERSION == 2 => calls.push(Call::End { commits: false }),
            Some(_) => {}
        }
        calls
    }

    fn test_verify(&mut self, at: usize, notes: &mut Notes) -> Checked {
        let (producer, all) = (self.producers[at], u8::MAX >> (8 - self.partitions));
        let response =
            self.handle(time(0), |_| Request::Verify(sender(producer.identity), partitions(all)), notes);
        if let Answer::Missing(Ok(missing)) = response {
            let own =
                self.open.filter(|(name, _)| *name == (at, producer.number)).map_or(0, |(_, bits)| bits);
            check!(
                missing == partitions(all & !own),
                "TORN",
                "the coordinator reports only {missing:?} as outside the transaction"
            );
        }
        Err(Halt::Discard)
    }

    fn write_markers(&mut self, notes: &mut Notes) -> Checked {
        let (commits, bits) = self.decided.take().expect("the step is possible");
        let Answer::Prepared(due) = self.handle(time(0), |_| Request::Prepared, notes) else {
            panic!("the due markers are listed")
        };
        let is_due =
            matches!(&due[..], [one] if one.is_committed == commits && one.partitions == partitions(bits));
        check!(
            is_due,
            "STUCK",
            "the coordinator does not list the markers of the decided transaction, but {due:?}"
        );
        self.handle(time(0), |_| Request::Complete(due[0].speaker.clone()), notes);
        check!(
            self.coordinator.durable()[ID].prepared(ID).is_none(),
            "STUCK",
            "the transaction is not complete after its markers"
        );
        Ok(())
    }

    fn reload(&mut self) -> Checked {
        let mut next = TransactionCoordinator::new(CONFIG);
        for (id, known) in self.coordinator.durable() {
            next.replay(&read_back(&Record { id: id.clone(), value: Some(known.clone()) })?);
        }
        check!(
            next.durable() == self.coordinator.durable(),
            "RELOAD",
            "the log does not give the coordinator's state"
        );
        next.loaded(time(0), &Default::default());
        self.coordinator = Shared::new(next);
        Ok(())
    }
}

impl<const VERSION: i16> Machine for Transactions<VERSION> {
    type Step = Step;

    fn new(bounds: &Bounds) -> Result<Self, String> {
        let mut coordinator = TransactionCoordinator::new(CONFIG);
        if bounds.get("last_epochs") == 1 {
            let old = Transaction {
                producer: ProducerId(0),
                previous: NO_PRODUCER,
                next: NO_PRODUCER,
                epoch: i16::MAX - 3,
                timeout_ms: TICK_MS,
                status: Status::Empty,
                partitions: Partitions::new(),
                updated: Timestamp(0),
                started: Timestamp(-1),
                version: VERSION,
            };
            coordinator.replay(&Record { id: ID.into(), value: Some(old) });
        }
        coordinator.loaded(time(0), &Default::default());
        Ok(Transactions {
            coordinator: Shared::new(coordinator),
            producers: vec![Producer::default(); bounds.get("producers").into()],
            late: Vec::new(),
            holder: None,
            open: None,
            decided: None,
            outcomes: BTreeMap::new(),
            next_id: 0,
            partitions: bounds.get("partitions"),
            left: Budget {
                transactions: bounds.get("transactions"),
                recoveries: bounds.get("recoveries"),
                losses: bounds.get("losses"),
                delays: bounds.get("delays"),
                reloads: bounds.get("reloads"),
            },
        })
    }

    fn steps(&self) -> Vec<Step> {
        let mut steps: Vec<Step> = (0..self.late.len()).map(Step::Deliver).collect();
        for (at, producer) in self.producers.iter().enumerate() {
            for call in self.calls(producer) {
                steps.push(Step::Send(at, call, Delivery::Prompt));
                steps.extend((0 < self.left.losses).then_some(Step::Send(at, call, Delivery::LostResponse)));
                steps.extend((0 < self.left.delays).then_some(Step::Send(at, call, Delivery::LateRequest)));
            }
            steps.extend(producer.identity.map(|_| Step::Verify(at)));
            // Producers are alike, so it is enough that they start in order.
            if producer.identity.is_none() && producer.pending.is_none() {
                break;
            }
        }
        steps.extend(self.open.map(|_| Step::Timeout));
        steps.extend(self.decided.map(|_| Step::WriteMarkers));
        steps.extend((0 < self.left.reloads).then_some(Step::Reload));
        steps
    }

    fn is_fault(&self, step: Step) -> bool {
        match step {
            Step::Send(at, Call::Init, Delivery::Prompt) => {
                self.holder.is_some() && self.producers[at].pending != Some(Call::Init)
            }
            Step::Send(_, _, delivery) => delivery != Delivery::Prompt,
            Step::Timeout | Step::Reload => true,
            Step::Deliver(_) | Step::Verify(_) | Step::WriteMarkers => false,
        }
    }

    fn ends_delay(step: Step) -> bool {
        matches!(step, Step::Deliver(_))
    }

    fn describe(&self, step: Step) -> String {
        let request = |call: Call| match call {
            Call::Init => "InitProducerId".to_owned(),
            Call::Add(partition) => format!("AddPartitionsToTxn for partition {partition}"),
            Call::End { commits } => format!("EndTxn to {}", if commits { "commit" } else { "abort" }),
        };
        match step {
            Step::Send(at, call, delivery) => {
                let delivery = match delivery {
                    Delivery::Prompt => "",
                    Delivery::LostResponse => "; the response is lost",
                    Delivery::LateRequest => "; the request is delayed",
                };
                format!("producer {} sends {}{delivery}", at + 1, request(call))
            }
            Step::Deliver(at) => {
                let Sent { transaction, call, .. } = self.late[at];
                format!(
                    "late request {} arrives from producer {}: {}",
                    at + 1,
                    transaction.0 + 1,
                    request(call)
                )
            }
            Step::Verify(at) => format!("a broker asks where producer {} may write", at + 1),
            Step::Timeout => "the transaction times out".into(),
            Step::WriteMarkers => "the markers are written".into(),
            Step::Reload => "another coordinator loads the log".into(),
        }
    }

    fn apply(&mut self, step: Step, notes: &mut Notes) -> Checked {
        match step {
            Step::Send(at, call, delivery) => self.send(at, call, delivery, notes),
            Step::Deliver(at) => {
                let sent = self.late.remove(at);
                let is_accepted = self.deliver(sent, notes)?.is_ok();
                // No producer learns the epoch that a late first InitProducerId gets.
                self.holder = self.holder.filter(|_| !is_accepted || sent.identity.is_some());
                Ok(())
            }
            Step::Verify(at) => self.test_verify(at, notes),
            // There is one timer, and only this step looks at a later time than 0, so the clock is not part of the state.
            Step::Timeout => {
                let Answer::Prepared(aborted) = self.handle(time(1), |_| Request::Sweep, notes) else {
                    panic!("a sweep lists its aborts")
                };
                check!(aborted.len() == 1, "STUCK", "the open transaction is not aborted after its timeout");
                notes.reach(TIMED_OUT);
                self.prepared(&aborted[0], None)
            }
            Step::WriteMarkers => self.write_markers(notes),
            Step::Reload => {
                self.left.reloads -= 1;
                notes.reach_if(self.decided.is_some(), RELOADED_PREPARED);
                self.reload()
            }
        }
    }
}
