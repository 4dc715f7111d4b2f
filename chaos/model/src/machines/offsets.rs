//! The offsets model: one partition's committed offset, under plain commits, transactions, deletions and reloads.

use ottla_core::{
    errors::ErrorCode,
    group::{
        GroupCoordinator,
        messages::{Answer, Commit, Fetch, Identity, Request},
        records::CommittedOffset,
    },
    shard::{Decision, Shard, Ticket, Within},
    types::{ProducerId, Timestamp},
};

use super::{
    metadata::{PARTITION, TOPIC, TOPIC_ID},
    shards::{GROUP, group_coordinator, read_back, time},
};
use crate::{
    bounds::{Bound, Bounds},
    fingerprint::Shared,
    machine::{Checked, Halt, Machine, Notes, check, probes},
    model::Model,
};

pub(super) const MODEL: Model = Model::of::<Offsets>(
    "offsets",
    "a group's committed offset, with transactions, deletions and reloads",
    &[
        Bound::new("producers", 3, (1, 4), "transactional producers").within(0, 8),
        Bound::new("commits", 6, (10, 60), "commits, inside or outside of a transaction"),
    ],
    PROBES,
);

probes! {
    UNSTABLE = "a stable fetch is refused",
    OVERTAKEN = "a transaction commits an offset that a later commit has replaced",
    RELOADED_OPEN = "the coordinator is reloaded while a transaction is open",
}

#[derive(Clone, Copy, PartialEq)]
enum Step {
    /// A commit, within the transaction of this producer if there is one.
    Commit(Option<u8>),
    End {
        producer: u8,
        commits: bool,
    },
    Delete,
    DeleteTopic,
    Reload,
}

#[derive(Clone, Hash)]
struct Offsets {
    coordinator: Shared<GroupCoordinator>,
    /// A coordinator that only replays the log.
    standby: Shared<GroupCoordinator>,
    /// The offset that a fetch must return. Each commit has a higher offset than the one before.
    expected: Option<i64>,
    /// The offset in each producer's open transaction.
    open: Vec<Option<i64>>,
    /// Offsets up to this one are replaced or deleted, even if their transaction commits.
    replaced_up_to: i64,
    last: i64,
    commits: i64,
}

impl Offsets {
    fn handle(&mut self, request: Request) -> Result<Answer, Halt> {
        let mut decision = Decision::default();
        self.coordinator.handle(time(0), Ticket(0), request, &mut decision);
        for record in &decision.records {
            let read = read_back(record)?;
            for (shard, record) in [(&mut self.coordinator, record), (&mut self.standby, &read)] {
                match decision.within {
                    Some(within) => shard.replay_within(within.producer, record),
                    None => shard.replay(record),
                }
            }
        }
        Ok(decision.replies.pop().expect("the response is immediate").1)
    }

    fn commit(&mut self, producer: Option<u8>) -> Checked {
        self.last += 1;
        let offset = CommittedOffset {
            offset: self.last,
            leader_epoch: -1,
            metadata: String::new(),
            committed: Timestamp(0),
            expires: None,
            topic_id: TOPIC_ID,
        };
        let response = self.handle(Request::Commit(Commit {
            group: GROUP.into(),
            who: Identity { generation: -1, ..Identity::default() },
            offsets: vec![(TOPIC.into(), PARTITION, offset)],
            knows_epochs: true,
            within: producer.map(|id| Within { producer: ProducerId(id.into()), epoch: 0, guard: None }),
        }))?;
        check!(
            response == Answer::Commit(vec![ErrorCode::None]),
            "OFFSET",
            "the commit is refused: {response:?}"
        );
        match producer {
            Some(producer) => self.open[usize::from(producer)] = Some(self.last),
            None => (self.expected, self.replaced_up_to) = (Some(self.last), self.last),
        }
        Ok(())
    }

    fn fetch(&mut self, is_stable: bool) -> Result<Result<Option<i64>, ErrorCode>, Halt> {
        let places = Some(vec![(TOPIC.to_owned(), PARTITION)]);
        let fetch = Fetch { group: GROUP.into(), member: None, epoch: -1, places, is_stable };
        let Answer::Offsets(found) = self.handle(Request::Fetch(fetch))? else {
            panic!("the response to a fetch has offsets")
        };
        Ok(found.and_then(|mut found| found.remove(0).2).map(|found| found.map(|found| found.offset)))
    }
}

impl Machine for Offsets {
    type Step = Step;

    fn new(bounds: &Bounds) -> Result<Offsets, String> {
        let mut coordinator = group_coordinator();
        coordinator.loaded(time(0), &Default::default());
        Ok(Offsets {
            coordinator: Shared::new(coordinator),
            standby: Shared::new(group_coordinator()),
            expected: None,
            open: vec![None; bounds.get("producers").into()],
            replaced_up_to: 0,
            last: 0,
            commits: bounds.get("commits").into(),
        })
    }

    fn steps(&self) -> Vec<Step> {
        let mut steps = vec![Step::Delete, Step::DeleteTopic, Step::Reload];
        steps.extend((self.last < self.commits).then_some(Step::Commit(None)));
        for (producer, open) in (0..).zip(&self.open) {
            steps.extend((self.last < self.commits).then_some(Step::Commit(Some(producer))));
            if open.is_some() {
                steps.extend([true, false].map(|commits| Step::End { producer, commits }));
            }
        }
        steps
    }

    fn is_fault(&self, step: Step) -> bool {
        matches!(step, Step::Delete | Step::DeleteTopic | Step::Reload)
    }

    fn describe(&self, step: Step) -> String {
        match step {
            Step::Commit(None) => format!("a consumer commits offset {}", self.last + 1),
            Step::Commit(Some(producer)) => {
                format!("producer {producer} adds offset {} to its transaction", self.last + 1)
            }
            Step::End { producer, commits: true } => {
                format!("the transaction of producer {producer} commits")
            }
            Step::End { producer, commits: false } => {
                format!("the transaction of producer {producer} aborts")
            }
            Step::Delete => "an operator deletes the offset".into(),
            Step::DeleteTopic => "the topic is deleted".into(),
            Step::Reload => "another coordinator loads the log".into(),
        }
    }

    fn apply(&mut self, step: Step, notes: &mut Notes) -> Checked {
        match step {
            Step::Commit(producer) => self.commit(producer)?,
            Step::End { producer, commits } => {
                self.coordinator.transaction_ended(ProducerId(producer.into()), commits);
                self.standby.transaction_ended(ProducerId(producer.into()), commits);
                let offset = self.open[usize::from(producer)].take().filter(|_| commits);
                match offset {
                    Some(offset) if self.replaced_up_to < offset => {
                        (self.expected, self.replaced_up_to) = (Some(offset), offset)
                    }
                    _ => notes.reach_if(commits, OVERTAKEN),
                }
            }
            Step::Delete | Step::DeleteTopic => {
                self.handle(match step {
                    Step::Delete => Request::DeleteOffsets(GROUP.into(), vec![(TOPIC.into(), PARTITION)]),
                    _ => Request::TopicDeleted(TOPIC.into(), Some(TOPIC_ID)),
                })?;
                (self.expected, self.replaced_up_to) = (None, self.last);
            }
            Step::Reload => {
                notes.reach_if(self.open.iter().any(Option::is_some), RELOADED_OPEN);
                self.coordinator = self.standby.clone();
                self.coordinator.loaded(time(0), &Default::default());
            }
        }
        let (found, expected) = (self.fetch(false)?, self.expected);
        check!(
            found == Ok(expected),
            "OFFSET",
            "a fetch returns {found:?}, and the last committed offset is {expected:?}"
        );
        let may_change = self.open.iter().flatten().any(|offset| self.replaced_up_to < *offset);
        let (found, wanted) =
            (self.fetch(true)?, if may_change { Err(ErrorCode::UnstableOffsetCommit) } else { Ok(expected) });
        notes.reach_if(may_change, UNSTABLE);
        check!(found == wanted, "UNSTABLE OFFSET", "a stable fetch returns {found:?} instead of {wanted:?}");
        Ok(())
    }
}
