//! Finds the keys that a copy still has because their tombstones were compacted away before they were copied.
//!
//! The partition is paused meanwhile. Otherwise a key could come back in the source and be copied before it is deleted.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use ottla_base::{
    env::Env,
    record::{BatchBuilder, Codec},
};
use ottla_client::{
    ClientError,
    batches::{
        Place, Scanner,
        keys::{Extent, KeyState, Latest, Verdict, compare_keys},
    },
};
use tokio::sync::oneshot;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::{
    flow::Flow,
    formats::{Fork, Position},
};

const STEP_BYTES: i32 = 1 << 20;

/// The keys that only the copy has.
pub(super) struct StaleKeys {
    pub(super) keys: Vec<Bytes>,
    /// There are too many to handle at once.
    pub(super) has_more: bool,
    /// The source has deleted them all. Otherwise some may have expired there, or come from another writer.
    pub(super) are_deleted: bool,
}

/// A running comparison. Dropping it ends that.
pub(super) struct KeyCheck {
    pub(super) place: Place,
    outcome: oneshot::Receiver<Result<StaleKeys, String>>,
    _guard: DropGuard,
}

impl KeyCheck {
    /// `position` is committed.
    pub(super) fn start<E: Env>(
        flow: &Arc<Flow<E>>,
        place: Place,
        copy: Place,
        position: Position,
    ) -> KeyCheck {
        let ((sender, outcome), stopping) = (oneshot::channel(), CancellationToken::new());
        let (own, source, guard) = (flow.clone(), place.clone(), stopping.clone().drop_guard());
        flow.env().spawn("mirror-keys", async move {
            if let Some(found) =
                stopping.run_until_cancelled(Box::pin(find(&own, source, copy, position))).await
            {
                _ = sender.send(found.map_err(|e| e.to_string()));
            }
        });
        KeyCheck { place, outcome, _guard: guard }
    }

    pub(super) fn outcome(&mut self) -> Option<Result<StaleKeys, String>> {
        self.outcome.try_recv().ok()
    }
}

async fn find<E: Env>(
    flow: &Flow<E>,
    place: Place,
    copy: Place,
    position: Position,
) -> Result<StaleKeys, ClientError> {
    let (_turn, config) = (flow.comparing.lock().await, flow.config());
    // Without a marker, the records of its transaction would seem to be missing.
    let has_markers = !flow.source.may_omit_markers(&place.0).await?;
    let mut source = Scanner::new(flow.source.clone(), place, position.lineage.source_id, STEP_BYTES);
    let mut copy = Scanner::new(flow.target.clone(), copy, position.lineage.target_id, STEP_BYTES);
    let Fork { common_end, own_end } = position.lineage.fork;
    // The present leader may still have a tombstone that the one from which the mirror read had removed.
    let is_missed = |latest: Latest| latest.value.is_none() && latest.committed_at < position.next;
    let rule = |KeyState { source, copy, .. }: &KeyState, _: &Extent| match copy {
        Some(own)
            if source.is_none_or(is_missed)
                && own.value.is_some()
                && !(common_end..own_end).contains(&own.offset) =>
        {
            Verdict::Different
        }
        _ => Verdict::Equal,
    };
    let compared = compare_keys(&mut source, &mut copy, !config.read_committed, &rule).await?;
    let Extent { source: offsets, copy_stable, .. } = &compared.extent;
    // A leader that was replaced may serve an old state, and a transaction's markers follow its commit.
    if offsets.end < position.next || position.last.is_some_and(|last| *copy_stable <= last.target) {
        return Err(ClientError::Misuse("a side is behind the position".into()));
    }
    let is_shared = |state: &KeyState| state.copy.is_some_and(|own| own.offset < common_end);
    let has_one_writer =
        !config.policy.is_identity || compared.differences.iter().all(|(_, state)| is_shared(state));
    Ok(StaleKeys {
        are_deleted: has_markers && has_one_writer && offsets.start == 0 && !position.has_extras,
        has_more: compared.has_more,
        keys: compared.differences.into_iter().map(|(key, _)| key).collect(),
    })
}

impl StaleKeys {
    /// Batches of at most `max_bytes` that delete the keys.
    pub(super) fn tombstones(&self, max_bytes: usize, now_ms: i64) -> Vec<BytesMut> {
        let mut builders: Vec<BatchBuilder> = Vec::new();
        for key in &self.keys {
            if builders
                .last()
                .is_none_or(|last| max_bytes < last.size() + BatchBuilder::size_of(Some(key), None, &[]))
            {
                builders.push(BatchBuilder::new(Codec::None));
            }
            builders.last_mut().expect("one was just added").push(now_ms, Some(key), None, &[]);
        }
        builders.iter().map(|builder| builder.build().into()).collect()
    }

    /// Says what an operator can do, for the source's `topic`.
    pub(super) fn describe(&self, topic: &str) -> String {
        let (count, more) = (self.keys.len(), if self.has_more { " or more" } else { "" });
        let example = self
            .keys
            .first()
            .map(|key| key[..key.len().min(60)].escape_ascii().to_string())
            .unwrap_or_default();
        format!(
            "the copy has {count}{more} keys that the source lacks, such as \"{example}\", and may have missed their tombstones. To \
             delete them, restart the mirror once with --repair {topic}; to keep them, with --resume {topic}"
        )
    }
}
