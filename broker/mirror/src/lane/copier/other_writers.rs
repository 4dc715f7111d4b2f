//! Notices records that another producer has written into a copy.
//!
//! Their keys must not be deleted as stale. On the way back from a link, groups must not be moved past them either.

use ottla_base::{env::Env, record::batch::batches};
use ottla_client::{
    ClientError,
    batches::{Place, Scan, Scanner},
};

use super::Copier;
use crate::config::Start;

const STEP_BYTES: i32 = 256 << 10;

impl<E: Env> Copier<'_, E> {
    /// Looks at what lies between a partition's last batch and its new one, which was written at `base`.
    pub(super) async fn notice_other_writers(&mut self, place: &Place, base: i64) -> Result<(), ClientError> {
        let (config, partition) = (self.flow.config(), &self.partitions[place]);
        let (position, has_fork) = (partition.position, config.start == Start::TargetEnd);
        let own_end = position.lineage.fork.own_end;
        let after_last = position.last.map(|last| last.target + 1);
        let (from, markers) = match (partition.copy_end, after_last) {
            (Some(end), _) => (end, 0),
            (None, Some(end)) if own_end < end => (end, i64::from(self.writer.producer_id().is_some())),
            // What lies before is unknown, as after MirrorMaker.
            (None, None) if !has_fork || position.has_extras => return Ok(()),
            (None, _) => (own_end, 0),
        };
        if base <= from + markers || position.has_extras && !has_fork {
            return Ok(());
        }
        let copy = (partition.topic.target.clone(), place.1);
        let scanner = Scanner::new(self.flow.target.clone(), copy, position.lineage.target_id, STEP_BYTES);
        if !Box::pin(self.has_other_records(scanner, from, base)).await? {
            return Ok(());
        }
        if !position.has_extras {
            let effect =
                if has_fork { ". Groups that have not read its records resume at the switch" } else { "" };
            tracing::warn!(
                "{}: another producer has written to {}-{}{effect}",
                config.name(),
                partition.topic.target,
                place.1
            );
        }
        let position = &mut self.partitions.get_mut(place).expect("it was just read").position;
        position.has_extras = true;
        if has_fork {
            position.lineage.fork.own_end = base;
        }
        Ok(())
    }

    async fn has_other_records(
        &self,
        mut scanner: Scanner<E>,
        mut next: i64,
        end: i64,
    ) -> Result<bool, ClientError> {
        let own = self.writer.producer_id();
        while next < end {
            let (chunk, from) = (scanner.read(next).await?, next);
            for (_, batch) in batches(&chunk.records).take_while(|(_, batch)| batch.base_offset().0 < end) {
                if !batch.is_control()
                    && 0 < batch.record_count()
                    && (own.is_none() || batch.producer_id() != own)
                {
                    return Ok(true);
                }
                next = batch.last_offset().0 + 1;
            }
            if next <= from {
                break;
            }
        }
        Ok(false)
    }
}
