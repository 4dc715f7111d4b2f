//! Clients of the target, which check what they get while a step goes on.

use std::{cell::RefCell, collections::BTreeMap, time::Duration};

use futures_util::future::join3;
use ottla_client::{
    consumer::{ConsumerRecord, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{collect::CollectTree, env::until};

use super::{
    ledger::{EVENTS, GROUP, id_of, in_words},
    pair::{Pair, Rule},
    side::Place,
};
use crate::features::Features;

/// Checks a record that a `read_committed` consumer got from the target against what was sent.
pub(super) fn check_record(pair: &Pair, record: &ConsumerRecord) -> Result<(), String> {
    let ledger = pair.ledger.borrow();
    let Some(sent) = id_of(record).and_then(|id| ledger.records.get(id)) else {
        // A mirror deletes keys, and a write that was refused may have been sent again after a promotion.
        let is_known = if pair.promise.is_link { record.headers.is_empty() } else { record.value.is_none() };
        let why = format!("the target has {}, which nobody has sent", in_words(record));
        return if is_known { Ok(()) } else { Err(pair.violation(Rule::Faithful, why)) };
    };
    let ProducerRecord { topic, partition, timestamp, key, value, headers } = &sent.record;
    let has_own_time = pair.run.plan().word("timestamps") == "CreateTime";
    let why = if !sent.may_be_committed && !pair.promise.copies_aborted {
        "whose transaction was not committed".to_owned()
    } else if (&*record.topic, Some(record.partition)) != (&*pair.copy_name(topic), *partition) {
        format!("which was sent to {topic}-{}", partition.unwrap_or(-1))
    } else if (key, value, headers) != (&record.key, &record.value, &record.headers) {
        "with another key, value or header than was sent".to_owned()
    } else if has_own_time && *timestamp != Some(record.timestamp) {
        format!("with the timestamp {} instead of {}", record.timestamp, timestamp.unwrap_or(-1))
    } else if let Some(offset) = sent.offset.filter(|offset| pair.promise.is_link && *offset != record.offset)
    {
        format!("which has offset {offset} in the source")
    } else {
        return Ok(());
    };
    Err(pair.violation(Rule::Faithful, format!("the target has {}, {why}", in_words(record))))
}

struct Watcher<'a> {
    pair: &'a Pair,
    /// The partitions of the source, by their copies.
    places: BTreeMap<Place, Place>,
    /// Earlier records may belong to a log that the source has lost since.
    first_id: usize,
    /// For each copy, the ids of the later records by their offsets.
    seen: RefCell<BTreeMap<Place, BTreeMap<i64, usize>>>,
}

/// Watches the target during some work, which must not delete a topic.
pub(super) async fn watch<T>(pair: &Pair, work: impl Future<Output = T>) -> T {
    let places = pair.places().into_iter().map(|place| (pair.copy_of(&place), place)).collect_tree();
    let first_id = pair.ledger.borrow().records.len();
    let watcher = Watcher { pair, places, first_id, seen: RefCell::default() };
    let checks = async {
        join3(watcher.consume(), watcher.follow_group(), watcher.intrude()).await;
        std::future::pending::<()>().await;
    };
    until(Box::pin(checks), Box::pin(work)).await.expect("only the work ends")
}

impl Watcher<'_> {
    async fn consume(&self) {
        let (pair, mut consumer) = (self.pair, self.pair.target.consumer(true));
        for (topic, index) in self.places.keys() {
            while consumer.assign(topic, *index, Position::Earliest).await.is_err() {
                pair.sleep_ms(500).await;
            }
        }
        loop {
            for record in consumer.poll().await.unwrap_or_default() {
                if let Err(violation) = check_record(pair, &record).and_then(|()| self.check_order(&record)) {
                    return pair.run.fail(violation);
                }
                pair.run.count("records that were watched", 1);
            }
            pair.sleep_ms(200).await;
        }
    }

    fn check_order(&self, record: &ConsumerRecord) -> Result<(), String> {
        let pair = self.pair;
        let Some(id) = id_of(record).filter(|id| self.first_id <= *id && pair.promise.is_exact) else {
            return Ok(());
        };
        let (ledger, mut seen) = (pair.ledger.borrow(), self.seen.borrow_mut());
        let seen = seen.entry((record.topic.to_string(), record.partition)).or_default();
        seen.insert(record.offset, id);
        let Some((_, before)) = seen.range(..record.offset).next_back() else { return Ok(()) };
        match (ledger.records[*before].offset, ledger.records[id].offset) {
            (Some(earlier), Some(later)) if later <= earlier => Err(pair.violation(
                Rule::Faithful,
                format!(
                    "the target has {}, which is repeated or out of order: it has offset {later} in the source, and the record before \
                     it has {earlier}",
                    in_words(record)
                ),
            )),
            _ => Ok(()),
        }
    }

    /// The group may fail over at any time.
    async fn follow_group(&self) {
        let pair = self.pair;
        loop {
            pair.sleep_ms(900).await;
            for (copy, offset) in pair.target.client.committed(GROUP).await.unwrap_or_default() {
                if let Err(violation) = self.check_group(&copy, offset) {
                    return pair.run.fail(violation);
                }
            }
        }
    }

    fn check_group(&self, copy: &Place, resumes_at: i64) -> Result<(), String> {
        let (ledger, seen) = (self.pair.ledger.borrow(), self.seen.borrow());
        let read_to = self.places.get(copy).and_then(|place| ledger.offsets.get(place));
        let (Some(read_to), Some(seen)) = (read_to, seen.get(copy)) else { return Ok(()) };
        match seen.range(..resumes_at).find(|(_, id)| Some(*read_to) <= ledger.records[**id].offset) {
            Some((offset, id)) => Err(self.pair.violation(
                Rule::Groups,
                format!(
                    "{GROUP} has got no further than offset {read_to} in the source, and is at {resumes_at} of {}-{}, so it skips \
                     record {id} at offset {offset}",
                    copy.0, copy.1
                ),
            )),
            None => Ok(()),
        }
    }

    /// Tries to write to a linked topic.
    async fn intrude(&self) {
        let pair = self.pair;
        if !pair.promise.is_link {
            return;
        }
        let config = ProducerConfig {
            idempotent: false,
            delivery_timeout: Duration::from_secs(1),
            ..Default::default()
        };
        let producer =
            Producer::create(pair.target.client.clone(), config).expect("the configuration is valid");
        loop {
            let record = ProducerRecord { partition: Some(0), ..ProducerRecord::new(EVENTS, "intruder") };
            if let Ok(delivery) = producer.deliver(record).await {
                let offset = delivery.offset;
                return pair
                    .run
                    .fail(format!("LINK-7: {EVENTS}-0 follows, and took a record at offset {offset}"));
            }
            pair.sleep_ms(700).await;
        }
    }
}
