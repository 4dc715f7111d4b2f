//! The topics that a linked topic continues, through one or more switches.

use ottla_base::types::Uuid;

use super::source_epochs::SourceEpochs;
use crate::position::LogPosition;

/// The limits of an [`Origin::lineage`].
const ANCESTORS_MAX: usize = 8;
const LINEAGE_MAX_BYTES: usize = 30_000;
/// The numbers of epochs that a lineage has for each partition. The first that fits is used.
const EPOCH_COUNTS: [usize; 4] = [16, 4, 2, 0];

/// Where a linked or promoted topic was copied from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// The id that the topic has in the link's source.
    pub source_id: Uuid,
    /// For each partition, the offset below which it had the source's records at the promotion, or -1 if that is unknown.
    pub copied_ends: Vec<i64>,
    /// For each partition, the last leader epoch in which it got the source's records, or -1 if it may have others.
    pub copied_epochs: Vec<i32>,
    /// For each partition, the leader epochs that those records have in the source.
    pub source_epochs: Vec<SourceEpochs>,
    /// It was promoted without waiting for the source, so its partitions and its groups are from different moments.
    pub is_forced: bool,
    /// The [`lineage`](Self::lineage) of the source's topic, if that was a copy too.
    pub source_lineage: String,
}

/// What a partition has in common with an earlier topic's, as a reader with some position has seen that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Copied {
    /// No record from this offset on is common.
    pub(crate) end: i64,
    /// Nor is one after this leader epoch of the present topic.
    pub(crate) last_epoch: i32,
    /// The earlier topic has lost records before the position, so the link will never copy them.
    pub(crate) is_lost: bool,
    /// If no record of the position's epoch was copied: the start of the last epoch that was.
    pub(crate) last_start: Option<i64>,
}

impl Origin {
    /// Its word in a lineage.
    fn word(&self, epochs: usize) -> String {
        let partition = |(index, (end, epoch)): (usize, (&i64, &i32))| {
            let of_source = self.source_epochs.get(index).map(|all| all.latest(epochs)).unwrap_or_default();
            format!("{end}/{epoch}/{of_source}")
        };
        let partitions = self.copied_ends.iter().zip(&self.copied_epochs).enumerate().map(partition);
        format!(
            "{}{}:{}",
            self.source_id,
            if self.is_forced { "!" } else { "" },
            Vec::from_iter(partitions).join(",")
        )
    }

    fn parse(word: &str) -> Option<Origin> {
        let (id, partitions) = word.split_once(':')?;
        let source_id = id.trim_end_matches('!').parse().ok()?;
        let mut origin = Origin { source_id, is_forced: id.ends_with('!'), ..Origin::default() };
        for partition in partitions.split(',') {
            let mut fields = partition.splitn(3, '/');
            origin.copied_ends.push(fields.next()?.parse().ok()?);
            origin.copied_epochs.push(fields.next()?.parse().ok()?);
            origin.source_epochs.push(SourceEpochs::parse(fields.next()?));
        }
        Some(origin)
    }

    /// The origins of its source, of that one's source and so on.
    fn earlier(&self) -> impl Iterator<Item = Origin> {
        self.source_lineage.split(' ').map_while(Origin::parse)
    }

    /// The ids of the topics that this one continues, latest first.
    pub fn ancestor_ids(&self) -> impl Iterator<Item = Uuid> {
        [self.source_id].into_iter().chain(self.earlier().map(|origin| origin.source_id))
    }

    /// Whether a promotion was forced on the way from the topic with this id.
    pub fn is_forced_since(&self, topic_id: Uuid) -> bool {
        let switches = self.ancestor_ids().position(|id| id == topic_id);
        switches
            .is_some_and(|count| self.is_forced || self.earlier().take(count).any(|origin| origin.is_forced))
    }

    /// This origin and the earlier ones, as the text that a copy of the topic stores.
    pub fn lineage(&self) -> String {
        let all = Vec::from_iter([self.clone()].into_iter().chain(self.earlier()).take(ANCESTORS_MAX));
        let sizes = (1..=all.len()).rev().flat_map(|count| EPOCH_COUNTS.map(|epochs| (count, epochs)));
        let text =
            |(count, epochs)| Vec::from_iter(all.iter().take(count).map(|one| one.word(epochs))).join(" ");
        sizes.map(text).find(|text| text.len() <= LINEAGE_MAX_BYTES).unwrap_or_default()
    }

    /// Returns `None` unless the partition continues the one that the position is from.
    pub(crate) fn copied_from(&self, position: LogPosition, index: i32) -> Option<Copied> {
        let index = usize::try_from(index).ok()?;
        let last_epoch_of =
            |origin: &Origin| origin.copied_epochs.get(index).copied().filter(|epoch| *epoch >= 0);
        let end_of = |origin: &Origin| origin.copied_ends.get(index).copied().filter(|end| *end >= 0);
        let epochs_of = |origin: &Origin| origin.source_epochs.get(index).cloned().unwrap_or_default();
        let (last_epoch, mut earlier) = (last_epoch_of(self)?, self.earlier());
        let (mut id, mut end, mut epochs) =
            (self.source_id, end_of(self).unwrap_or(i64::MAX), epochs_of(self));
        while id != position.topic_id {
            let origin = earlier.next()?;
            // The topic in between may have lost some of what it had copied.
            let survived = epochs.end_of(last_epoch_of(&origin)?);
            end = end_of(&origin).into_iter().chain(survived).fold(end, i64::min);
            (id, epochs) = (origin.source_id, epochs_of(&origin));
        }
        let lost_from = epochs.end_of(position.leader_epoch).filter(|end| *end < position.offset);
        Some(Copied {
            end: end.min(lost_from.unwrap_or(end)),
            last_epoch,
            is_lost: lost_from.is_some(),
            last_start: epochs.last_start_before(position.leader_epoch),
        })
    }

    /// The offset below which a partition is known to have been copied from the topic with this id.
    pub fn copied_end(&self, topic_id: Uuid, index: i32) -> Option<i64> {
        let end = self.copied_ends.get(usize::try_from(index).ok()?)?;
        (topic_id != Uuid::ZERO && topic_id == self.source_id && 0 <= *end).then_some(*end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn origin(id: u8, end: i64, epochs: &str, source: Option<&Origin>) -> Origin {
        Origin {
            source_id: Uuid([id; 16]),
            copied_ends: vec![end],
            copied_epochs: vec![0],
            source_epochs: vec![SourceEpochs::parse(epochs)],
            is_forced: id == 1,
            source_lineage: source.map(Origin::lineage).unwrap_or_default(),
        }
    }

    #[test]
    fn losses_and_forced_promotions_are_known_after_further_switches() {
        // Topic 1 went back to offset 40 in its epoch 5. Its copy, topic 2, went back to 80 in its epoch 1.
        let origin = origin(2, 200, "0@0/1@80", Some(&origin(1, 100, "0@0/5@40", None)));
        let end = |id, leader_epoch, offset| {
            let position = LogPosition { topic_id: Uuid([id; 16]), leader_epoch, offset };
            origin.copied_from(position, 0).map(|copied| copied.end)
        };
        assert_eq!([end(1, 0, 50), end(1, 5, 90), end(2, 0, 90), end(2, 1, 90)], [40, 80, 80, 200].map(Some));
        assert_eq!(end(3, 0, 10), None);
        assert_eq!([1, 2, 3].map(|id| origin.is_forced_since(Uuid([id; 16]))), [true, false, false]);
    }
}
