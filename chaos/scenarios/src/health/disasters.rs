//! Brokers and disks that stay away, and a disk that fills up.

use std::time::Duration;

use ottla_admin::{log_dirs, nodes::Nodes};
use ottla_sim::{Crash, disk::DiskFaults, draw::Stream};

use super::{DIRS, PAIRS, judge::Judge};
use crate::cluster::{eventually, insist};

/// The time for brokers to start, or for a session to end.
const NOTICED_WITHIN: Duration = Duration::from_secs(30);

/// All brokers start once without their second disks. When those are back, no election may need an operator.
pub(super) async fn unmount_all(judge: &Judge<'_>) -> Result<(), String> {
    let Judge { run, .. } = judge;
    let mut disks = Vec::new();
    for broker in run.brokers() {
        run.crash(broker, Crash::Power).await;
        disks.push(run.world().replace_disk(&run.plan().host(broker), DIRS[1], None));
    }
    for broker in run.brokers() {
        run.impair(broker).await;
        run.boot(broker).await;
    }
    run.world().sleep(NOTICED_WITHIN / 2).await;
    let status = judge.status().await?;
    let is_named = status.conditions().iter().any(|condition| condition.id == "disk-absent");
    if status.without_leader.len() + status.offline > 0 && !is_named {
        return Err(format!("HEALTH-2: health names no missing disk, but says that {:?}", status.gravest()));
    }
    run.count("partitions that waited for their disks", status.without_leader.len() as u64);
    // A mount hides the replicas that were rebuilt in the empty mount point. On all brokers at once, that would lose more
    // copies than `min.insync.replicas` covers.
    for (broker, disk) in run.brokers().zip(disks) {
        run.crash(broker, Crash::Power).await;
        run.world().replace_disk(&run.plan().host(broker), DIRS[1], Some(disk));
        run.boot(broker).await;
        run.world().sleep(NOTICED_WITHIN / 3).await;
    }
    Ok(())
}

async fn configure(judge: &Judge<'_>, name: &str, value: &str) -> Result<(), String> {
    let client = &judge.ledger.client;
    insist(client.env(), name, || client.alter_broker_config(None, name, Some(value))).await
}

/// HEALTH-7: the replicas of a broker that stays away are rebuilt elsewhere, but not during maintenance.
pub(super) async fn stay_away(judge: &Judge<'_>, draws: &mut Stream) -> Result<(), String> {
    let Judge { run, ledger } = judge;
    let victim = draws.range(1, run.plan().nodes as u64) as usize;
    let held = async || {
        let topics =
            insist(run.env(), "describing topics", || ledger.client.describe_topics(None)).await?.topics;
        let pairs = topics
            .iter()
            .filter(|topic| topic.name.as_deref() == Some(PAIRS))
            .flat_map(|topic| &topic.partitions);
        Ok::<_, String>(pairs.filter(|partition| partition.replica_nodes.contains(&(victim as i32))).count())
    };
    let before = held().await?;
    let pauses = draws.below(3) == 0;
    configure(judge, "ottla.balancer.pause", &pauses.to_string()).await?;
    configure(judge, "ottla.balancer.enable", "true").await?;
    run.crash(victim, Crash::Power).await;
    judge.fails_for(&format!("broker {victim}"), &["broker-fenced"], NOTICED_WITHIN).await?;
    if pauses {
        run.world().sleep(NOTICED_WITHIN).await;
        if held().await? != before {
            return Err("HEALTH-7: the balancer has moved replicas during maintenance".into());
        }
        configure(judge, "ottla.balancer.pause", "false").await?;
    }
    let rebuilt = eventually(run.env(), async || {
        if held().await? == 0 { Ok(()) } else { Err(format!("b{victim} still has replicas of {PAIRS}")) }
    });
    rebuilt.await.map_err(|why| why.replace("STUCK", "HEALTH-7"))?;
    judge.serves("HEALTH-7", PAIRS, NOTICED_WITHIN).await?;
    run.count("rebuilt replicas", before as u64);
    run.boot(victim).await;
    Ok(())
}

/// HEALTH-7: replicas move off a disk that is filling up, to its sibling or else to other brokers.
pub(super) async fn fill_up(judge: &Judge<'_>, draws: &mut Stream) -> Result<(), String> {
    let Judge { run, ledger } = judge;
    let victim = draws.range(1, run.plan().nodes as u64) as usize;
    let nodes = Nodes::new(&ledger.client);
    let address = run.bootstrap(victim..victim + 1);
    let describe =
        async || insist(run.env(), "describing directories", || log_dirs::describe(&nodes, &address)).await;
    let before = describe().await?.remove(1).replicas;
    if before.keys().any(|(topic, _)| topic == PAIRS) && draws.below(2) == 0 {
        let cordon =
            || ledger.client.alter_broker_config(Some(victim as i32), "cordoned.log.dirs", Some(DIRS[0]));
        insist(run.env(), "cordoning", cordon).await?;
    }
    // Another program takes 85% of the disk.
    run.world().take_space(&run.plan().host(victim), DIRS[1], 850 << 20);
    run.set_faults_of_disk(
        victim,
        DIRS[1],
        DiskFaults { capacity_bytes: 1_000 << 20, ..DiskFaults::default() },
    )
    .await;
    configure(judge, "ottla.balancer.enable", "true").await?;
    let relieved = eventually(run.env(), async || {
        let dir = describe().await?.remove(1);
        if dir.replicas.len() + dir.closed.len() < before.len() {
            Ok(())
        } else {
            Err(format!("no replica has left {} of b{victim}", dir.path))
        }
    });
    relieved.await.map_err(|why| why.replace("STUCK", "HEALTH-7"))?;
    run.count("relieved disks", 1);
    run.set_faults_of_disk(victim, DIRS[1], DiskFaults::default()).await;
    Ok(())
}
