//! A store and its file against a plain map.

use std::collections::BTreeMap;

use futures_util::FutureExt;
use ottla_base::env::{Disk, OpenMode, mem::MemDisk};
use proptest::prelude::*;

use super::{
    Row, Rows, Store, View,
    database::{Checkpoint, Database, Saved},
};
use crate::{ErrorKind, Result};

type Model = BTreeMap<Vec<u8>, Vec<u8>>;

fn open(disk: &MemDisk) -> (Database, Store) {
    let (database, mut store) = (Database::open(disk, "state", "0_0.redb").unwrap(), Store::new());
    database.attach("s", &mut store).unwrap();
    disk.sync(&[], &[""]).now_or_never().unwrap().unwrap();
    (database, store)
}

fn save(database: &Database, store: &mut Store, offset: usize) -> Result<()> {
    let positions =
        vec![(0, Checkpoint { position: ottla_client::position::LogPosition::at(offset as i64), at: 0 })];
    database
        .save(&mut [Saved { name: "s", store, positions, definition: None }], &|| Box::pin(async {}))
        .now_or_never()
        .expect("a disk in memory never waits")
}

fn row(value: &Option<Vec<u8>>) -> Option<Row<'_>> {
    value.as_deref().map(|value| Row { value, time: 7 })
}

fn assert_equal(store: &Store, view: View, model: &Model, from: &[u8], limit: usize) {
    let mut rows = Rows::default();
    store.scan(view, from, Some(&[2, 4]), limit, &mut rows).unwrap();
    let expected = model.iter().filter(|(key, _)| (from..&[2, 4][..]).contains(&&key[..])).take(limit);
    assert_eq!(
        Vec::from_iter(rows.iter().map(|(key, row)| (key, row.value))),
        Vec::from_iter(expected.map(|(key, value)| (&key[..], &value[..])))
    );
    assert_eq!(
        store.get_in(view, from, |row| Ok(row.map(|row| row.value.to_vec()))).unwrap().as_ref(),
        model.get(from)
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn a_store_is_a_map_with_transactions(steps in prop::collection::vec((0..16u8, 1..3u8, 0..6u8, prop::option::of(0..40usize)), 0..150)) {
        let mut disk = MemDisk::default();
        let (mut database, mut store) = open(&disk);
        let (mut latest, mut committed, mut changelog) = (Model::new(), Model::new(), Vec::<(Vec<u8>, Option<Vec<u8>>)>::new());
        for (step, tag, number, length) in steps {
            let (key, value) = (vec![tag, number], length.map(|length| vec![step; length]));
            match step {
                0..=3 => {
                    store.changes(|key, value, _| changelog.push((key.into(), value.map(Vec::from))));
                    store.commit();
                    committed = latest.clone();
                    (0 < step).then(|| save(&database, &mut store, changelog.len()).unwrap());
                    (1 < step).then(|| database.evict("s", &mut store).unwrap());
                }
                4 => {
                    store.changes(|_, _, _| {});
                    store.roll_back();
                    latest = committed.clone();
                }
                5 => {
                    disk = disk.after_power_loss();
                    (database, store) = open(&disk);
                    let saved = database.checkpoint("s", 0).unwrap().map_or(0, |checkpoint| checkpoint.position.offset as usize);
                    changelog[saved..].iter().for_each(|(key, value)| store.restore(key, row(value)));
                    latest = committed.clone();
                }
                6..=10 => store.put(&key, row(&value)),
                _ => {
                    let mut change = |old: Option<Row<'_>>, out: &mut Vec<u8>| {
                        assert_eq!(old.map(|row| row.value), latest.get(&key).map(|value| &value[..]));
                        out.extend(value.iter().flatten());
                        Ok(value.as_ref().map(|_| 7))
                    };
                    store.update(&key, &mut Vec::new(), &mut change).unwrap();
                }
            }
            if 5 < step {
                match value {
                    Some(value) => latest.insert(key.clone(), value),
                    None => latest.remove(&key),
                };
            }
            assert_equal(&store, View::Latest, &latest, &key, length.unwrap_or(0) % 7 + 1);
            assert_equal(&store, View::Committed, &committed, &key, 99);
            assert_eq!(store.head(tag, &mut Rows::default()).unwrap(), latest.keys().find(|key| key[0] == tag).map(|key| &key[..]));
            assert_eq!(store.last(&[tag], &[tag + 1]).unwrap().as_deref(), latest.keys().rfind(|key| key[0] == tag).map(|key| &key[..]));
assert_eq!(store.bytes, store.cache.iter().map(|(key, entry)| entry.bytes(key)).sum::<usize>());
        }
        let replayed: BTreeMap<_, _> = changelog.into_iter().collect();
        assert_eq!(Model::from_iter(replayed.into_iter().filter_map(|(key, value)| Some((key, value?)))), committed);
    }
}

#[test]
fn a_full_disk_is_named_and_the_last_checkpoint_stays() {
    let disk = MemDisk::default();
    let (database, mut store) = open(&disk);
    store.restore(b"a", row(&Some(b"1".into())));
    save(&database, &mut store, 1).unwrap();
    disk.fill(true);
    store.restore(b"a", row(&Some(b"2".into())));
    let error = save(&database, &mut store, 2).unwrap_err();
    assert!(
        error.kind() == ErrorKind::Storage
            && error.to_string().contains("state/0_0.redb")
            && error.to_string().contains("disk is full"),
        "{error}"
    );
    drop((store, database));
    disk.fill(false);
    let (database, store) = open(&disk);
    assert_eq!(database.checkpoint("s", 0).unwrap().unwrap().position.offset, 1);
    assert_eq!(store.get(b"a", |row| Ok(row.map(|row| row.value.to_vec()))).unwrap().unwrap(), b"1");
}

#[test]
fn a_corrupt_file_is_replaced_with_an_empty_one() {
    let disk = MemDisk::default();
    let file = disk.open("0_0.redb", OpenMode::Create).unwrap();
    disk.submit(&file, 0, &mut vec![vec![0x55; 9_000].into()]).now_or_never().unwrap().unwrap();
    assert_eq!(open(&disk).0.checkpoint("s", 0).unwrap(), None);
}
