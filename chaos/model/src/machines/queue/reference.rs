//! The reference model of a share partition: a plain entry for each record.

use ottla_core::{
    share::{
        config::ShareGroupConfig,
        partition::WriteId,
        state::{DeliveryState, StoredState},
    },
    types::Offset,
};

/// What is stored of a record.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(super) enum Durable {
    /// It is to be delivered, and was delivered so often.
    Available(i16),
    /// It has failed for good after so many deliveries, and waits for an operator.
    Blocked(i16),
    /// It waits for its dead letter.
    Archiving,
    Finished,
}

impl Durable {
    /// Returns what the share coordinator has for `offset`.
    pub(super) fn of(stored: &StoredState, offset: Offset, config: &ShareGroupConfig) -> Durable {
        if stored.start.is_some_and(|start| offset < start) {
            return Durable::Finished;
        }
        let Some(batch) = stored.batches.iter().find(|batch| (batch.first..=batch.last).contains(&offset))
        else {
            return Durable::Available(0);
        };
        match batch.state {
            DeliveryState::Available
                if config.blocks_on_failure && batch.delivery_count >= config.delivery_count_limit =>
            {
                Durable::Blocked(batch.delivery_count)
            }
            DeliveryState::Available | DeliveryState::Acquired => Durable::Available(batch.delivery_count),
            DeliveryState::Archiving => Durable::Archiving,
            DeliveryState::Acknowledged | DeliveryState::Archived => Durable::Finished,
        }
    }
}

#[derive(Clone, Copy, Hash)]
pub(super) struct Entry {
    /// It belongs to an aborted transaction. It must never be delivered, and is archived whenever a fetch passes it.
    pub(super) is_aborted: bool,
    /// What the next write stores.
    pub(super) state: Durable,
    /// The member that holds it, and the tick at which that lock ends.
    pub(super) holder: Option<(u8, u8)>,
    /// The write with its last change, until that is stored.
    pub(super) write: Option<WriteId>,
}

impl Entry {
    /// The number of its next delivery, if a fetch may acquire it now.
    pub(super) fn next_delivery(&self) -> Option<i16> {
        match self.state {
            Durable::Available(count)
                if !self.is_aborted && self.holder.is_none() && self.write.is_none() =>
            {
                Some(count + 1)
            }
            _ => None,
        }
    }

    pub(super) fn is_held_by(&self, member: u8) -> bool {
        self.holder.is_some_and(|(holder, _)| holder == member)
    }

    /// Whether its dead letter may be written.
    pub(super) fn needs_letter(&self) -> bool {
        self.state == Durable::Archiving && self.write.is_none()
    }

    pub(super) fn change(&mut self, state: Durable, write: WriteId) {
        (self.state, self.holder, self.write) = (state, None, Some(write));
    }

    pub(super) fn give_up(&mut self, config: &ShareGroupConfig, write: WriteId) {
        match self.state {
            Durable::Available(count) if config.blocks_on_failure => {
                self.change(Durable::Blocked(config.delivery_count_limit.max(count + 1)), write);
            }
            _ => self.archive(config, write),
        }
    }

    /// Retries or skips a blocked record.
    pub(super) fn resolve(&mut self, is_retry: bool, config: &ShareGroupConfig, write: WriteId) {
        match self.state {
            Durable::Blocked(count) if is_retry => self.change(Durable::Available(count), write),
            _ => self.archive(config, write),
        }
    }

    fn archive(&mut self, config: &ShareGroupConfig, write: WriteId) {
        self.change(
            if config.dead_letter_topic.is_some() { Durable::Archiving } else { Durable::Finished },
            write,
        );
    }

    /// Ends a delivery that has failed.
    pub(super) fn release(&mut self, config: &ShareGroupConfig, write: WriteId) {
        match self.state {
            Durable::Available(count) if count + 1 < config.delivery_count_limit => {
                self.change(Durable::Available(count + 1), write)
            }
            _ => self.give_up(config, write),
        }
    }
}
