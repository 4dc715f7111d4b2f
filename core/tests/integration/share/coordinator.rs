//! The share coordinator: its fences, its merging of ranges, its records and the pruning of its log.

use ottla_core::{
    errors::ErrorCode,
    shard::LogRecord,
    share::{
        limits::{EXACT_RANGES_MAX, STORED_RANGES_MAX},
        state::{
            DeliveryState::{self, Acknowledged, Archived, Archiving, Available},
            EpochHistory, Record, Reply, Request, StateBatch, StateWrite, Summary,
        },
    },
    types::{LeaderEpoch, Offset},
};

use super::store::{Store, key};

fn batch(first: i64, last: i64, state: DeliveryState, delivery_count: i16) -> StateBatch {
    StateBatch { first: Offset(first), last: Offset(last), state, delivery_count }
}

/// A write in state epoch 1 and leader epoch 3.
fn changes(start: i64, batches: &[StateBatch]) -> StateWrite {
    let (start, batches) = (Some(Offset(start)), batches.to_vec());
    StateWrite { state_epoch: 1, leader_epoch: LeaderEpoch(3), start, batches, skipped: 0, truncate_to: None }
}

fn write(store: &mut Store, write: StateWrite) -> ErrorCode {
    code(store.write(key(0), write))
}

fn code(reply: Reply) -> ErrorCode {
    if let Reply::Refused(refusal) = reply { refusal.code } else { ErrorCode::None }
}

fn store(updates_per_snapshot: u32) -> Store {
    let mut store = Store::new(updates_per_snapshot);
    store.initialize(key(0), 1, None);
    store.read(key(0), 3);
    store
}

#[test]
fn only_reading_and_initializing_move_the_fences() {
    let mut store = store(500);
    let from = |leader, state_epoch| StateWrite {
        leader_epoch: LeaderEpoch(leader),
        state_epoch,
        ..changes(0, &[])
    };
    assert_eq!(write(&mut store, from(2, 1)), ErrorCode::FencedLeaderEpoch);
    assert_eq!(code(store.ask(Request::Read(key(0), LeaderEpoch(2)))), ErrorCode::FencedLeaderEpoch);
    assert_eq!(write(&mut store, from(9, 1)), ErrorCode::None);
    assert_eq!(write(&mut store, from(3, 1)), ErrorCode::None);
    assert_eq!(code(store.initialize(key(0), 2, Some(7))), ErrorCode::None);
    assert_eq!(write(&mut store, from(3, 1)), ErrorCode::FencedStateEpoch);
    assert_eq!(code(store.initialize(key(0), 1, None)), ErrorCode::FencedStateEpoch);
    // A group that is created again has the epochs of its predecessor.
    store.ask(Request::Delete(key(0)));
    assert_eq!(store.ask(Request::Summarize(key(0))), Reply::Summary(Summary::default()));
    assert_eq!(write(&mut store, from(3, 1)), ErrorCode::InvalidRequest);
    store.initialize(key(0), 1, None);
    assert_eq!(write(&mut store, from(3, 1)), ErrorCode::FencedStateEpoch);
    store.reload();
}

#[test]
fn a_repeated_initialization_keeps_the_progress() {
    let mut store = Store::new(500);
    store.initialize(key(0), 1, Some(4));
    store.read(key(0), 3);
    write(&mut store, changes(9, &[]));
    store.reload();
    assert_eq!(code(store.initialize(key(0), 1, Some(4))), ErrorCode::None);
    assert_eq!(code(store.initialize(key(0), 1, Some(5))), ErrorCode::FencedStateEpoch);
    assert_eq!(store.shard.summary(&key(0)).start, Some(Offset(9)));
}

#[test]
fn the_higher_count_wins_then_the_higher_state_and_finished_is_final() {
    let mut store = store(500);
    write(&mut store, changes(0, &[batch(0, 9, Available, 2), batch(12, 13, Acknowledged, 1)]));
    write(&mut store, changes(2, &[batch(4, 5, Archiving, 2), batch(8, 14, Available, 1)]));
    write(&mut store, changes(1, &[batch(13, 14, Available, 3)]));
    let expected = [
        batch(2, 3, Available, 2),
        batch(4, 5, Archiving, 2),
        batch(6, 9, Available, 2),
        batch(10, 11, Available, 1),
        batch(12, 13, Acknowledged, 1),
        batch(14, 14, Available, 3),
    ];
    assert_eq!(store.read(key(0), 3).batches, expected);
    let summary = store.shard.summary(&key(0));
    assert_eq!((summary.start, summary.finished), (Some(Offset(2)), Some(2)));
}

#[test]
fn only_a_leaders_first_write_can_truncate() {
    let mut store = store(500);
    write(&mut store, changes(4, &[batch(5, 8, Acknowledged, 1), batch(10, 11, Available, 1)]));
    assert_eq!(store.read(key(0), 4).writer_epoch, Some(LeaderEpoch(3)));
    let truncation = |leader, end| StateWrite {
        leader_epoch: LeaderEpoch(leader),
        truncate_to: Some(Offset(end)),
        ..changes(0, &[])
    };
    write(&mut store, truncation(4, 7));
    write(&mut store, truncation(4, 2));
    let state = store.read(key(0), 5);
    assert_eq!((state.start, state.batches), (Some(Offset(4)), vec![batch(5, 6, Acknowledged, 1)]));
    write(&mut store, truncation(5, 2));
    store.reload();
    let state = store.read(key(0), 5);
    assert_eq!((state.end(), state.writer_epoch), (Some(Offset(2)), Some(LeaderEpoch(5))));
}

#[test]
fn the_epoch_history_is_stored_until_another_leader_writes() {
    let stored_history = |store: &mut Store, leader| {
        store.reload();
        match store.ask(Request::Read(key(0), LeaderEpoch(leader))) {
            Reply::State(_, history, _) => history,
            other => panic!("the read got {other:?}"),
        }
    };
    let (mut store, leader_epoch) = (Store::new(2), LeaderEpoch(3));
    store.ask(Request::Initialize {
        key: key(0),
        state_epoch: 1,
        start: Some(Offset(0)),
        leader_epoch: Some(leader_epoch),
    });
    let history = EpochHistory::from_iter([(LeaderEpoch(1), Offset(0)), (leader_epoch, Offset(7))]);
    store.ask(Request::Write {
        key: key(0),
        write: changes(1, &[]),
        history: history.clone(),
        totals: Default::default(),
        may_pack: true,
    });
    for start in 2..8 {
        assert_eq!(write(&mut store, changes(start, &[])), ErrorCode::None);
    }
    assert_eq!(stored_history(&mut store, 4), history);
    write(&mut store, StateWrite { leader_epoch: LeaderEpoch(4), ..changes(8, &[]) });
    assert!(stored_history(&mut store, 4).is_empty());
}

#[test]
fn the_stored_ranges_are_bounded() {
    let mut store = store(500);
    let states = [Acknowledged, Archived];
    let finished: Vec<_> = (1..5_000).map(|at| batch(at, at, states[at as usize % 2], 1)).collect();
    assert_eq!(write(&mut store, changes(0, &finished)), ErrorCode::None);
    assert!(store.read(key(0), 3).batches.len() <= EXACT_RANGES_MAX + 1);
    assert_eq!(store.shard.summary(&key(0)).finished, Some(4_999));
    assert_eq!(write(&mut store, changes(0, &[batch(5_500, 5_500, Available, 1)])), ErrorCode::None);
    let apart = (0..STORED_RANGES_MAX as i64).map(|n| batch(6_000 + 2 * n, 6_000 + 2 * n, Available, 1));
    assert_eq!(write(&mut store, changes(0, &apart.collect::<Vec<_>>())), ErrorCode::InvalidRequest);
    for bad in [batch(3, 2, Available, 1), batch(-1, 2, Available, 1), batch(0, i64::MAX, Available, 1)] {
        assert_eq!(write(&mut store, changes(0, &[bad])), ErrorCode::InvalidRequest);
    }
}

#[test]
fn pruning_bounds_the_log_and_keeps_idle_keys() {
    let mut store = store(2);
    store.initialize(key(1), 5, Some(77));
    for start in 0..2_000 {
        write(&mut store, StateWrite { skipped: start, ..changes(start, &[]) });
        assert!(store.log.len() < 330);
    }
    store.reload();
    assert_eq!(store.read(key(1), 0).start, Some(Offset(77)));
    assert_eq!(store.read(key(0), 3).skipped, 1_999);
}

/// The expected bytes follow the fields of Kafka's ShareSnapshotKey, ShareSnapshotValue and ShareUpdateValue.
#[test]
fn records_have_kafkas_format() {
    let mut store = store(1);
    write(&mut store, changes(0, &[]));
    write(&mut store, changes(4, &[batch(5, 6, Acknowledged, 1)]));
    write(&mut store, StateWrite { skipped: 2, ..changes(4, &[]) });
    let hex =
        |bytes: &Option<Vec<u8>>| bytes.iter().flatten().map(|b| format!("{b:02x}")).collect::<String>();
    let range = "02 0000000000000005 0000000000000006 02 0001 00";
    let update = format!("0000 00000001 00000003 0000000000000004 {range} 00");
    let snapshot = format!(
        "0000 00000002 00000001 00000003 0000000000000004 0000000000000009 0000000000000009 {range} \
         03 00 04 00000002 904e 08 0000000000000002 924e 04 00000003"
    );
    for ((_, (key, value)), (kind, expected)) in store.log[3..].iter().zip([(1, update), (0, snapshot)]) {
        assert_eq!(hex(key), format!("000{kind}00046a6f6273{}00000000", "07".repeat(16)));
        assert_eq!(hex(value), expected.replace(' ', ""));
        let value = value.as_ref().unwrap();
        assert!((0..value.len()).all(|end| Record::decode(key.as_deref(), Some(&value[..end])).is_err()));
    }
    assert_eq!(store.log.len(), 5);
    assert_eq!(Record::decode(Some(&[0, 9]), None), Ok(None));
}
