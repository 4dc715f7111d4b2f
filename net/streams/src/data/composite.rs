//! Tuples and collections as [`Data`]. Each part follows its length in four bytes, which is -1 for null.
#![allow(clippy::disallowed_types, reason = "the entries of hash tables are sorted before they are written")]

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque},
    hash::{BuildHasher, Hash},
};

use super::{Data, decode_nullable};
use crate::BoxError;

fn write_part(value: &impl Data, out: &mut Vec<u8>) -> Result<(), BoxError> {
    let at = out.len();
    out.extend((-1i32).to_be_bytes());
    if !value.is_null() {
        value.encode(out)?;
        let length = i32::try_from(out.len() - at - 4)?;
        out[at..at + 4].copy_from_slice(&length.to_be_bytes());
    }
    Ok(())
}

fn read_part<T: Data>(bytes: &mut &[u8], is_stored: bool) -> Result<T, BoxError> {
    const TRUNCATED: &str = "a tuple or a collection is truncated";
    let length = i32::decode(bytes.split_off(..4).ok_or(TRUNCATED)?)?;
    let part = usize::try_from(length).ok().map(|length| bytes.split_off(..length).ok_or(TRUNCATED));
    decode_nullable(part.transpose()?, is_stored)
}

macro_rules! tuples {
    ($(($($part:ident $at:tt),*))*) => {$(
        impl<$($part: Data),*> Data for ($($part),*) {
            fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
                $(write_part(&self.$at, out)?;)*
                Ok(())
            }

            fn decode(bytes: &[u8]) -> Result<Self, BoxError> {
                Self::decode_part(bytes, false)
            }

            fn decode_part(mut bytes: &[u8], is_stored: bool) -> Result<Self, BoxError> {
                let tuple = ($(read_part::<$part>(&mut bytes, is_stored)?),*);
                if bytes.is_empty() { Ok(tuple) } else { Err("it has more parts than the tuple".into()) }
            }

            fn encoding_name() -> String {
                format!("({})", [$($part::encoding_name()),*].join(", "))
            }
        }
    )*};
}

tuples!((A 0, B 1) (A 0, B 1, C 2) (A 0, B 1, C 2, D 3) (A 0, B 1, C 2, D 3, E 4));

fn read_items<T, C: FromIterator<T>>(
    mut bytes: &[u8],
    is_stored: bool,
    read: fn(&mut &[u8], bool) -> Result<T, BoxError>,
) -> Result<C, BoxError> {
    std::iter::from_fn(|| (!bytes.is_empty()).then(|| read(&mut bytes, is_stored))).collect()
}

fn write_entry((key, value): (&impl Data, &impl Data), out: &mut Vec<u8>) -> Result<(), BoxError> {
    write_part(key, out).and_then(|()| write_part(value, out))
}

fn read_entry<K: Data, V: Data>(bytes: &mut &[u8], is_stored: bool) -> Result<(K, V), BoxError> {
    Ok((read_part(bytes, is_stored)?, read_part(bytes, is_stored)?))
}

/// Writes items in the order of their bytes, so that equal collections have equal bytes.
fn write_sorted<T>(
    items: impl Iterator<Item = T>,
    write: fn(T, &mut Vec<u8>) -> Result<(), BoxError>,
    out: &mut Vec<u8>,
) -> Result<(), BoxError> {
    let (mut bytes, mut ranges) = (Vec::new(), Vec::new());
    for item in items {
        let start = bytes.len();
        write(item, &mut bytes)?;
        ranges.push(start..bytes.len());
    }
    ranges.sort_by_key(|range| &bytes[range.clone()]);
    ranges.into_iter().for_each(|range| out.extend_from_slice(&bytes[range]));
    Ok(())
}

fn write_in_order<T>(
    mut items: impl Iterator<Item = T>,
    write: fn(T, &mut Vec<u8>) -> Result<(), BoxError>,
    out: &mut Vec<u8>,
) -> Result<(), BoxError> {
    items.try_for_each(|item| write(item, out))
}

macro_rules! collections {
    ($([$($generics:tt)*] $type:ty: $write_all:ident, $write:ident, $read:expr, $name:expr;)*) => {$(
        impl<$($generics)*> Data for $type {
            fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
                $write_all(self.iter(), $write, out)
            }

            fn decode(bytes: &[u8]) -> Result<Self, BoxError> {
                Self::decode_part(bytes, false)
            }

            fn decode_part(bytes: &[u8], is_stored: bool) -> Result<Self, BoxError> {
                read_items(bytes, is_stored, $read)
            }

            fn encoding_name() -> String {
                $name
            }
        }
    )*};
}

fn name_of<T: Data>(kind: &str) -> String {
    format!("{kind} of {}", T::encoding_name())
}

collections!(
    [T: Data] Vec<T>: write_in_order, write_part, read_part::<T>, name_of::<T>("list");
    [T: Data] VecDeque<T>: write_in_order, write_part, read_part::<T>, name_of::<T>("list");
    [T: Data + Ord] BTreeSet<T>: write_in_order, write_part, read_part::<T>, name_of::<T>("set");
    [T: Data + Eq + Hash, S: BuildHasher + Default + Clone + Send + Sync + 'static] HashSet<T, S>:
        write_sorted, write_part, read_part::<T>, name_of::<T>("set");
    [K: Data + Ord, V: Data] BTreeMap<K, V>: write_in_order, write_entry, read_entry::<K, V>, name_of::<(K, V)>("map");
    [K: Data + Eq + Hash, V: Data, S: BuildHasher + Default + Clone + Send + Sync + 'static] HashMap<K, V, S>:
        write_sorted, write_entry, read_entry::<K, V>, name_of::<(K, V)>("map");
);
