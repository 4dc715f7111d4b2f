//! Chooses the slots of a connector's tasks. They are stored with it, so no other connector ever makes them move.

use ottla_base::env::Env;
use ottla_client::partitioner::partition_of;

use super::Worker;
use crate::{
    Result,
    store::configs::{Configs, Entry},
};

/// The slots of each worker.
pub(crate) struct Owners {
    count: i32,
    workers: Vec<Vec<i32>>,
}

/// The slot of a task. A connector that Kafka Connect has stored has none, and is placed by its name.
pub(super) fn slot_of(name: &str, entry: &Entry, task: usize, count: i32) -> i32 {
    let by_name = || (partition_of(name.as_bytes(), count as usize) + task as i32) % count;
    entry.slots.get(task).copied().filter(|slot| (0..count).contains(slot)).unwrap_or_else(by_name)
}

impl Owners {
    /// The slots for `wanted` tasks. Those that the connector has stay, and each new one goes to the least busy worker.
    pub(crate) fn place(&self, configs: &Configs, name: &str, wanted: usize) -> Vec<i32> {
        let own = configs.get(name).map_or(&[][..], |(_, entry)| &entry.slots);
        let others = configs.iter().filter(|(other, ..)| *other != name).flat_map(|(.., entry)| &entry.slots);
        let (mut slots, mut taken): (Vec<_>, Vec<_>) =
            (own.iter().copied().take(wanted).collect(), others.copied().collect());
        taken.extend(&slots);
        while slots.len() < wanted {
            let load = |some: &[i32]| taken.iter().filter(|slot| some.contains(slot)).count();
            // A worker that joins later takes a range of slots, or every other one. This order spreads tasks in both cases.
            let rank = |slot: &i32| (load(&[*slot]), slot * 16 % self.count);
            let worker = self.workers.iter().filter(|own| !own.is_empty()).min_by_key(|own| load(own));
            let slot = worker
                .and_then(|own| own.iter().copied().min_by_key(rank))
                .or((0..self.count).min_by_key(rank))
                .unwrap_or(0);
            slots.push(slot);
            taken.push(slot);
        }
        slots
    }
}

impl<E: Env> Worker<E> {
    /// Who owns which slots. During a rebalance that is not known, and tasks are spread over the slots alone.
    pub(crate) async fn owners(&self) -> Result<Owners> {
        let topic = self.config.topic("offset");
        let members = self
            .client
            .describe_group(self.config.group())
            .await
            .map(|group| group.members)
            .unwrap_or_default();
        let workers = members.into_iter().filter_map(|mut member| member.assigned.remove(topic)).collect();
        Ok(Owners {
            count: self.client.retry_for(super::LEAVE_WITHIN, || self.client.partitions(topic)).await?,
            workers,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_are_spread_over_present_and_future_workers() {
        let place = |workers| Owners { count: 25, workers }.place(&Configs::default(), "a", 4);
        let below = |slots: &[i32], end| slots.iter().filter(|slot| **slot < end).count();
        assert_eq!(below(&place(vec![(0..3).collect(), (3..25).collect()]), 3), 2);
        let alone = place(vec![(0..25).collect()]);
        assert!((1..4).contains(&below(&alone, 13)), "{alone:?}");
        assert!((1..4).contains(&alone.iter().filter(|slot| *slot % 2 == 0).count()), "{alone:?}");
    }
}
