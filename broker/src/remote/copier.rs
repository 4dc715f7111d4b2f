//! Copies segments into the bucket. All copies share one thread, so that their checksums hold up no request.

use std::{
    io,
    pin::Pin,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::{StreamExt, stream};
use ottla_core::remote::Manifest;
use ottla_core::{
    env::Env,
    log::upload::UploadRange,
    record::retain::first_record_offset,
    remote::{Fence, Segment},
    throttle::Throttle,
    types::Offset,
};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit, mpsc, oneshot};

use super::bucket::{Bucket, BucketError};
use crate::{controller::Common, storage::partition::Partition};

/// The most bytes of one disk read.
const READ_BYTES: usize = 1 << 20;
/// How often a copy that exceeds the rate asks again.
const THROTTLE_PAUSE: Duration = Duration::from_millis(50);

const SLOTS_MAX: usize = 1 << 16;

type Job = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A segment that is in the bucket.
pub(super) struct Copied {
    pub(super) segment: Segment,
    /// Some of its offsets have no record, as after compaction.
    pub(super) is_sparse: bool,
    pub(super) has_transactions: bool,
    /// The offset of the first batch's first record.
    pub(super) first_record: Offset,
    /// `None` if the batch has lost records, which it may still have on other replicas.
    pub(super) last_batch_crc: Option<u32>,
}

impl Copied {
    /// Returns `manifest` with this segment, if it continues that.
    pub(super) fn added_to(&self, manifest: &Manifest, is_linked: bool) -> Option<Manifest> {
        let mut next = manifest.with_segment(&self.segment)?;
        next.annotations.last_batch_crc = self.last_batch_crc;
        next.annotations.has_linked_transactions |= is_linked && self.has_transactions;
        Some(next)
    }
}

/// Why a segment was not copied.
pub(super) enum CopyError {
    Bucket(BucketError),
    Disk(io::Error),
    /// The broker stops, no longer leads, or has deleted the records.
    Obsolete,
}

/// The limits and the thread that a broker's uploads share.
pub(super) struct Copier<E: Env> {
    common: Common<E>,
    slots: Semaphore,
    /// The permits that `slots` has, including those in use.
    slot_count: Mutex<usize>,
    throttle: Mutex<Throttle>,
    /// The thread starts with the first copy.
    jobs: OnceLock<mpsc::UnboundedSender<Job>>,
}

impl<E: Env> Copier<E> {
    pub(super) fn new(common: &Common<E>) -> Arc<Copier<E>> {
        Arc::new(Copier {
            common: common.clone(),
            slots: Semaphore::new(0),
            slot_count: Mutex::default(),
            throttle: Mutex::default(),
            jobs: OnceLock::new(),
        })
    }

    /// Waits for the right to copy. A copy holds about two parts in memory, so this bounds the memory of all.
    pub(super) async fn slot(&self) -> SemaphorePermit<'_> {
        loop {
            self.grow_slots();
            let permit = self.slots.acquire().await.expect("the semaphore is never closed");
            let mut count = self.slot_count.lock();
            if *count <= self.wanted_slots() {
                return permit;
            }
            *count -= 1;
            permit.forget();
        }
    }

    fn wanted_slots(&self) -> usize {
        self.common
            .settings
            .latest()
            .remote
            .as_ref()
            .map_or(1, |config| config.uploads_max)
            .clamp(1, SLOTS_MAX)
    }

    fn grow_slots(&self) {
        let mut count = self.slot_count.lock();
        let more = self.wanted_slots().saturating_sub(*count);
        *count += more;
        self.slots.add_permits(more);
    }

    /// Uploads `range` under `fence`. The segment counts only once a manifest with it is committed.
    pub(super) async fn copy(
        self: &Arc<Self>,
        bucket: Arc<Bucket<E>>,
        partition: Arc<Partition<E>>,
        fence: Fence,
        range: UploadRange<E::Disk>,
    ) -> Result<Copied, CopyError> {
        let (this, (sender, result)) = (self.clone(), oneshot::channel());
        let job: Job = Box::pin(async move {
            let copied = this.copy_here(&bucket, &partition, fence, range).await;
            sender.send(copied).ok();
        });
        self.jobs.get_or_init(|| self.start()).send(job).ok();
        result.await.unwrap_or(Err(CopyError::Obsolete))
    }

    fn start(&self) -> mpsc::UnboundedSender<Job> {
        let (sender, mut receiver) = mpsc::unbounded_channel::<Job>();
        let jobs = stream::poll_fn(move |cx| receiver.poll_recv(cx));
        // At a lower priority, a busy broker would fill its disk.
        self.common.env.spawn_apart("uploads", jobs.for_each_concurrent(None, std::convert::identity));
        sender
    }

    async fn copy_here(
        &self,
        bucket: &Bucket<E>,
        partition: &Partition<E>,
        fence: Fence,
        mut range: UploadRange<E::Disk>,
    ) -> Result<Copied, CopyError> {
        let dir = self.common.replicas.dir_of(partition).ok_or(CopyError::Obsolete)?;
        let read_bytes = bucket.part_bytes().min(READ_BYTES) as u64;
        let mut upload = bucket.begin_segment(partition.id(), fence);
        upload.trust_checksums();
        let mut is_sparse = false;
        let mut has_transactions = false;
        let mut first_record = None;
        let mut last_batch_crc = None;
        let producers = loop {
            let read = dir.unless_offline(range.next_batches(read_bytes)).await;
            let batches = match read {
                _ if self.is_obsolete(partition, fence, &range) => break Err(CopyError::Obsolete),
                None => break Err(CopyError::Obsolete),
                Some(Ok(batches)) => batches,
                Some(Err(e)) => {
                    partition.uploads().read_failed(&range, &e);
                    break Err(CopyError::Disk(e));
                }
            };
            if batches.is_empty() {
                let mut snapshot = dir.unless_offline(range.producer_snapshot()).await;
                // The state may be replayed from earlier segments, which retention can delete during the upload.
                if matches!(&snapshot, Some(Err(e)) if e.kind() == io::ErrorKind::NotFound) {
                    let Some(current) = partition.uploads().producers_at(range.end) else {
                        break Err(CopyError::Obsolete);
                    };
                    snapshot = dir.unless_offline(current.snapshot()).await;
                }
                break match snapshot {
                    Some(snapshot) if !self.is_obsolete(partition, fence, &range) => {
                        snapshot.map_err(CopyError::Disk)
                    }
                    _ => Err(CopyError::Obsolete),
                };
            }
            for (_, batch) in ottla_core::record::batch::batches(&batches) {
                is_sparse |= batch.is_sparse();
                first_record.get_or_insert_with(|| first_record_offset(&batch));
                last_batch_crc = (!batch.is_sparse()).then(|| batch.crc());
                has_transactions |= batch.is_transactional();
            }
            while !self.admits(batches.len() as u64) {
                self.common.env.sleep(THROTTLE_PAUSE).await;
            }
            if let Err(error) = upload.push(batches).await {
                break Err(CopyError::Bucket(error));
            }
        };
        match producers {
            Ok(producers) => {
                let segment = upload
                    .finish(range.aborted, producers)
                    .await
                    .map_err(CopyError::Bucket)?
                    .with_arrival(range.arrived_at);
                let first_record = first_record.unwrap_or(range.start);
                Ok(Copied { segment, is_sparse, has_transactions, first_record, last_batch_crc })
            }
            Err(error) => {
                upload.abort().await;
                Err(error)
            }
        }
    }

    fn is_obsolete(&self, partition: &Partition<E>, fence: Fence, range: &UploadRange<E::Disk>) -> bool {
        self.common.stopping.is_cancelled() || !partition.uploads().is_current(fence.epoch, range)
    }

    /// Counts bytes against `remote.log.manager.copy.max.bytes.per.second`, unless that rate is exceeded.
    fn admits(&self, bytes: u64) -> bool {
        let rate = self.common.settings.latest().remote.as_ref().and_then(|config| config.copy_bytes_per_s);
        let Some(rate) = rate else { return true };
        let (mut throttle, now) = (self.throttle.lock(), self.common.env.now());
        let is_admitted = !throttle.is_exceeded(now, rate);
        if is_admitted {
            throttle.count(now, bytes, rate);
        }
        is_admitted
    }
}
