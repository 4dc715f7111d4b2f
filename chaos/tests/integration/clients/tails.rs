//! The reader of `ottla consume --follow` and of the console's live tail, when a log loses records.

use std::collections::VecDeque;

use ottla_admin::reading::{ENDLESS, Part, Reader};
use ottla_client::{Env, batches::ReaderConfig};
use ottla_sim::SimEnv;

use super::{
    nodes::{leaders, until_so},
    queues::crash,
    workers::{Setup, Site, WITHIN},
};
use crate::simulate;

/// The offsets of the records that arrive within a minute.
async fn read(env: &SimEnv, reader: &mut Reader<SimEnv>) -> Vec<i64> {
    let deadline = env.now() + WITHIN;
    let mut records = VecDeque::new();
    while let Some(parts) = reader.next(deadline).await {
        for Part { place, wanted, fetched } in parts {
            fetched.decode(&place, wanted.end, &mut records).expect("intact batches");
        }
    }
    records.iter().map(|record| record.offset).collect()
}

#[test]
fn a_tail_reads_the_records_that_replace_lost_ones() {
    // The log is truncated from 10 records to 5, and grows to `end`. A tail that starts at 10 has read no record.
    for (seed, start, end) in [(9, 0_i64, 12_i64), (23, 10, 12), (24, 0, 7)] {
        simulate(seed, 0, move |world| async move {
            let topic = &[("unclean.leader.election.enable", "true")];
            let site = Site::start(world, Setup { topic, has_two_replicas: true, ..Setup::default() }).await;
            let env = site.client.env();
            site.produce(5).await;
            let leader = site.leader().await;
            let described = site.client.describe_topics(Some(&["t"])).await.unwrap();
            let follower = described.topics[0].partitions[0].replica_nodes.iter().sum::<i32>() - leader;
            crash(&site, follower).await;
            let is_alone = || async { leaders(&site.client, "t").await == [(leader, 1)] };
            until_so(env, WITHIN, "the follower is out of sync", is_alone).await;
            site.produce(5).await;
            let mut reader = Reader::new(&site.client, ReaderConfig::default());
            reader.assign(&("t".into(), 0), start..ENDLESS);
            assert_eq!(read(env, &mut reader).await, Vec::from_iter(start..10), "seed {seed}");

            crash(&site, leader).await;
            site.start_node(follower);
            site.produce((end - 5) as usize).await;
            assert_eq!(read(env, &mut reader).await, Vec::from_iter(5..end), "seed {seed}");
            assert_eq!(Vec::from_iter(reader.gaps.values().map(|gap| gap.to)), [5], "seed {seed}");
        });
    }
}

#[test]
fn a_tail_repeats_nothing_after_a_clean_election() {
    simulate(9, 0, |world| async move {
        let site = Site::start(world, Setup::default()).await;
        let env = site.client.env();
        site.produce(5).await;
        let mut reader = Reader::new(&site.client, ReaderConfig::default());
        reader.assign(&("t".into(), 0), 0..ENDLESS);
        assert_eq!(read(env, &mut reader).await, [0, 1, 2, 3, 4]);

        crash(&site, site.leader().await).await;
        site.produce(2).await;
        assert_eq!(read(env, &mut reader).await, [5, 6]);
        assert!(reader.gaps.is_empty());
    });
}
