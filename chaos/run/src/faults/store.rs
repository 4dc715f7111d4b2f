//! The faults of a run's object store.

use std::time::Duration;

use bytes::Bytes;
use ottla_core::remote::keys;
use ottla_sim::{
    World,
    objects::{Outage, SimBucket, StoreFaults},
};

use crate::{
    common::{hosts::name, settings::URL},
    plan::{StoreOutage, TieringPlan},
};

pub(crate) struct Store {
    bucket: SimBucket,
    plan: TieringPlan,
    is_out: bool,
    /// The key of the damaged object, and its original contents.
    damaged: Option<(String, Bytes)>,
    is_healed: bool,
}

impl Store {
    pub(crate) fn new(world: &World, plan: TieringPlan) -> Store {
        let (bucket, mut faults) = (world.bucket(URL), StoreFaults::default());
        let rate = |one_in: u64| 1_000_000_u64.checked_div(one_in).unwrap_or(0);
        faults.latency_max = Duration::from_millis(plan.latency_ms);
        faults.slow = rate(plan.slow_one_in);
        faults.fails = rate(plan.failed_one_in);
        faults.throttles = rate(plan.throttled_one_in);
        faults.loses_response = rate(plan.lost_one_in);
        faults.applies_late = rate(plan.late_one_in);
        faults.cuts_body = rate(plan.cut_one_in);
        faults.short_pages = if plan.odd_listings { rate(2) } else { 0 };
        faults.lists_like_a_file_system = plan.odd_listings;
        bucket.set_faults(faults);
        Store { bucket, plan, is_out: false, damaged: None, is_healed: false }
    }

    /// The node whose requests may fail now, or 0 for all.
    pub(crate) fn faulty_node(&self) -> Option<usize> {
        let mut at_random = self.plan;
        (at_random.outage_ms, at_random.damage_at_ms) = (0, 0);
        let is_for_all = at_random.has_store_faults() || self.damaged.is_some();
        is_for_all.then_some(0).or(self.is_out.then_some(self.plan.outage_node)).filter(|_| !self.is_healed)
    }

    /// The key of the object that is damaged now.
    pub(crate) fn damaged_key(&self) -> Option<&str> {
        self.damaged.as_ref().map(|(key, _)| key.as_str())
    }

    /// When the store's outage ends.
    pub(crate) fn outage_end(&self) -> Duration {
        let TieringPlan { outage_at_ms, outage_ms, .. } = self.plan;
        Duration::from_millis(if outage_ms == 0 { 0 } else { outage_at_ms + outage_ms })
    }

    /// Begins and ends the faults that are due.
    pub(crate) fn advance(&mut self, world: &World) {
        let TieringPlan { outage_at_ms, outage_ms, outage_node, damage_at_ms, .. } = self.plan;
        let now_ms = world.elapsed().as_millis() as u64;
        if self.is_healed {
            return;
        }
        if self.is_out != (outage_at_ms..outage_at_ms + outage_ms).contains(&now_ms) {
            self.is_out = !self.is_out;
            let outage = self.is_out.then_some(match self.plan.outage {
                StoreOutage::Silent => Outage::Silent,
                StoreOutage::Throttled => Outage::Throttled,
                StoreOutage::Denied => Outage::Denied,
                StoreOutage::NoBucket => Outage::NoBucket,
                _ => Outage::Refused,
            });
            match outage_node {
                0 => self.bucket.set_outage(outage),
                node => self.bucket.set_outage_of(&name(node), outage),
            }
        }
        if (1..=now_ms).contains(&damage_at_ms) && self.damaged.is_none() {
            self.damage(world);
        }
    }

    /// Corrupts a byte of a segment, an index or a page, if the bucket has one yet.
    fn damage(&mut self, world: &World) {
        let mut objects = self.bucket.objects(keys::TOPICS);
        objects.retain(|(key, _)| key.contains("/data/"));
        if !objects.is_empty() {
            let mut draws = world.draws("damaged object");
            let (key, body) = objects.swap_remove(draws.below(objects.len() as u64) as usize);
            self.bucket.corrupt(&key, draws.below(body.len() as u64));
            self.damaged = Some((key, body));
        }
    }

    /// Ends all faults, and puts the damaged object back.
    pub(crate) fn heal(&mut self) {
        self.is_healed = true;
        self.bucket.heal();
        if let Some((key, body)) = self.damaged.take().filter(|(key, _)| self.bucket.object(key).is_some()) {
            self.bucket.overwrite(&key, body);
        }
    }

    /// Returns all objects as the nodes wrote them, without the injected damage.
    pub(crate) fn objects(&self) -> Vec<(String, Bytes)> {
        let undamaged = |object: (String, Bytes)| {
            self.damaged.as_ref().filter(|(key, _)| *key == object.0).cloned().unwrap_or(object)
        };
        self.bucket.objects("").into_iter().map(undamaged).collect()
    }
}
