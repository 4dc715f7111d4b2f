//! Uploads a segment: its batches, in parts if they are many, and then its index.

use std::collections::VecDeque;

use bytes::Bytes;
use ottla_core::{
    env::{Env, objects::Upload},
    log::aborted::Aborted,
    record::{batch::batches, retain::trimmed},
    remote::{
        Entry, Fence, IndexBuilder, ObjectId, Segment,
        keys::{self, DataKind},
    },
    types::{Offset, PartitionId},
};

use super::{Bucket, BucketError, Operation, segments::SCANNED_BLOCKS};

/// A large object that is being written under a key that is used only once. After an error, or instead of
/// [`ObjectWriter::finish`], call [`ObjectWriter::abort`].
struct ObjectWriter<'a, E: Env> {
    bucket: &'a Bucket<E>,
    key: String,
    /// The bytes that have not been sent.
    pieces: VecDeque<Bytes>,
    buffered: usize,
    upload: Option<Box<dyn Upload>>,
}

impl<E: Env> ObjectWriter<'_, E> {
    /// Takes the next bytes, and sends the parts that more bytes follow.
    async fn push(&mut self, bytes: Bytes) -> Result<(), BucketError> {
        self.buffered += bytes.len();
        self.pieces.push_back(bytes);
        let part_bytes = self.bucket.part_bytes();
        while part_bytes < self.buffered {
            self.send_part(part_bytes).await?;
        }
        Ok(())
    }

    /// Sends the rest, and makes the object visible.
    async fn finish(mut self) -> Result<(), BucketError> {
        let bucket = self.bucket;
        if self.upload.is_none() {
            return bucket.create(&self.key, self.pieces.into()).await;
        }
        if let Err(error) = self.send_part(self.buffered).await {
            self.abort().await;
            return Err(error);
        }
        let upload = self.upload.take().expect("a part was sent");
        // A store may take long to join the parts, and the request cannot be repeated.
        let completed = bucket.attempts(Operation::Put, 0).last().once(upload.complete()).await;
        match completed {
            Ok(()) => Ok(()),
            // If only the response was lost, the object exists.
            Err(_) if bucket.get_range(&self.key, 0..1).await.is_ok() => Ok(()),
            Err(error) => Err(bucket.failed(Operation::Put, &self.key, &error)),
        }
    }

    /// Discards the parts that were sent, if the store can be reached.
    async fn abort(self) {
        if let Some(upload) = self.upload {
            self.bucket.attempts(Operation::Delete, 0).once(upload.abort()).await.ok();
        }
    }

    async fn send_part(&mut self, bytes: usize) -> Result<(), BucketError> {
        let (bucket, part) = (self.bucket, self.take(bytes));
        let key = self.key.as_str();
        let mut attempts = bucket.attempts(Operation::Put, 0);
        while self.upload.is_none() {
            let begun = attempts.run(bucket.store.begin_upload(key)).await.transpose();
            self.upload = begun.map_err(|error| bucket.failed(Operation::Put, key, &error))?;
        }
        let upload = self.upload.as_mut().expect("the upload has begun");
        let mut attempts = bucket.attempts(Operation::Put, bytes as u64);
        loop {
            if let Some(result) = attempts.run(upload.put_pieces(part.clone())).await {
                return result.map_err(|error| bucket.failed(Operation::Put, key, &error));
            }
        }
    }

    /// Takes the first bytes of the buffer, without a copy.
    fn take(&mut self, mut bytes: usize) -> Vec<Bytes> {
        self.buffered -= bytes;
        let mut taken = Vec::new();
        while bytes > 0
            && let Some(mut piece) = self.pieces.pop_front()
        {
            if piece.len() > bytes {
                self.pieces.push_front(piece.split_off(bytes));
            }
            bytes -= piece.len();
            taken.push(piece);
        }
        taken
    }
}

/// A segment that is being uploaded. After an error of [`SegmentUpload::push`], or instead of [`SegmentUpload::finish`],
/// call [`SegmentUpload::abort`].
pub(crate) struct SegmentUpload<'a, E: Env> {
    partition: PartitionId,
    id: ObjectId,
    writer: ObjectWriter<'a, E>,
    index: IndexBuilder,
}

impl<E: Env> SegmentUpload<'_, E> {
    /// See [`IndexBuilder::trust_checksums`].
    pub(crate) fn trust_checksums(&mut self) {
        self.index.trust_checksums();
    }

    /// Takes the segment's next bytes, which need not end with a batch. Checks every batch.
    pub(crate) async fn push(&mut self, bytes: Bytes) -> Result<(), BucketError> {
        // Checksums of a whole part would hold up the core's other tasks for a millisecond or more.
        for piece in bytes.chunks(super::BLOCK_BYTES) {
            self.index.push(piece)?;
            self.writer.bucket.env.yield_now().await;
        }
        self.writer.push(bytes).await
    }

    /// Completes both objects. `aborted` must include the transactions whose abort markers were pushed, and `producers`
    /// is the snapshot after the last batch. The segment counts only once a manifest with it is committed.
    pub(crate) async fn finish(
        self,
        aborted: Vec<Aborted>,
        producers: Vec<u8>,
    ) -> Result<Segment, BucketError> {
        self.finish_as(aborted, producers, false).await
    }

    pub(super) async fn finish_as(
        self,
        aborted: Vec<Aborted>,
        producers: Vec<u8>,
        is_gap: bool,
    ) -> Result<Segment, BucketError> {
        let SegmentUpload { partition, id, writer, index } = self;
        let bucket = writer.bucket;
        let index = match index.finish(aborted, producers) {
            Ok(index) => index,
            Err(bad) => {
                writer.abort().await;
                return Err(bad.into());
            }
        };
        writer.finish().await?;
        let (segment, object) = Segment::new(id, id, &index, bucket.env.wall(), is_gap);
        bucket.create(&keys::data(partition, DataKind::Index, id), vec![object]).await?;
        Ok(segment)
    }

    /// Discards the parts that were sent, if the store can be reached.
    pub(crate) async fn abort(self) {
        self.writer.abort().await;
    }
}

impl<E: Env> Bucket<E> {
    /// Starts to upload a segment under a new name, without a request.
    pub(crate) fn begin_segment(&self, partition: PartitionId, fence: Fence) -> SegmentUpload<'_, E> {
        let id = self.new_id(fence);
        let key = keys::data(partition, DataKind::Log, id);
        let writer = ObjectWriter { bucket: self, key, pieces: VecDeque::new(), buffered: 0, upload: None };
        SegmentUpload { partition, id, writer, index: IndexBuilder::new(self.block_bytes()) }
    }

    /// Uploads a verified copy of a segment of `source`, without the records below `start`.
    pub(crate) async fn copy_segment(
        &self,
        source: &Bucket<E>,
        partition: PartitionId,
        entry: &Entry,
        start: Offset,
        fence: Fence,
    ) -> Result<Segment, BucketError> {
        let index = source.index(partition, entry).await?;
        let mut upload = self.begin_segment(partition, fence);
        for run in index.blocks[index.block_at(start).unwrap_or(0)..].chunks(SCANNED_BLOCKS) {
            let pushed = match source.blocks(partition, entry, run).await {
                Ok(bytes) if run[0].start < start => upload.push(from_offset(&bytes, start)).await,
                Ok(bytes) => upload.push(bytes).await,
                Err(error) => Err(error),
            };
            if let Err(error) = pushed {
                upload.abort().await;
                return Err(error);
            }
        }
        Ok(upload
            .finish_as(index.aborted, index.producers, entry.is_gap)
            .await?
            .starting_at(start)
            .with_arrival(entry.arrived_at))
    }
}

/// Returns whole batches without their records below `start`.
fn from_offset(bytes: &Bytes, start: Offset) -> Bytes {
    let Some((at, first)) = batches(bytes).find(|(_, batch)| start <= batch.last_offset()) else {
        return Bytes::new();
    };
    let (batch, rest) = bytes[at..].split_at(first.size().expect("the batch is whole"));
    trimmed(batch, start).map_or_else(|| bytes.slice(at..), |batch| [&batch, rest].concat().into())
}
