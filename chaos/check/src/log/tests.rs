//! The model accepts what a correct broker may do, and rejects the rest.

use std::time::Duration;

use bytes::BytesMut;
use ottla_base::{
    record::{BatchBuilder, BatchView, Codec, batch::attributes, marker::Marker},
    types::{ProducerId, Timestamp},
};

use super::{Clock, CommittedLog, Fetched, Response, Rules};

fn at(offset: usize, mut batch: BytesMut) -> BytesMut {
    batch[..8].copy_from_slice(&(offset as i64).to_be_bytes());
    batch
}

/// A record of the time 1,000, in a transaction of producer 7 if it has a sequence number.
fn record(key: &str, value: Option<&str>, sequence: Option<i32>) -> BytesMut {
    let mut batch = BatchBuilder::new(Codec::None);
    if let Some(sequence) = sequence {
        (batch.flags, batch.producer, batch.base_sequence) =
            (attributes::TRANSACTIONAL, Some((ProducerId(7), 0)), sequence);
    }
    batch.push(1_000, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
    batch.build()[..].into()
}

/// 0: a=1, 1: b=1, 2: a=2 in a transaction, 3: its abort, 4: the tombstone of b, 5: c=1 in an open transaction.
fn log(rules: Rules) -> (CommittedLog, Vec<BytesMut>) {
    let abort =
        Marker { is_committed: false, coordinator_epoch: 0 }.batch(ProducerId(7), 0, Timestamp(1_000));
    let batches = [
        record("a", Some("1"), None),
        record("b", Some("1"), None),
        record("a", Some("2"), Some(0)),
        abort,
        record("b", None, None),
        record("c", Some("1"), Some(1)),
    ];
    let batches: Vec<BytesMut> =
        batches.into_iter().enumerate().map(|(offset, batch)| at(offset, batch)).collect();
    let mut log = CommittedLog::new("t-0", Rules { remembers_producers: true, ..rules });
    batches.iter().for_each(|batch| log.append(&BatchView::new(batch).unwrap(), Duration::ZERO).unwrap());
    (log, batches)
}

fn after(seconds: u64) -> Clock {
    Clock {
        elapsed: Duration::from_secs(seconds),
        wall_ms: 1_000 + 1_000 * seconds as i64,
        wrong_until: None,
    }
}

fn only(batches: &[BytesMut], offsets: &[usize]) -> Vec<u8> {
    offsets.iter().flat_map(|offset| batches[*offset].to_vec()).collect()
}

#[test]
fn compaction_may_remove_only_what_no_reader_needs() {
    let (log, batches) = log(Rules { compacts: true, tombstone_ms: 10_000, ..Rules::default() });
    for (kept, seconds, wrong) in [
        (&[0, 3, 4, 5][..], 1, None),
        (&[0, 5], 10, None),
        (&[3, 4, 5], 1, Some("the last record of its key")),
        (&[0, 3, 5], 1, Some("a tombstone younger")),
        (&[0, 4, 5], 1, Some("a marker younger")),
        (&[0, 1, 5], 10, Some("removed the tombstone at offset 4")),
        (&[0, 2, 5], 10, Some("removed the marker at offset 3")),
    ] {
        let found = log.check_replica(1, &only(&batches, kept), 0, after(seconds)).err();
        assert_eq!(found.is_some(), wrong.is_some(), "{kept:?}: {found:?}");
        assert!(found.iter().zip(wrong).all(|(found, wrong)| found.contains(wrong)), "{kept:?}: {found:?}");
    }
    assert_eq!(Vec::from_iter(log.obsolete(Duration::from_secs(1))), [1, 2]);
    assert_eq!(Vec::from_iter(log.obsolete(Duration::from_secs(11))), [1, 2, 4]);
}

#[test]
fn a_log_starts_later_only_for_a_reason() {
    let advance =
        |rules, trimmed, seconds| log(rules).0.advance_start(1, 2, trimmed, 0, after(seconds)).is_ok();
    let by_time = Rules { retention_ms: Some(10_000), ..Rules::default() };
    let by_size = |limit| Rules { retention_bytes: Some(limit), ..Rules::default() };
    assert!(advance(Rules::default(), 2, 0) && advance(by_time, 0, 10) && advance(by_size(100), 0, 0));
    assert!(!advance(Rules::default(), 1, 99) && !advance(by_time, 0, 5) && !advance(by_size(1_000), 0, 0));
}

#[test]
fn a_fetch_must_agree_with_the_transactions() {
    let (log, batches) = log(Rules::default());
    let right = Fetched {
        is_stable: true,
        last_stable: 5,
        high_watermark: 6,
        aborted: vec![(7, 2)],
        records: only(&batches, &[0, 1, 2, 3, 4]).into(),
        ..Fetched::default()
    };
    let check = |fetched: Fetched| log.check("a0", &Response::Fetched(fetched), after(1));
    assert_eq!(check(right.clone()), Ok(()));
    for (fetched, wrong) in [
        (Fetched { aborted: Vec::new(), ..right.clone() }, "shows the aborted record at offset 2"),
        (Fetched { last_stable: 6, ..right.clone() }, "last stable offset 6"),
        (Fetched { records: only(&batches, &[0, 2, 3]).into(), ..right.clone() }, "lacks offset 1"),
        (
            Fetched { records: only(&batches, &[0, 1, 2, 3, 4, 5]).into(), ..right.clone() },
            "may end only at 5",
        ),
        (Fetched { records: Default::default(), ..right.clone() }, "lacks offset 0"),
    ] {
        let found = check(fetched).unwrap_err();
        assert!(found.contains(wrong), "{found}");
    }
}

#[test]
fn a_search_by_time_finds_the_first_record() {
    let (log, _) = log(Rules::default());
    let is_right =
        |timestamp, offset| log.check("a0", &Response::Found { timestamp, end: 6, offset }, after(1)).is_ok();
    assert!(is_right(1_000, 0) && is_right(1_001, -1));
    assert!(!is_right(1_000, 1) && !is_right(1_000, -1) && !is_right(1_001, 0));
}

#[test]
fn a_retry_that_is_appended_again_is_found() {
    let (mut log, _) = log(Rules::default());
    let again = at(6, record("c", Some("1"), Some(1)));
    let found = log.append(&BatchView::new(&again).unwrap(), Duration::ZERO).unwrap_err();
    assert!(found.starts_with("SEQUENCE") && found.contains("where 2 follows"), "{found}");
}
