//! The committed logs of the coordinators, and the checks of what coordinators have decided and stated.

mod groups;
mod markers;
mod transactions;

use std::{collections::BTreeMap, time::Duration};

use ottla_core::{
    record::{batch::records, retain::plain},
    types::LeaderEpoch,
};

use self::{groups::GroupLog, markers::Markers, transactions::TransactionLog};
use super::{Context, partition::Partition};
use crate::{
    checks::{
        decisions::statements::{Statement, Subject},
        watch::Watch,
        writes::Written,
    },
    plan::Topic,
};

/// The models of all partitions, by topic and index.
type Partitions = BTreeMap<String, BTreeMap<i32, Partition>>;

/// Where and when a record was appended.
#[derive(Clone, Copy)]
struct Position {
    partition: i32,
    offset: i64,
    epoch: LeaderEpoch,
    /// The coordinator that has appended the record.
    node: usize,
    at: Duration,
    /// Orders the appends to all partitions, including those at the same time.
    order: usize,
}

#[derive(Default)]
pub(crate) struct Coordinators {
    pub(crate) groups: GroupLog,
    pub(crate) transactions: TransactionLog,
    markers: Markers,
    /// The statements that wait until the model has every committed record.
    statements: Vec<Statement>,
}

/// Whether the model has every committed record of a topic.
pub(crate) fn is_complete(partitions: &Partitions, topic: Topic) -> bool {
    partitions.get(topic.name()).is_some_and(|topic| topic.values().all(Partition::is_complete))
}

impl Coordinators {
    /// Records the next committed batch of any partition.
    pub(super) fn append(&mut self, topic: &str, partition: i32, written: &Written) {
        let batch = written.batch();
        let (offset, epoch) = (batch.base_offset().0, batch.leader_epoch());
        let position = Position {
            partition,
            offset,
            epoch,
            node: written.first_node,
            at: written.first_at,
            order: written.order,
        };
        self.markers.append(topic, position, &batch);
        let is_of_groups = topic == Topic::Offsets.name();
        if batch.is_control() || !is_of_groups && topic != Topic::Transactions.name() {
            return;
        }
        for record in records(&plain(&batch).unwrap_or_default()) {
            let position = Position { offset: offset + record.offset_delta, ..position };
            if is_of_groups {
                self.groups.append(position, record.key, record.value);
            } else {
                self.transactions.append(position, record.key, record.value);
            }
        }
    }

    /// Runs the checks for which the models have all committed records by now.
    pub(super) fn check(&mut self, context: &mut Context<'_>, partitions: &Partitions) {
        let Watch { decisions, findings, probes, excuses, .. } = &mut *context.watch;
        let mut found = self.transactions.check(&decisions.checks.producers, probes, excuses);
        found.extend(self.markers.check(&self.transactions, partitions));
        self.statements.append(&mut decisions.checks.statements);
        let [has_groups, has_transactions] =
            [Topic::Offsets, Topic::Transactions].map(|topic| is_complete(partitions, topic));
        self.statements.retain(|statement| {
            let result = match &statement.subject {
                Subject::Group(group, claim) if has_groups => self.groups.check(statement, group, claim),
                Subject::Producer(id, epoch, claim) if has_transactions => {
                    self.transactions.check_statement(statement, (*id, *epoch), *claim)
                }
                Subject::Group(..) | Subject::Producer(..) => return true,
            };
            found.extend(result.err().map(|violation| (statement.at, violation)));
            false
        });
        found.into_iter().for_each(|(at, violation)| findings.add(context.world, at, violation));
    }
}
