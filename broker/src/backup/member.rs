//! A broker's part in a restore point: it holds back its commits, and reports the partitions and groups that it leads.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_core::{
    controller::Image,
    env::Env,
    errors::ErrorCode,
    types::{Offset, PartitionId, PartitionIndex, Uuid},
};
use ottla_net::{
    messages::generated::collect_restore_point::{
        CollectRestorePointRequest, CollectRestorePointResponse, response::LedCoordinator,
    },
    wire::Str,
};
use prost::Message as _;

use super::point::{GroupOffset, GroupPositions, PartitionPosition, Positions};
use super::producers;
use crate::{
    controller::Common,
    coordinators::{
        groups::Groups,
        shard::{Drivable, ShardDriver},
        share_state::StateClient,
        transactions::Transactions,
    },
    remote::Remote,
    storage::partition::Partition,
};

/// The longest time for which a restore point can hold back a commit's markers.
pub(super) const HOLD_MAX: Duration = Duration::from_millis(1_500);
/// Other tasks may run after this many partitions.
const PARTITIONS_AT_ONCE: usize = 256;

#[derive(Clone, Copy)]
pub(super) enum Step {
    Hold = 0,
    Read = 1,
    Release = 2,
}

pub(crate) struct Member<E: Env> {
    pub(crate) common: Common<E>,
    pub(crate) remote: Arc<Remote<E>>,
    pub(crate) groups: Arc<Groups<E>>,
    pub(crate) share_states: Arc<StateClient<E>>,
    pub(crate) transactions: Arc<Transactions<E>>,
}

fn led<E: Env, S: Drivable>(driver: &Arc<ShardDriver<E, S>>) -> LedCoordinator {
    let partition = driver.partition();
    LedCoordinator {
        topic: Str::from(partition.topic.as_str()),
        index: partition.index.0,
        leader_epoch: driver.epoch().0,
    }
}

fn group_offset(id: PartitionId, offset: i64, metadata: &str) -> GroupOffset {
    GroupOffset {
        topic_id: id.topic.0.to_vec(),
        index: id.index.0,
        offset,
        metadata: metadata.to_owned(),
        finished: Vec::new(),
    }
}

impl<E: Env> Member<E> {
    pub(crate) async fn step(&self, request: &CollectRestorePointRequest) -> CollectRestorePointResponse {
        let mut response = CollectRestorePointResponse::default();
        if let Err(why) = self.try_step(request, &mut response).await {
            response.error_code = ErrorCode::CoordinatorNotAvailable.code();
            response.error_message = Some(Str::from(why.as_str()));
        }
        response
    }

    async fn try_step(
        &self,
        request: &CollectRestorePointRequest,
        response: &mut CollectRestorePointResponse,
    ) -> Result<(), String> {
        match request.step {
            step if step == Step::Hold as i8 => {
                // A coordinator that starts after this list was made shows at the release.
                response.coordinators = self.transactions.start_all().iter().map(led).collect();
                self.transactions.hold_commits(request.round, HOLD_MAX).await?;
            }
            step if step == Step::Read as i8 => {
                let image = self.common.replicas.image();
                // Groups come first, so that they are rarely ahead of their partitions.
                let groups = self.groups(&image, &mut response.coordinators).await?;
                let positions = Positions {
                    partitions: self.partitions(&image).await?,
                    groups,
                    unsaved_transactional: Vec::new(),
                    producers: producers::report(self, &image).await,
                };
                response.positions = positions.encode_to_vec().into();
            }
            step if step == Step::Release as i8 => {
                response.coordinators = self.transactions.start_all().iter().map(led).collect();
                let is_sealed = self.transactions.gate.open(request.round);
                ottla_core::planted!("remote/restore-point-ignores-commits", return Ok(()););
                if !is_sealed {
                    return Err("a transaction was committed while the partitions were read".into());
                }
            }
            step => return Err(format!("step {step} is not known")),
        }
        match self.common.channel.reach.is_deposed() {
            true => Err("it has lost contact with the controller".into()),
            false => Ok(()),
        }
    }

    async fn partitions(&self, image: &Image) -> Result<Vec<PartitionPosition>, String> {
        let Common { env, replicas, channel, .. } = &self.common;
        let mut positions = Vec::new();
        for topic in image.topics().filter(|topic| self.remote.uploads(topic)) {
            for (index, _) in topic.indexed().filter(|(_, partition)| partition.leader == Some(channel.node))
            {
                let position = match replicas.find_by_id(topic.id, index) {
                    Some(partition) => self.position(&partition).await,
                    None => Err(ErrorCode::NotLeaderOrFollower),
                };
                positions.push(position.map_err(|code| format!("{}-{index}: {code}", topic.name))?);
                if positions.len().is_multiple_of(PARTITIONS_AT_ONCE) {
                    env.yield_now().await;
                }
            }
        }
        Ok(positions)
    }

    async fn position(&self, partition: &Partition<E>) -> Result<PartitionPosition, ErrorCode> {
        partition.note_asked();
        // This may wait, so it comes first: the offsets and the producers must be of one moment.
        let status = self.remote.status(partition).await;
        let positions = partition.positions()?;
        if !positions.is_current {
            return Err(ErrorCode::OffsetNotAvailable);
        }
        let status = status.ok_or(ErrorCode::OffsetNotAvailable)?;
        let has_transactional_producer = !producers::transactional(partition)?.is_empty();
        // The partition forgets a producer that has been idle for this long.
        let forgotten_before =
            self.common.env.wall().0 - self.common.settings.latest().producer_expiration_ms;
        let may_have_forgotten = status.oldest_pending.is_some_and(|oldest| oldest.0 <= forgotten_before);
        Ok(PartitionPosition {
            topic_id: partition.id().topic.0.to_vec(),
            index: partition.index.0,
            start: positions.log_start.0,
            end: positions.high_watermark.0,
            leader_epoch: positions.epoch.0,
            has_transactions: has_transactional_producer || may_have_forgotten,
            uploaded_end: status.uploaded_end.unwrap_or(Offset(0)).0,
            is_compacted: partition.config().is_some_and(|config| config.compact),
            compacted_to: self
                .remote
                .view(partition)
                .map_or(0, |view| view.manifest.annotations.compacted_to),
            is_linked: partition.follows_link(),
            pending_since_ms: status.oldest_pending.map(|since| since.0),
            is_paused: partition.tiering().is_copy_disabled,
        })
    }

    /// The partition that an offset was committed for, unless its topic is not uploaded or has been replaced.
    fn uploaded_partition(
        &self,
        image: &Image,
        name: &str,
        index: PartitionIndex,
        topic_id: Uuid,
    ) -> Option<PartitionId> {
        let topic = image.topic(name).filter(|topic| self.remote.uploads(topic))?;
        (topic_id == topic.id || topic_id == Uuid::ZERO).then_some(PartitionId { topic: topic.id, index })
    }

    async fn groups(
        &self,
        image: &Image,
        coordinators: &mut Vec<LedCoordinator>,
    ) -> Result<Vec<GroupPositions>, String> {
        let mut groups = Vec::new();
        for driver in self.groups.start_all() {
            coordinators.push(led(&driver));
            let found = self.look(&driver, |coordinator| {
                let (_, offsets) = coordinator.durable();
                for group in offsets.groups() {
                    let committed = offsets.of(group).into_iter().flatten();
                    let tiered = committed.filter_map(|((name, index), committed)| {
                        let id = self.uploaded_partition(image, name, *index, committed.topic_id)?;
                        Some(group_offset(id, committed.offset, &committed.metadata))
                    });
                    groups.push(GroupPositions {
                        group: group.to_owned(),
                        is_share_group: false,
                        offsets: tiered.collect(),
                    });
                }
            });
            found.await?;
        }
        self.share_states.shards.start_all();
        for driver in self.share_states.shards.running() {
            coordinators.push(led(&driver));
            let mut starts = BTreeMap::<Arc<str>, Vec<GroupOffset>>::new();
            let found = self.look(&driver, |states| {
                let is_wanted = |id: PartitionId| {
                    image.topic_by_id(id.topic).is_some_and(|topic| self.remote.uploads(topic))
                };
                for key in states.keys().filter(|key| is_wanted(key.partition)) {
                    let start = states.summary(key).start.map(|start| GroupOffset {
                        finished: states.finished(key),
                        ..group_offset(key.partition, start.0, "")
                    });
                    starts.entry(key.group.clone()).or_default().extend(start);
                }
            });
            found.await?;
            groups.extend(starts.into_iter().map(|(group, offsets)| GroupPositions {
                group: group.to_string(),
                is_share_group: true,
                offsets,
            }));
        }
        groups.retain(|group| !group.offsets.is_empty());
        Ok(groups)
    }

    async fn look<S: Drivable>(
        &self,
        driver: &ShardDriver<E, S>,
        look: impl FnOnce(&S),
    ) -> Result<(), String> {
        let partition = driver.partition();
        driver
            .inspect(look)
            .ok_or_else(|| format!("{}-{} is not loaded", partition.topic, partition.index))?;
        self.common.env.yield_now().await;
        Ok(())
    }
}
