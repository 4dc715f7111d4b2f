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

use super::{
    Link, Operation, PATIENCE, State,
    inquiry::{Inquiry, KeyReport},
    settings::Settings,
};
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
    /// The first offset of a batch that differs, or of a record that makes a key differ.
    pub differs_at: Option<i64>,
    /// The comparison of the keys, and what each side has beyond `offsets`. Brokers of 0.2.0 report none.
    pub keys: Option<KeyReport>,
}

/// What a resync does to a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResyncPlan {
    /// The partition's records from this offset on are not known to be the source's.
    pub offset: i64,
    /// All its records are deleted and copied again. Compaction may have removed earlier ones in favour of those from `offset` on.
    pub copies_again: bool,
}

impl<E: Env> Link<E> {
    /// Compares every batch of a partition that both sides have, up to the first difference. If the partition is compacted, it
    /// also compares the latest record of every key. After a promotion, only what was copied counts.
    ///
    /// # Errors
    /// The partition has no leader, or the leader cannot read the source.
    pub async fn verify(&self, place: &Place) -> Result<Verification, ClientError> {
        let batches = self.verify_batches(place).await?;
        let keys = self.compare_keys(place).await?;
        let key_offset = keys.as_ref().and_then(|keys| Some(keys.first_difference.as_ref()?.0));
        Ok(Verification {
            differs_at: batches.differs_at.into_iter().chain(key_offset).min(),
            keys,
            ..batches
        })
    }

    async fn compare_keys(&self, place: &Place) -> Result<Option<KeyReport>, ClientError> {
        let number = self.client.env().random_u64() as i64;
        let request = Inquiry::Keys(place.clone(), number).request(&self.name);
        loop {
            let response = self.ask_leader(place, &request).await?;
            if response.error_code != 0 {
                return Ok(None);
            }
            if let Some(report) = response.topics.first() {
                return KeyReport::of(report).ok_or(ClientError::Decode).map(Some);
            }
        }
    }

    async fn verify_batches(&self, place: &Place) -> Result<Verification, ClientError> {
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
        Ok(self.plan_resync(partition).await?.offset)
    }

    /// The same, and whether the partition is copied again.
    ///
    /// # Errors
    /// Fails like [`verify`](Self::verify).
    pub async fn plan_resync(&self, partition: &DescribedLinkPartition) -> Result<ResyncPlan, ClientError> {
        match State::of(partition) {
            State::Diverged => {}
            State::Incomplete => return Ok(ResyncPlan { offset: 0, copies_again: true }),
            _ => return Ok(ResyncPlan { offset: partition.end_offset, copies_again: false }),
        }
        let verification = self.verify(&(partition.topic.clone(), partition.index)).await?;
        // If the source has deleted all that could be compared, none of the records here is known to be the source's.
        let unknown =
            verification.keys.as_ref().filter(|_| verification.records == 0).map(|keys| keys.target.start);
        let offset = verification
            .differs_at
            .or(unknown)
            .unwrap_or(verification.offsets.end)
            .min(verification.offsets.end);
        // If nothing differs, the source has lost the marker of a transaction, or the last batch cannot be compared.
        let offset = match partition.open_since {
            _ if offset < partition.end_offset => offset,
            open_since @ 0.. => open_since,
            _ => offset,
        };
        Ok(ResyncPlan { offset, copies_again: verification.keys.is_some_and(|keys| keys.is_compacted) })
    }

    /// Lets stopped partitions follow again, each from its [`resync_offset`](Self::resync_offset). Their records from there on
    /// are deleted, and any that the source has deleted are skipped. A compacted partition is copied again from its start.
    ///
    /// # Errors
    /// A partition's leader has changed since its status was taken, or there is no controller.
    pub async fn resync(&self, partitions: &[(DescribedLinkPartition, i64)]) -> Result<(), ClientError> {
        let decision = |(partition, offset): &(DescribedLinkPartition, i64)| LinkPartition {
            topic: partition.topic.clone(),
            index: partition.index,
            leader_epoch: partition.leader_epoch,
            offset: *offset,
            truncates: matches!(State::of(partition), State::Diverged | State::Incomplete),
            ..Default::default()
        };
        let partitions = partitions.iter().map(decision).collect();
        self.send(&AlterLinkRequest { partitions, ..Operation::Resync.request(&self.name) }).await
    }

    /// Refuses an existing topic if its first batches differ from the source's, and none is equal. Where nothing can be
    /// compared, each partition's leader decides.
    pub(super) async fn check_related(
        &self,
        settings: &Settings,
        topic: &str,
        partitions: i32,
    ) -> Result<(), ClientError> {
        let mut differs = false;
        for place in (0..partitions).map(|index| (topic.into(), index)) {
            let first = self.compare(settings, &place, 0, 64 << 10).await?;
            if 0 < first.records {
                return Ok(());
            }
            differs |= 0 <= first.differs_at;
        }
        let why = format!(
            "this cluster has its own topic {topic}, with other records than the source's: delete it, or leave it out"
        );
        if differs { Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, why)) } else { Ok(()) }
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
        Ok(self.ask_leader(place, &request).await?.comparison)
    }

    /// The response has an error code only if a broker of 0.2.0 has refused an inquiry.
    async fn ask_leader(
        &self,
        place: &Place,
        request: &ProbeLinkRequest,
    ) -> Result<ProbeLinkResponse, ClientError> {
        let ask = || async {
            let (leader, _) = self.client.leader(&place.0, place.1).await?;
            let response =
                leader.call(ApiKey::ProbeLink, request).await.and_then(|response: ProbeLinkResponse| {
                    match check(response.error_code, response.error_message.as_ref()) {
                        Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _))
                            if Inquiry::of(request).is_some() =>
                        {
                            Ok(response)
                        }
                        checked => checked.map(|()| response),
                    }
                });
            self.client.doubt(&place.0, response)
        };
        self.client.retry_for(PATIENCE, ask).await
    }
}
