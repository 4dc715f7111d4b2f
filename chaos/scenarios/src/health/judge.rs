//! Asks the cluster what `ottla health` asks, and compares that with what clients see.

use std::time::Duration;

use ottla_admin::{
    health::{Condition, Severity},
    status::Status,
};
use ottla_chaos_run::run::scenario::Control;
use ottla_client::cluster_admin::Place;

use crate::{
    cluster::{PATIENCE, eventually, insist},
    disks::ledger::Ledger,
};

pub(super) struct Judge<'a> {
    pub(super) run: &'a Control,
    pub(super) ledger: &'a Ledger,
}

impl Judge<'_> {
    pub(super) async fn status(&self) -> Result<Status, String> {
        let (status, _) =
            insist(self.run.env(), "asking for the health", || Status::ask(&self.ledger.client)).await?;
        Ok(status)
    }

    /// HEALTH-2: within a time, a condition has this subject and one of these ids. Returns it.
    pub(super) async fn names(
        &self,
        subject: &str,
        ids: &[&str],
        within: Duration,
    ) -> Result<Condition, String> {
        let world = self.run.world();
        let deadline = world.elapsed() + within;
        loop {
            let is_late = world.elapsed() >= deadline;
            let all = self.status().await?.conditions();
            match all.iter().find(|condition| condition.subject == subject && ids.contains(&&*condition.id)) {
                Some(found) => return Ok(found.clone()),
                None if is_late => {
                    return Err(format!(
                        "HEALTH-2: health does not report {} of {subject}, but {:?}",
                        ids[0],
                        Vec::from_iter(all.iter().map(|other| &other.cause))
                    ));
                }
                None => world.sleep(Duration::from_secs(1)).await,
            }
        }
    }

    /// The same, and the condition fails the check.
    pub(super) async fn fails_for(
        &self,
        subject: &str,
        ids: &[&str],
        within: Duration,
    ) -> Result<(), String> {
        let found = self.names(subject, ids, within).await?;
        if found.severity() == Severity::Warning {
            Err(format!("HEALTH-2: health only warns that {}", found.cause))
        } else {
            Ok(())
        }
    }

    /// HEALTH-3: without a fault, health passes.
    pub(super) async fn passes_again(&self) -> Result<(), String> {
        let passes = eventually(self.run.env(), async || {
            let status = self.status().await?;
            let is_complete = status.brokers.len() == self.run.plan().nodes;
            // The topic with sole replicas is a risk that stays.
            if is_complete && status.is_well() && status.problems().is_empty() {
                Ok(())
            } else {
                Err(status.gravest().unwrap_or_default())
            }
        });
        passes.await.map_err(|why| {
            format!("HEALTH-3: health does not pass again: {}", why.trim_start_matches("STUCK: "))
        })
    }

    pub(super) fn places(&self, topic: &str) -> Vec<Place> {
        self.ledger.places().into_iter().filter(|(name, _)| name == topic).collect()
    }

    /// Each partition of a topic takes a record within a time, or else the rule with this id is broken.
    pub(super) async fn serves(&self, id: &str, topic: &str, within: Duration) -> Result<(), String> {
        self.ledger
            .time_writes(&self.places(topic), 1, within)
            .await
            .map(drop)
            .map_err(|why| why.replace("DIRS-5", id))
    }

    /// HEALTH-4: the median time for a write to each partition of a topic is below a limit.
    pub(super) async fn is_fast(&self, topic: &str, limit: Duration) -> Result<(), String> {
        let mut times = self.ledger.time_writes(&self.places(topic), 9, PATIENCE).await?;
        times.sort();
        if times[times.len() / 2] <= limit {
            Ok(())
        } else {
            Err(format!("HEALTH-4: writes to {topic} still take {times:.0?}"))
        }
    }
}
