//! An unclean election, in which the source loses records that were copied, and the marker of a transaction.

use ottla_sim::Crash;

use super::{
    actions::new_topic,
    operator::{Copier, settle},
    pair::Pair,
    writers::{KEYS, OpenTransaction, write_to},
};
use crate::cluster::{eventually, insist};

const UNCLEAN: &str = "unclean.leader.election.enable";

/// The ids of the leader and of its follower.
async fn replicas(pair: &Pair, topic: &str) -> Result<[i32; 2], String> {
    let described = pair.source.client.describe_topics(Some(&[topic])).await.map_err(|e| e.to_string())?;
    let partition = described.topics.first().and_then(|topic| topic.partitions.first());
    let partition =
        partition.filter(|p| 0 < p.leader_id).ok_or_else(|| format!("{topic}-0 has no leader"))?;
    let follower = partition.replica_nodes.iter().find(|node| **node != partition.leader_id);
    Ok([partition.leader_id, *follower.ok_or_else(|| format!("{topic}-0 has no follower"))?])
}

/// Lets the leader of a new topic write alone for a while, and then has its follower lead.
pub(super) async fn elect_uncleanly(pair: &Pair, copier: &impl Copier) -> Result<(), String> {
    let (run, env, source, topic) = (&pair.run, pair.env(), &pair.source, new_topic(pair));
    let places = [(topic.clone(), 0)];
    pair.create_with(&topic, (1, 2), &[(UNCLEAN, "true"), ("min.insync.replicas", "1")]).await?;
    write_to(pair, &places, KEYS, 500).await?;
    let open = OpenTransaction::begin(pair, &places).await?;
    let ids = eventually(env, async || replicas(pair, &topic).await).await?;
    let [leader, follower] = ids.map(|id| source.nodes.start + id as usize - 1);
    pair.note(format_args!("stops the follower of {topic}-0"));
    run.crash(follower, Crash::Process).await;
    open.end(pair).await?;
    write_to(pair, &places, KEYS, 500).await?;
    Box::pin(settle(pair, copier)).await?;

    let is_interrupted = pair.draw_interruption();
    if is_interrupted {
        copier.interrupt(pair, true).await;
    }
    pair.note(format_args!("stops the leader of {topic}-0, and starts its follower"));
    run.crash(leader, Crash::Process).await;
    run.boot(follower).await;
    let has_new_leader = async || match replicas(pair, &topic).await? {
        [leader, _] if leader == ids[1] => Ok(()),
        _ => Err(format!("{topic}-0 has no unclean election")),
    };
    eventually(env, has_new_leader).await?;
    run.boot(leader).await;
    run.count("unclean elections", 1);

    // The coordinator has ended the transaction, and writes no second marker. Until an operator aborts it, no `read_committed`
    // consumer of either side gets past it.
    let abort = || async {
        for hanging in source.client.hanging_transactions(&topic, 0).await? {
            pair.note(format_args!(
                "aborts the transaction that hangs at offset {} of {topic}-0",
                hanging.from
            ));
            run.count("hanging transactions", 1);
            source.client.abort_hanging(&hanging).await?;
        }
        Ok(())
    };
    insist(env, "aborting hanging transactions", abort).await?;
    source.configure(&topic, UNCLEAN, Some("false")).await?;
    // The new log may be shorter or longer than the copy.
    write_to(pair, &places, KEYS, [0, 2_500, 2_500][pair.draw(3) as usize]).await?;
    let cause = "the source has lost records that were copied";
    pair.ledger.borrow_mut().expect_stop(&topic, cause, pair.promise.is_exact);
    if is_interrupted {
        copier.interrupt(pair, false).await;
    }
    Ok(())
}
