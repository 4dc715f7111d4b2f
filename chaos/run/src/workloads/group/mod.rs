//! The members of a run's consumer group, and the history of what they observed.

pub mod generations;

use std::{sync::Arc, time::Duration};

use ottla_client::{
    Client, ClientConfig,
    assignor::{Assignor, Partitions},
    group::{Change, GroupConfig, GroupConsumer, Protocol},
    group_admin::Offsets,
};
use ottla_core::{
    collect::CollectTree,
    env::{Env, until},
};
use parking_lot::Mutex;

use super::{
    notebook::Notebook,
    producers::maybe_dropped,
    target::{TOPIC, Target},
};
use crate::plan::MemberPlan;

pub use ottla_chaos_check::group::{self as check, MemberEvent, is_stable};

/// The group of all members.
pub const GROUP: &str = "readers";
/// The session timeout of a member.
pub const SESSION: Duration = Duration::from_secs(6);
/// The rebalance timeout: how long a member may take to rejoin.
pub const REBALANCE: Duration = Duration::from_secs(4);

/// The history of all members, in the order of the run: the member's number, and its action or the response
/// to it.
pub type GroupHistory = Arc<Mutex<Vec<(usize, MemberEvent)>>>;

/// Runs a group member until its node goes down.
pub async fn member<E: Env>(
    env: E,
    bootstrap: String,
    topic: &'static str,
    at: usize,
    plan: MemberPlan,
    drops_commits: bool,
    history: GroupHistory,
) {
    let config = ClientConfig { request_timeout: Duration::from_secs(2), ..ClientConfig::new(&bootstrap) };
    run_member(Client::new(env, config), SESSION, topic, at, plan, drops_commits, (history, None)).await;
}

/// Runs a member of a plan's group until its node goes down.
pub(crate) fn member_of<E: Env>(
    env: E,
    of: &Target,
    at: usize,
    plan: MemberPlan,
    history: GroupHistory,
    notebook: Option<Notebook>,
) -> impl Future<Output = ()> + use<E> {
    run_member(
        Client::new(env, of.client_config()),
        of.group_session,
        TOPIC,
        at,
        plan,
        of.drops_futures,
        (history, notebook),
    )
}

async fn run_member<E: Env>(
    client: Client<E>,
    session_timeout: Duration,
    topic: &'static str,
    at: usize,
    plan: MemberPlan,
    drops_commits: bool,
    (history, notebook): (GroupHistory, Option<Notebook>),
) {
    let env = client.env().clone();
    let traced = env.clone();
    let note = |event: MemberEvent| {
        if !matches!(event, MemberEvent::Read(..)) {
            traced.trace(format_args!("{event:?}"));
        }
        history.lock().push((at, event));
    };

    let (changes, listening) = (history.clone(), env.clone());
    let listener = move |change: Change<'_>| {
        let event = match change {
            // The loop below records the assignment, together with its generation.
            Change::Assigned(_) => return,
            Change::Revoked(partitions) => MemberEvent::GaveUp(partitions.clone()),
            Change::Lost(_) => MemberEvent::Lost,
        };
        if let Change::Revoked(partitions) | Change::Lost(partitions) = change {
            listening.remark(format_args!("member: gives up {} in a rebalance", in_words(partitions)));
        }
        changes.lock().push((at, event));
    };
    let has_pattern = plan.has_pattern && plan.protocol == Protocol::Consumer;
    let names = [topic];
    let mut consumer = GroupConsumer::new(
        client,
        GroupConfig {
            instance: plan.is_static.then(|| format!("i{at}")),
            protocol: plan.protocol,
            pattern: has_pattern.then(|| format!("{topic}|nothing-.*")),
            assignor: match (plan.cooperates, plan.takes_turns) {
                (true, _) => Assignor::CooperativeSticky,
                (false, true) => Assignor::RoundRobin,
                (false, false) => Assignor::Range,
            },
            remote_assignor: plan.takes_turns.then(|| "range".to_owned()),
            session_timeout,
            rebalance_timeout: REBALANCE,
            heartbeat_interval: Duration::from_millis(plan.heartbeat_ms),
            auto_commit: None,
            ..GroupConfig::new(GROUP, if has_pattern { &[] } else { &names })
        },
        Box::new(listener),
    );
    let mut owned = (-1, Partitions::new());
    let mut commits = 0;
    loop {
        // Applications cancel polls, for example with `select!`.
        let dropped_after = match env.random_u64() % 4 {
            0 => Duration::from_millis(env.random_u64() % 200),
            _ => Duration::MAX / 2,
        };
        let polled = until(env.sleep(dropped_after), consumer.poll()).await.unwrap_or(Ok(Vec::new()));
        let records = match polled {
            Ok(records) => records,
            Err(e) => {
                env.trace(format_args!("member {at}: {e}"));
                env.sleep(Duration::from_millis(200)).await;
                continue;
            }
        };
        let owns = (consumer.generation(), consumer.assignment().clone());
        // A cooperative member keeps its partitions while it rejoins, but in the new generation they may
        // belong to another member.
        let is_joining = plan.cooperates && plan.protocol == Protocol::Classic && !consumer.is_in();
        if owned != owns && !is_joining {
            if !owns.1.is_empty() {
                note(MemberEvent::Owns(owns.0, owns.1.clone()));
                if let Some(notebook) = notebook.as_ref().filter(|_| consumer.is_in()) {
                    notebook.owns_as(&format!("m{at}"), consumer.membership().member);
                }
                env.remark(format_args!("member: owns {} in generation {}", in_words(&owns.1), owns.0));
            }
            owned = owns;
        }
        for record in &records {
            note(MemberEvent::Read((record.topic.to_string(), record.partition), record.offset));
        }
        env.sleep(Duration::from_millis(env.random_u64() % plan.work_ms)).await;
        if records.is_empty() || !env.random_u64().is_multiple_of(plan.commits_one_in) {
            continue;
        }
        let places = owned.1.iter().flat_map(|(t, indexes)| indexes.iter().map(move |i| (t.clone(), *i)));
        let offsets: Offsets = places
            .filter_map(|place| Some((place.clone(), consumer.position(&place.0, place.1)?)))
            .collect_tree();
        commits += 1;
        let places: Vec<String> =
            offsets.iter().map(|((topic, index), at)| format!("{topic}-{index} at {at}")).collect();
        note(MemberEvent::Commits(commits, owned.0, offsets));
        if let Some(Ok(())) = maybe_dropped(&env, drops_commits, consumer.commit()).await {
            note(MemberEvent::Committed(commits));
            env.remark(format_args!(
                "member: has committed {} in generation {}",
                places.join(" and "),
                owned.0
            ));
        }
    }
}

fn in_words(partitions: &Partitions) -> String {
    let names = partitions
        .iter()
        .flat_map(|(topic, indexes)| indexes.iter().map(move |index| format!("{topic}-{index}")));
    names.collect::<Vec<_>>().join(", ")
}

/// Returns how many records the members received.
pub(crate) fn read_of(history: &GroupHistory) -> u64 {
    let history = history.lock();
    history.iter().filter(|(_, event)| matches!(event, MemberEvent::Read(..))).count() as u64
}
