//! Compares the histories of the clients with what is read back in the end.

use std::{collections::BTreeMap, sync::Mutex};

use super::settings::remembers_producers;
use crate::{
    NO_PANIC,
    check::{Removed, check},
    group::{self, GroupHistory, check::Seen},
    history::{ClientHistory, Outcome, Sent},
    plan::{ClientPlan, Oracle, Plan},
    readers::{self, Allowed, Readings},
    workload::{Histories, ReadBack},
};

/// The history of the clients of a run or a real cluster.
pub(crate) struct Told<'a> {
    pub(crate) histories: &'a Histories,
    pub(crate) group: &'a GroupHistory,
    pub(crate) readings: &'a Readings,
    /// How far operators had records removed.
    pub(crate) trimmed: BTreeMap<i32, i64>,
    /// Where records are removed by time: what must be left, as [`Removed`] has it.
    pub(crate) young: Option<BTreeMap<i32, i64>>,
}

/// Judges what clients were told, and what is there in the end.
pub(crate) fn judge(plan: &Plan, told: &Told<'_>, read: &ReadBack) -> (Vec<String>, Seen) {
    let (mut found, mut seen) = (Vec::new(), Seen::default());
    // Where the offsets topic may lose what was committed, nothing is promised of groups.
    match group::check::check(&told.group.lock().expect(NO_PANIC), &read.kept, &plan.members) {
        Ok(all) => seen = all,
        Err(_) if plan.unclean && plan.oracle == Oracle::Promise => {}
        Err(violation) => found.push(violation),
    }
    let promised = |(history, client): (&Mutex<ClientHistory>, &ClientPlan)| {
        let mut history = history.lock().expect(NO_PANIC).clone();
        // Records that one replica alone has acknowledged may be lost with it; records with acks=0 may be
        // lost on their way.
        let may_lose = client.acks == 0 || plan.unclean || client.acks == 1 && 1 < plan.nodes;
        if may_lose && plan.oracle == Oracle::Promise {
            let is_told = |sent: &&mut Sent| matches!(sent.outcome, Outcome::Acknowledged(_));
            history.records.iter_mut().filter(is_told).for_each(|sent| sent.outcome = Outcome::Unknown);
            history.idempotent &= !plan.unclean;
        }
        history.idempotent &= remembers_producers(plan) || plan.oracle == Oracle::Everything;
        history
    };
    let mut clients: Vec<ClientHistory> = told.histories.iter().zip(&plan.clients).map(promised).collect();
    // A partition that nobody can read is not known to have lost anything.
    clients.retain(|client| read.contents.contains_key(&client.partition));
    let removed = Removed {
        anywhere: 0 < plan.retained_bytes + plan.retained_ms,
        below: told.trimmed.clone(),
        young: told.young.clone(),
    };
    found.extend(check(&clients, &read.contents, &removed));
    let readings = told.readings.iter().map(|reading| reading.lock().expect(NO_PANIC).clone());
    let allowed = Allowed {
        removed: removed.anywhere || !removed.below.is_empty(),
        lost: plan.unclean && plan.oracle == Oracle::Promise,
    };
    found.extend(readers::check(&readings.collect::<Vec<_>>(), &read.contents, allowed));
    (found, seen)
}
