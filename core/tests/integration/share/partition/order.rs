//! A share partition in key order: its bounds, and what neither the model checker nor the simulator reaches.

use ottla_core::{
    config::BrokerConfig,
    controller::{Image, Subject, replace_configs},
    share::{config::ORDERED, limits::ORDERED_RECORDS_MAX, partition::RETRY_BLOCKED},
};

use super::*;

/// An ordered queue over batches of these sizes, whose records get their keys from `key_of`.
fn ordered(sizes: &[i64], key_of: impl Fn(i64) -> Option<u64>) -> Queue {
    let mut queue = Queue::new(sizes, |config| config.is_ordered = true);
    queue.mode = AcquireMode::RecordLimit;
    for batch in &mut queue.log {
        let keys =
            (batch.first.0..=batch.last.0).filter_map(|offset| Some((Offset(offset), key_of(offset)?)));
        batch.keys = Keys::Hashes(keys.collect());
    }
    queue
}

fn configure(queue: &mut Queue, change: impl FnOnce(&mut ShareGroupConfig)) {
    let mut config = (**queue.partition.config()).clone();
    change(&mut config);
    queue.partition.configure(Arc::new(config));
}

#[test]
fn records_without_a_key_have_no_order() {
    let mut queue = ordered(&[6], |offset| (offset % 2 == 0).then_some(7));
    assert_eq!(queue.fetch("a", 10), [(0, 1, 1), (3, 3, 1), (5, 5, 1)]);
    assert_eq!(queue.partition.status(queue.now.wall).waiting_for_key, 2);
    queue.acknowledge("a", 0, 0, Accept);
    assert_eq!(queue.fetch("b", 10), [(2, 2, 1)]);
}

#[test]
fn a_stuck_key_holds_up_others_only_at_the_bound() {
    let end = 2 * ORDERED_RECORDS_MAX as i64;
    let mut queue = ordered(&[end + 1_000], |offset| Some(if offset % 2 == 0 { 0 } else { offset as u64 }));
    assert_eq!(queue.fetch("stuck", 1), [(0, 0, 1)]);
    let mut finished = 0;
    while queue.partition.next_read().is_some() {
        let ranges = queue.fetch("a", 2_000);
        let accepted = Vec::from_iter(ranges.iter().map(|range| (range.0, range.1, &[Accept as i8][..])));
        assert!(ranges.iter().all(|range| range.0 % 2 == 1 && range.0 == range.1));
        assert_eq!(queue.send("a", &accepted, false), ErrorCode::None);
        queue.flush();
        finished += ranges.len();
    }
    let status = queue.partition.status(queue.now.wall);
    assert!(status.is_at_order_limit && !status.is_at_range_limit, "{status:?}");
    assert_eq!(
        (finished, status.waiting_for_key as usize),
        (ORDERED_RECORDS_MAX - 1, ORDERED_RECORDS_MAX - 1)
    );
    queue.acknowledge("stuck", 0, 0, Accept);
    assert_eq!(queue.fetch("a", 10), [(2, 2, 1), (end - 1, end - 1, 1)]);
}

#[test]
fn order_is_turned_on_and_off_while_records_are_held() {
    let mut queue = ordered(&[2, 2], |_| Some(7));
    configure(&mut queue, |config| config.is_ordered = false);
    assert_eq!(queue.fetch("a", 2), [(0, 1, 1)]);
    configure(&mut queue, |config| config.is_ordered = true);
    queue.acknowledge("a", 1, 1, Release);
    assert_eq!(queue.fetch("b", 10), []);
    queue.acknowledge("a", 0, 0, Accept);
    assert_eq!(queue.fetch("b", 10), [(1, 1, 2)]);
    configure(&mut queue, |config| config.is_ordered = false);
    assert_eq!(queue.fetch("c", 10), [(2, 3, 1)]);
}

#[test]
fn records_with_unreadable_keys_are_delivered_alone() {
    let mut queue = ordered(&[2, 2, 2], |offset| Some(offset as u64));
    queue.log[1].keys = Keys::Unreadable;
    for (first, last) in [(0, 1), (2, 2), (3, 3), (4, 5)] {
        assert_eq!(queue.fetch("a", 10), [(first, last, 1)]);
        assert_eq!(queue.fetch("b", 10), []);
        queue.acknowledge("a", first, last, Accept);
    }
}

#[test]
fn a_delivery_after_a_compacted_record_waits_until_that_is_stored() {
    let mut queue = ordered(&[1, 1], |_| Some(7));
    queue.log.remove(0);
    assert_eq!(queue.fetch("a", 10), [(1, 1, 1)]);
    assert!(queue.partition.write_before_delivery() > Some(queue.partition.stored()));
}

#[test]
fn few_keys_are_spread_over_the_members() {
    let mut queue = ordered(&[100], |offset| Some(offset as u64 % 20));
    queue.fetch("a", 1);
    assert_eq!(queue.partition.fair_share("b", 2, Offset(100)), Some(2));
    assert_eq!(queue.partition.fair_share("a", 0, Offset(100)), None, "it is the only member");
    assert_eq!(queue.partition.fair_share("b", 2, Offset(200)), None, "the log may have more keys");
}

#[test]
fn neighbours_that_are_retried_keep_their_delivery_counts() {
    let mut queue = ordered(&[2], |offset| Some(offset as u64));
    configure(&mut queue, |config| config.blocks_on_failure = true);
    assert_eq!(queue.fetch("a", 10), [(0, 1, 1)]);
    queue.acknowledge("a", 0, 1, Reject);
    assert_eq!(queue.send("operator", &[(0, 1, &[RETRY_BLOCKED])], false), ErrorCode::None);
    queue.flush();
    assert_eq!([queue.fetch("a", 10), queue.fetch("b", 10)], [[(0, 0, 6)], [(1, 1, 6)]]);
}

#[test]
fn order_is_refused_below_its_format_version() {
    let broker = BrokerConfig::default();
    let set = |value: &str| {
        replace_configs(&Image::default(), Subject::Group("g", &broker), &[(ORDERED.into(), value.into())])
    };
    assert_eq!(set("true").unwrap_err().code, ErrorCode::UnsupportedVersion);
    assert!(set("false").is_ok());
}
