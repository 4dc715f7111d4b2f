//! The encodings of the standard types.
#![allow(clippy::disallowed_types, reason = "the order of a hash table must not reach its bytes")]

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque},
    fmt::Debug,
    sync::Arc,
    time::Duration,
};

use ottla_streams::{Data, Windowed};
use proptest::prelude::*;

fn bytes(value: &impl Data) -> Vec<u8> {
    // An encoding appends, so it must not depend on what is there.
    let mut out = vec![7];
    value.encode(&mut out).unwrap();
    out.split_off(1)
}

#[track_caller]
fn assert_round_trip<T: Data + Debug + PartialEq>(value: T) {
    assert_eq!(T::decode(&bytes(&value)).unwrap(), value);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..Default::default() })]

    #[test]
    fn scalars_come_back(
        small: (bool, char, i8, u16, usize),
        large: (isize, i128, u128, [u8; 16], Duration),
        text: String,
    ) {
        assert_round_trip(small);
        assert_round_trip(large);
        assert_round_trip(Arc::<str>::from(text));
    }

    #[test]
    fn collections_come_back_with_their_nulls_and_empty_parts(
        list: Vec<Option<Vec<u8>>>,
        queue: VecDeque<(bool, Option<i64>, ())>,
        set: BTreeSet<(i8, char, bool, u32)>,
        map in prop::collection::btree_map(".{0,2}", prop::collection::vec(".{0,2}", 0..3), 0..9),
    ) {
        assert_round_trip(list);
        assert_round_trip(queue);
        assert_round_trip(set);
        assert_round_trip(map);
    }

    #[test]
    fn equal_hash_tables_have_equal_bytes(map: HashMap<i16, Option<bool>>, set: HashSet<i64>) {
        assert_eq!(bytes(&map), bytes(&HashMap::<_, _>::from_iter(map.clone())));
        assert_eq!(bytes(&set), bytes(&HashSet::<_>::from_iter(set.clone())));
        assert_round_trip(map);
        assert_round_trip(set);
    }

    #[test]
    fn a_window_comes_back_as_a_key_and_as_json(key: (String, bool, i32), start: i64, end: i64) {
        let window = Windowed { key, start, end };
        assert_eq!(serde_json::from_value::<Windowed<_>>(serde_json::to_value(&window)?)?, window);
        assert_round_trip(window);
    }

    #[test]
    fn a_truncated_or_extended_tuple_is_an_error(tuple: (String, Option<i64>, Vec<u8>), at: prop::sample::Index) {
        let whole = bytes(&tuple);
        for damaged in [&whole[..at.index(whole.len())], &[&whole[..], &[0]].concat()] {
            assert!(<(String, Option<i64>, Vec<u8>)>::decode(damaged).is_err());
        }
    }
}

#[test]
fn bytes_that_are_no_such_value_are_errors() {
    assert!(bool::decode(&[2]).is_err());
    assert!(char::decode(&0xd800u32.to_be_bytes()).is_err());
    assert!(Duration::decode(&[0xff; 16]).is_err());
    assert!(<[u8; 2]>::decode(&[0; 3]).is_err());
    assert!(Vec::<String>::decode(&i32::MAX.to_be_bytes()).is_err());
    assert!(Vec::<String>::decode(&(-1i32).to_be_bytes()).is_err());
    assert!(BTreeMap::<bool, bool>::decode(&bytes(&vec![true])).is_err());
}
