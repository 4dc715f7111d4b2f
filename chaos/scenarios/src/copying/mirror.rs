//! Two instances of a mirror copy a topic and a group, while they and both clusters crash and are cut off.
//!
//! That is the workload of one seed in three. The others have an [`operator`].

use std::collections::BTreeMap;

use futures_util::future::join;
use ottla_core::env::Env;
use ottla_mirror::flows_into;
use ottla_sim::World;

use super::{Clusters, FAULTS_LAST, GROUP, PARTITIONS, TOPIC, instance, operator, producers};
use crate::{
    Counts, Scenario,
    cluster::insist,
    logs::{Record, read},
};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "mirror",
    about: "each committed record is mirrored once and in order, and a group that fails over skips none, whatever an operator does",
    bugs: &[
        "mirror/commits-positions-apart",
        "mirror/reads-stale-positions",
        "mirror/misses-tombstones",
        "mirror/inherits-positions",
        "mirror/passes-own-records",
    ],
    unconverted: Some(|world| Box::pin(main(world))),
    ..crate::DEFAULT
};

const COPY: &str = "A.orders";

async fn main(world: World) -> Result<Counts, String> {
    if 0 < world.draws("workload").below(3) {
        return operator::mirror::main(world).await;
    }
    let mut clusters = Clusters::start(&world, 3, &[]).await?;
    for id in 1..=2 {
        let file = instance::file(&clusters.source, &clusters.target, TOPIC);
        clusters.processes.start(format!("m{id}"), move |env| instance::run(env, file.clone()));
    }
    let Clusters { env, processes, source, target, .. } = &clusters;
    let (faults, ()) =
        join(processes.disturb(2 * FAULTS_LAST), producers::run(source, env.now() + 2 * FAULTS_LAST)).await;
    insist(env, "ending the last transaction", || producers::begin(source)).await?;
    let lag = env.random_u64() as i64 & 3;
    insist(env, "committing", || producers::commit(source, lag)).await?;
    let committed = insist(env, "fetching offsets", || source.committed(GROUP)).await?;

    let mut counts = Counts::from([("faults", faults)]);
    let mut first_unread = BTreeMap::new();
    for index in 0..PARTITIONS {
        let original = clusters.eventually(async || read(source, TOPIC, index, true).await).await?;
        let complete = async || match read(target, COPY, index, true).await? {
            copy if copy.len() < original.len() => Err(format!(
                "{} of {} records have arrived: {:?}",
                copy.len(),
                original.len(),
                flows_into(target).await
            )),
            copy => Ok(copy),
        };
        let copy = clusters.eventually(complete).await?;
        let content = |record: Option<&Record>| record.map(|record| Record { offset: 0, ..record.clone() });
        if let Some(at) = (0..copy.len()).find(|at| content(original.get(*at)) != content(copy.get(*at))) {
            return Err(format!(
                "record {at} of partition {index} is repeated, missing or out of order in the copy, at offset {}",
                copy[at].offset
            ));
        }
        *counts.entry("records").or_default() += copy.len() as u64;
        let unread = original.iter().position(|record| committed[&(TOPIC.into(), index)] <= record.offset);
        first_unread.insert((COPY.to_owned(), index), unread.map_or(i64::MAX, |at| copy[at].offset));
    }
    // The group also moves backwards in the source, so its translation is right only once it has followed.
    let translated = async || match target.committed(GROUP).await.map_err(|e| e.to_string())? {
        offsets
            if first_unread
                .iter()
                .all(|(key, first)| offsets.get(key).is_none_or(|offset| offset <= first))
                && !offsets.is_empty() =>
        {
            Ok(())
        }
        offsets => {
            Err(format!("the group is at {offsets:?}, and its first unread records at {first_unread:?}"))
        }
    };
    clusters.eventually(translated).await?;
    let healthy = async || match &flows_into(target).await.map_err(|e| e.to_string())?[..] {
        [flow]
            if flow.problems.is_empty()
                && (flow.partitions, flow.lag_records) == (PARTITIONS as usize, 0) =>
        {
            Ok(())
        }
        flows => Err(format!("the status is {flows:?}")),
    };
    clusters.eventually(healthy).await.map(|()| counts)
}
