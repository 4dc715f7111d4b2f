//! Has a partition's leader compare its log with the source's.

use ottla_base::{env::Env, errors::ErrorCode};
use ottla_net::messages::{
    ApiKey,
    generated::{
        alter_link::{AlterLinkRequest, request::LinkPartition},
        describe_links::response::DescribedLinkPartition,
        probe_link::{ProbeLinkRequest, ProbeLinkResponse, response::Comparison},
    },
};

use super::{Link, Operation, PATIENCE, State, settings::Settings};
use crate::{ClientError, batches::Place, check};

/// How much of each side one request compares.
const STEP_BYTES: i32 = 4 << 20;

/// The result of comparing a whole partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Verification {
    /// The offsets that both sides have.
    pub offsets: std::ops::Range<i64>,
    /// How many records and transaction markers are equal.
    pub records: i64,
    /// How many records cannot be compared, because compaction has changed their batch on one side.
    pub uncompared: i64,
    /// The digests of the source and of the target, as far as they were compared.
    pub digests: [u64; 2],
    /// The first offset of the first batch that differs.
    pub differs_at: Option<i64>,
}

impl<E: Env> Link<E> {
    /// Compares every batch of a partition that both sides have, up to the first difference. After a promotion, only what was
    /// copied counts.
    ///
    /// # Errors
    /// The partition has no leader, or the leader cannot read the source.
    pub async fn verify(&self, place: &Place) -> Result<Verification, ClientError> {
        let mut step = self.compare(&Settings::new(), place, 0, STEP_BYTES).await?;
        let mut total = Verification { offsets: step.first_offset..step.end_offset, ..Default::default() };
        loop {
            total.records += step.records;
            total.uncompared += step.uncompared;
            total.digests[0] = total.digests[0].wrapping_add(step.source_digest as u64);
            total.digests[1] = total.digests[1].wrapping_add(step.target_digest as u64);
            total.differs_at = Some(step.differs_at).filter(|offset| 0 <= *offset);
            if total.differs_at.is_some() || total.offsets.end.min(step.end_offset) <= step.next_offset {
                return Ok(total);
            }
            step = self.compare(&Settings::new(), place, step.next_offset, STEP_BYTES).await?;
        }
    }

    /// Finds the offset from which a stopped partition can follow again. Its records from there on are not the source's.
    ///
    /// # Errors
    /// Fails like [`verify`](Self::verify).
    pub async fn resync_offset(&self, partition: &DescribedLinkPartition) -> Result<i64, ClientError> {
        if State::of(partition) != State::Diverged {
            return Ok(partition.end_offset);
        }
        let verification = self.verify(&(partition.topic.clone(), partition.index)).await?;
        let offset = verification.differs_at.unwrap_or(verification.offsets.end);
        // If nothing differs, the source has lost the marker of a transaction, or the last batch cannot be compared.
        Ok(match partition.open_since {
            _ if offset < partition.end_offset => offset,
            open_since @ 0.. => open_since,
            _ => offset,
        })
    }

    /// Lets stopped partitions follow again, each from its [`resync_offset`](Self::resync_offset). Their records from there on
    /// are deleted, and any that the source has deleted are skipped.
    ///
    /// # Errors
    /// A partition's leader has changed since its status was taken, or there is no controller.
    pub async fn resync(&self, partitions: &[(DescribedLinkPartition, i64)]) -> Result<(), ClientError> {
        let decision = |(partition, offset): &(DescribedLinkPartition, i64)| LinkPartition {
            topic: partition.topic.clone(),
            index: partition.index,
            leader_epoch: partition.leader_epoch,
            offset: *offset,
            truncates: State::of(partition) == State::Diverged,
            ..Default::default()
        };
        let partitions = partitions.iter().map(decision).collect();
        self.send(&AlterLinkRequest { partitions, ..Operation::Resync.request(&self.name) }).await
    }

    /// Refuses an existing topic that has records, of which none is the source's.
    pub(super) async fn check_related(
        &self,
        settings: &Settings,
        topic: &str,
        partitions: i32,
    ) -> Result<(), ClientError> {
        let mut has_records = false;
        for place in (0..partitions).map(|index| (topic.into(), index)) {
            if 0 < self.compare(settings, &place, 0, 64 << 10).await?.records {
                return Ok(());
            }
            has_records |= self.client.list_offset(topic, place.1, -2).await?
                < self.client.list_offset(topic, place.1, -1).await?;
        }
        let why = format!(
            "this cluster has its own topic {topic}, with other records than the source's: delete it, or leave it out"
        );
        if has_records { Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, why)) } else { Ok(()) }
    }

    async fn compare(
        &self,
        settings: &Settings,
        place: &Place,
        offset: i64,
        max_bytes: i32,
    ) -> Result<Comparison, ClientError> {
        let request = ProbeLinkRequest {
            topic: Some(place.0.clone()),
            index: place.1,
            offset,
            max_bytes,
            ..self.probe(settings)
        };
        let ask = || async {
            let (leader, _) = self.client.leader(&place.0, place.1).await?;
            let response =
                leader.call(ApiKey::ProbeLink, &request).await.and_then(|response: ProbeLinkResponse| {
                    check(response.error_code, response.error_message.as_ref()).map(|()| response.comparison)
                });
            self.client.doubt(&place.0, response)
        };
        self.client.retry_for(PATIENCE, ask).await
    }
}
