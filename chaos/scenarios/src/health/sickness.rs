//! Makes one broker, disk or link sick, or all of them.

use std::{cell::Cell, collections::BTreeSet, convert::Infallible, time::Duration};

use futures_util::future::{Either, select};
use ottla_admin::health::Condition;
use ottla_chaos_plan::Fault;
use ottla_core::collect::{CollectTree, FromItems};
use ottla_sim::{disk::DiskFaults, draw::Stream};

use super::{DIRS, PAIRS, REPLICATED, SINGLE, judge::Judge};
use crate::features::Features;

/// The time to get around a slow node, and around a cut or a hung disk. A producer's request may have to time out first.
const SLOW_MAX: Duration = Duration::from_secs(20);
const BLOCKED_MAX: Duration = Duration::from_secs(7);

/// The time of a write that waits for no sick node.
const FAST: Duration = Duration::from_millis(100);

const SECOND: Duration = Duration::from_secs(1);

struct Sickness<'a> {
    judge: &'a Judge<'a>,
    kind: &'a str,
    /// One broker, or all.
    victims: BTreeSet<usize>,
    /// The other end of a bad link.
    peer: usize,
    dir: &'static str,
    is_on: Cell<bool>,
}

pub(super) async fn strike(judge: &Judge<'_>, draws: &mut Stream) -> Result<(), String> {
    let Judge { run, .. } = judge;
    let plan = run.plan();
    let kind = plan.word("fault");
    let course =
        if ["slow_disk", "stutter", "lossy"].contains(&kind) { plan.word("course") } else { "lasting" };
    let victim = draws.range(1, plan.nodes as u64) as usize;
    let sickness = Sickness {
        judge,
        kind,
        victims: if course == "uniform" { run.brokers().collect_tree() } else { [victim].into() },
        peer: (victim + draws.below(plan.nodes as u64 - 1) as usize) % plan.nodes + 1,
        dir: DIRS[if kind == "full_disk" { 1 } else { draws.below(2) as usize }],
        is_on: false.into(),
    };
    // Each broker needs a few seconds to learn its usual round trips.
    run.world().sleep(Duration::from_millis(draws.range(2_000, 3_000))).await;
    run.note(&plan.host(victim), format_args!("meets the fault {kind} ({course})"));
    let mut slow = sickness.victims.clone();
    slow.extend((kind == "lossy_link").then_some(sickness.peer));
    // Without demotion, a slow node may hold up any partition.
    slow.extend(run.brokers().filter(|_| !plan.is_on("demotion")));
    run.set_slow(slow).await;
    let check = async {
        match course {
            "flapping" => sickness.flap(draws).await,
            "uniform" => sickness.overload().await,
            _ => sickness.last(victim).await,
        }
    };
    match select(Box::pin(check), select(Box::pin(sickness.watch_demotions()), Box::pin(sickness.stutter())))
        .await
    {
        Either::Left((result, _)) => result?,
        Either::Right((Either::Left((violation, _)), _)) => return Err(violation),
        Either::Right((Either::Right((never, _)), _)) => match never {},
    }
    sickness.set(false).await;
    run.world().sleep(3 * SECOND).await;
    run.set_slow(BTreeSet::new()).await;
    Ok(())
}

fn is_demotion(condition: &Condition) -> bool {
    condition.cause.ends_with("and is demoted") || condition.cause.contains("stays demoted")
}

impl Sickness<'_> {
    async fn set(&self, is_on: bool) {
        let run = self.judge.run;
        let sound = DiskFaults::default();
        self.is_on.set(is_on);
        for &victim in &self.victims {
            let faults = match self.kind {
                "slow_disk" | "hung_disk" | "full_disk" if !is_on => sound,
                "slow_disk" => DiskFaults { sync_max_us: 600_000, sync_hangs: 0, ..sound },
                "hung_disk" => DiskFaults {
                    syncs_from_ns: (run.world().elapsed() + 2 * BLOCKED_MAX).as_nanos() as u64,
                    ..sound
                },
                "full_disk" => DiskFaults { capacity_bytes: 0, ..sound },
                _ => {
                    self.set_links(victim, is_on);
                    continue;
                }
            };
            run.set_faults_of_disk(victim, self.dir, faults).await;
        }
    }

    fn set_links(&self, victim: usize, is_on: bool) {
        let run = self.judge.run;
        let peers = run.brokers().filter(|other| *other == self.peer || self.kind == "lossy");
        for (from, to) in
            peers.flat_map(|other| [(victim, other), (other, victim)]).filter(|(from, to)| from != to)
        {
            match self.kind {
                "lossy" | "lossy_link" => run.world().set_loss(
                    &run.plan().host(from),
                    &run.plan().host(to),
                    if is_on { 200_000 } else { 0 },
                ),
                "cut" if is_on => run.inject(Fault::Block { from, to, for_ms: SLOW_MAX.as_millis() as u64 }),
                _ => {}
            }
        }
    }

    async fn stutter(&self) -> Infallible {
        let run = self.judge.run;
        loop {
            for &node in self.victims.iter().filter(|_| self.kind == "stutter" && self.is_on.get()) {
                run.inject(Fault::Pause { node, for_ms: 800 });
            }
            run.world().sleep(Duration::from_millis(1_010)).await;
        }
    }

    /// HEALTH-5: only what is sick is demoted, and a flapping broker is not demoted again and again. Returns the violation.
    async fn watch_demotions(&self) -> String {
        let run = self.judge.run;
        let mut guilty = BTreeSet::from_items(self.victims.iter().map(ToString::to_string));
        // Either end of a bad link may be blamed for it.
        guilty.extend(["cut", "lossy_link"].contains(&self.kind).then(|| self.peer.to_string()));
        guilty.retain(|_| self.victims.len() == 1 && run.plan().is_on("demotion"));
        let mut was_demoted = false;
        let mut times = 0;
        loop {
            run.world().sleep(2 * SECOND).await;
            let demotions = match self.judge.status().await {
                Ok(status) => Vec::from_iter(status.conditions().into_iter().filter(is_demotion)),
                Err(violation) => return violation,
            };
            if let Some(needless) =
                demotions.iter().find(|one| !one.subject.split(' ').any(|word| guilty.contains(word)))
            {
                run.count("needless demotions", 1);
                return format!("HEALTH-5: a demotion is needless: {}", needless.cause);
            }
            if !std::mem::replace(&mut was_demoted, !demotions.is_empty()) && was_demoted {
                run.count("demotions", 1);
                times += 1;
            }
            if times > 3 {
                return format!(
                    "HEALTH-5: {} is demoted for the fourth time within a minute",
                    demotions[0].subject
                );
            }
        }
    }

    /// The subject of the condition that health must report, and its possible ids.
    fn expected(&self, victim: usize) -> (String, &'static [&'static str]) {
        let disk = format!("broker {victim} /{}", self.dir);
        let link = format!("brokers {} and {}", victim.min(self.peer), victim.max(self.peer));
        match self.kind {
            "slow_disk" => (disk, &["disk-slow"]),
            "hung_disk" => (disk, &["disk-hung"]),
            "full_disk" => (disk, &["disk-full"]),
            "stutter" => (format!("broker {victim}"), &["broker-starved"]),
            "lossy" => (format!("broker {victim}"), &["broker-slow", "broker-silent", "broker-fenced"]),
            "lossy_link" => (link, &["link-slow", "link-cut"]),
            _ => (link, &["link-cut"]),
        }
    }

    async fn last(&self, victim: usize) -> Result<(), String> {
        let judge @ Judge { run, .. } = self.judge;
        let (subject, ids) = self.expected(victim);
        let demotes = run.plan().is_on("demotion");
        self.set(true).await;
        match self.kind {
            // Without demotion, a broker that is cut off from the controller is simply fenced.
            "cut" if !demotes => run.world().sleep(SLOW_MAX).await,
            "cut" | "hung_disk" | "full_disk" => {
                judge.serves("HEALTH-4", REPLICATED, BLOCKED_MAX).await?;
                judge.fails_for(&subject, ids, BLOCKED_MAX).await?;
                if self.kind == "cut" {
                    judge.serves("HEALTH-6", SINGLE, BLOCKED_MAX).await?;
                }
            }
            _ => {
                judge.fails_for(&subject, ids, SLOW_MAX).await?;
                if demotes {
                    run.world().sleep(4 * SECOND).await;
                    judge.is_fast(REPLICATED, FAST).await?;
                }
                for topic in [PAIRS, SINGLE] {
                    judge.serves("HEALTH-6", topic, SLOW_MAX).await?;
                }
            }
        }
        run.count("lasting faults", 1);
        Ok(())
    }

    async fn flap(&self, draws: &mut Stream) -> Result<(), String> {
        let world = self.judge.run.world();
        let end = world.elapsed() + 45 * SECOND;
        let longest_ms = draws.range(2_000, 15_000);
        while world.elapsed() < end {
            self.set(!self.is_on.get()).await;
            world.sleep(Duration::from_millis(draws.range(longest_ms / 2, longest_ms))).await;
        }
        self.judge.run.count("flapping faults", 1);
        Ok(())
    }

    async fn overload(&self) -> Result<(), String> {
        let (subject, ids) = self.expected(1);
        self.set(true).await;
        self.judge.run.world().sleep(SLOW_MAX).await;
        self.judge.names(&subject, ids, SLOW_MAX).await?;
        self.judge.run.count("overloads", 1);
        Ok(())
    }
}
