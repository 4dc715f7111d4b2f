//! The steps that runs of a link and of a mirror have in common.

use std::time::Duration;

use futures_util::future::join;
use ottla_chaos_run::run::scenario::TopicChecks;
use ottla_core::{collect::CollectTree, env::Env};
use ottla_sim::Crash;

use super::{
    access,
    actions::{Action, trim_open_transaction},
    election::elect_uncleanly,
    groups,
    ledger::{EVENTS, OTHER_GROUP, OTHER_TOPIC, TABLE},
    operator::{Copier, settle},
    pair::Pair,
    watcher::watch,
    writers::{FILLER, KEYS, lead_in, write, write_to, write_while},
};
use crate::{
    cluster::{create_topic, wait_for_brokers},
    features::Features,
};

/// A status shows within this time that the source is gone.
const OUTAGE_SHOWN_WITHIN_S: u64 = 25;

/// Gives the source its topics, its groups and some records.
pub(super) async fn prepare(pair: &Pair, has_table: bool) -> Result<(), String> {
    let partitions = pair.run.plan().number("partitions") as i32;
    wait_for_brokers(&pair.run, &pair.target.client).await?;
    pair.create(EVENTS, partitions).await?;
    if has_table {
        pair.create(TABLE, partitions).await?;
    }
    pair.run.check_topic(OTHER_TOPIC, TopicChecks::None);
    create_topic(&pair.source.client, OTHER_TOPIC, (1, 1), &[]).await?;
    write(pair, KEYS, 500).await?;
    pair.source.commit(OTHER_GROUP, &pair.places().into_iter().map(|place| (place, 0)).collect_tree()).await
}

/// Takes the step that a feature's value names, and checks the copy.
pub(super) async fn take(pair: &Pair, copier: &impl Copier, word: &str) -> Result<(), String> {
    match (word, Action::named(word)) {
        (_, Some(action @ (Action::Recreate | Action::DeleteCopy))) => {
            Box::pin(act(pair, copier, action)).await?
        }
        (_, Some(action)) => watch(pair, Box::pin(act(pair, copier, action))).await?,
        ("trim-open", _) => Box::pin(trim_open_transaction(pair)).await?,
        ("rewind", _) => Box::pin(groups::rewind(pair)).await?,
        ("failover", _) => Box::pin(groups::fail_over(pair)).await?,
        ("access", _) => Box::pin(access::change(pair, copier)).await?,
        ("outage", _) => Box::pin(lose_source(pair, copier)).await?,
        ("limit", _) => watch(pair, Box::pin(lower_limit(pair, copier))).await?,
        ("unclean", _) => Box::pin(elect_uncleanly(pair, copier)).await?,
        ("none", _) => return Ok(()),
        _ => unreachable!("there is no step {word}"),
    }
    Box::pin(settle(pair, copier)).await.map(drop)
}

/// All brokers of both clusters lose power, and the copying must go on.
pub(super) async fn finish(pair: &mut Pair, copier: &impl Copier) -> Result<(), String> {
    if !pair.run.plan().is_on("restart") {
        return Ok(());
    }
    pair.begin_step();
    pair.run.heal().await;
    pair.run.restart().await;
    write(pair, FILLER, 0).await?;
    Box::pin(settle(pair, copier)).await.map(drop)
}

async fn act(pair: &Pair, copier: &impl Copier, action: Action) -> Result<(), String> {
    let is_interrupted = pair.draw_interruption();
    lead_in(pair).await?;
    let interrupt = async {
        // A transaction may be open then.
        pair.sleep_ms(pair.draw(700)).await;
        if is_interrupted {
            copier.interrupt(pair, true).await;
        }
    };
    join(write(pair, KEYS, 1_200), interrupt).await.0?;
    Box::pin(action.apply(pair, is_interrupted && pair.is_quiet())).await?;
    if is_interrupted {
        copier.interrupt(pair, false).await;
    }
    let keys = if action == Action::Compact { FILLER } else { KEYS };
    if !pair.is_quiet() {
        write_while(pair, &pair.places(), keys, &|| pair.run.has_faults()).await
    } else if pair.is_disturbed() {
        join(write(pair, keys, 2_000), pair.disturb(1_800)).await.0
    } else {
        Ok(())
    }
}

/// For a while, the copy takes no large record. A link ignores that. A mirror, which reads the limit when it starts, has to wait
/// in the middle of a batch.
async fn lower_limit(pair: &Pair, copier: &impl Copier) -> Result<(), String> {
    let copy = pair.copy_name(EVENTS);
    for (limit, ms) in [(Some("2000"), 5_000), (None, 0)] {
        copier.interrupt(pair, true).await;
        pair.note(format_args!("sets max.message.bytes of {copy} to {}", limit.unwrap_or("its default")));
        pair.target.configure(&copy, "max.message.bytes", limit).await?;
        copier.interrupt(pair, false).await;
        write_to(pair, &pair.places_of(EVENTS), KEYS, ms).await?;
    }
    pair.run.count("limits of the copy", 1);
    Ok(())
}

async fn lose_source(pair: &Pair, copier: &impl Copier) -> Result<(), String> {
    pair.note(format_args!("stops all nodes of the source"));
    for node in pair.source.nodes.clone() {
        pair.run.crash(node, Crash::Power).await;
    }
    let since = pair.env().now();
    pair.env().sleep(Duration::from_secs(4)).await;
    let is_shown = async || copier.shows_outage(pair, pair.env().now().since(since)).await;
    pair.within(OUTAGE_SHOWN_WITHIN_S, is_shown).await?;
    for node in pair.source.nodes.clone() {
        pair.run.boot(node).await;
    }
    pair.run.count("outages of the source", 1);
    write(pair, KEYS, 500).await
}
