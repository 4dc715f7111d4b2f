//! Parses the messages of `pgoutput`, version 1, and the rows of a query. Values share the memory of their message.

use bytes::{Buf, Bytes, TryGetError};
use ottla_connect::{Error, Result};
use pgwire_replication::protocol::replication::pg_to_unix_timestamp;

#[derive(Clone)]
pub(super) enum Cell {
    Null,
    /// A large value that an update has not changed.
    Unchanged,
    Text(Bytes),
}

impl Cell {
    pub(super) fn text(&self) -> Option<&str> {
        if let Cell::Text(text) = self { str::from_utf8(text).ok() } else { None }
    }
}

#[derive(Clone)]
pub(super) struct RelationColumn {
    pub(super) name: String,
    pub(super) type_oid: u32,
    pub(super) modifier: i32,
    /// It is part of the replica identity.
    pub(super) is_identity: bool,
}

/// A table as it was at the time of the changes that follow.
#[derive(Clone)]
pub(super) struct Relation {
    pub(super) oid: u32,
    pub(super) schema: String,
    pub(super) name: String,
    /// The letter of `pg_class.relreplident`.
    pub(super) identity: u8,
    pub(super) columns: Vec<RelationColumn>,
}

pub(super) struct OldRow {
    pub(super) cells: Vec<Cell>,
    /// Otherwise it has only the replica identity.
    pub(super) is_whole: bool,
}

pub(super) enum Output {
    /// `commit_lsn` is where the transaction's commit record begins. The time is in microseconds since 1970.
    Begin {
        commit_lsn: u64,
        time: i64,
        xid: u32,
    },
    Commit {
        end_lsn: u64,
    },
    Origin {
        lsn: u64,
        name: String,
    },
    /// A type that is not built in. For a domain, the names are those of its base type.
    Type {
        oid: u32,
        schema: String,
        name: String,
    },
    Relation(Relation),
    /// An insert has no old row, and a delete no new one. An update has an old one only if the replica identity needs it.
    Change {
        oid: u32,
        old: Option<OldRow>,
        new: Option<Vec<Cell>>,
        is_insert: bool,
    },
    Truncate(Vec<u32>),
    Other,
}

type Parsed<T> = Result<T, TryGetError>;

fn take(data: &mut Bytes, length: usize) -> Parsed<Bytes> {
    if length <= data.len() {
        Ok(data.split_to(length))
    } else {
        Err(TryGetError { requested: length, available: data.len() })
    }
}

fn string(data: &mut Bytes) -> Parsed<String> {
    let text = take(data, data.iter().position(|byte| *byte == 0).unwrap_or(usize::MAX))?;
    data.advance(1);
    Ok(String::from_utf8_lossy(&text).into())
}

/// A count, and as many items.
fn list<T>(data: &mut Bytes, item: impl Fn(&mut Bytes) -> Parsed<T>) -> Parsed<Vec<T>> {
    let count = data.try_get_u16()?.into();
    let mut items = Vec::with_capacity(count);
    for _ in 0..count {
        items.push(item(data)?);
    }
    Ok(items)
}

fn tuple(data: &mut Bytes) -> Parsed<Vec<Cell>> {
    list(data, |data| match data.try_get_u8()? {
        b'n' => Ok(Cell::Null),
        b'u' => Ok(Cell::Unchanged),
        _ => data.try_get_u32().and_then(|length| take(data, length as usize)).map(Cell::Text),
    })
}

fn output(data: &mut Bytes) -> Parsed<Output> {
    let column = |data: &mut Bytes| {
        Ok(RelationColumn {
            is_identity: data.try_get_u8()? & 1 == 1,
            name: string(data)?,
            type_oid: data.try_get_u32()?,
            modifier: data.try_get_i32()?,
        })
    };
    Ok(match data.try_get_u8()? {
        b'B' => Output::Begin {
            commit_lsn: data.try_get_u64()?,
            time: pg_to_unix_timestamp(data.try_get_i64()?),
            xid: data.try_get_u32()?,
        },
        b'C' => Output::Commit { end_lsn: take(data, 9).and_then(|_| data.try_get_u64())? },
        b'O' => Output::Origin { lsn: data.try_get_u64()?, name: string(data)? },
        b'Y' => Output::Type { oid: data.try_get_u32()?, schema: string(data)?, name: string(data)? },
        b'R' => Output::Relation(Relation {
            oid: data.try_get_u32()?,
            schema: string(data)?,
            name: string(data)?,
            identity: data.try_get_u8()?,
            columns: list(data, column)?,
        }),
        tag @ (b'I' | b'U' | b'D') => {
            let (oid, mut old, mut new) = (data.try_get_u32()?, None, None);
            while let Ok(kind) = data.try_get_u8() {
                match (kind, tuple(data)?) {
                    (b'N', cells) => new = Some(cells),
                    (_, cells) => old = Some(OldRow { cells, is_whole: kind == b'O' }),
                }
            }
            Output::Change { oid, old, new, is_insert: tag == b'I' }
        }
        b'T' => {
            let (count, _options) = (data.try_get_u32()?, data.try_get_u8()?);
            Output::Truncate((0..count).map(|_| data.try_get_u32()).collect::<Parsed<_>>()?)
        }
        _ => Output::Other,
    })
}

fn truncated(_: TryGetError) -> Error {
    Error::task("a message from PostgreSQL is truncated")
}

pub(super) fn parse(mut data: Bytes) -> Result<Output> {
    output(&mut data).map_err(truncated)
}

pub(super) fn parse_row(mut data: Bytes) -> Result<Vec<Cell>> {
    let cell = |data: &mut Bytes| {
        usize::try_from(data.try_get_i32()?)
            .map_or(Ok(Cell::Null), |length| take(data, length).map(Cell::Text))
    };
    list(&mut data, cell).map_err(truncated)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_update_has_both_rows() {
        let Ok(Output::Change { oid: 7, old: Some(old), new: Some(new), is_insert: false }) =
            parse(Bytes::from_static(b"U\0\0\0\x07K\0\x02t\0\0\0\x011nN\0\x02t\0\0\0\x012u"))
        else {
            panic!("it is an update")
        };
        assert!(!old.is_whole && matches!(&old.cells[..], [Cell::Text(key), Cell::Null] if key == "1"));
        assert!(matches!(&new[..], [Cell::Text(key), Cell::Unchanged] if key == "2"));
    }

    proptest! {
        #[test]
        fn a_truncated_relation_is_an_error(length in 0..23usize) {
            let whole = Bytes::from_static(b"R\0\0\0\x07s\0t\0d\0\x01\x01c\0\0\0\0\x17\xff\xff\xff\xff");
            prop_assert!(parse(whole.slice(..length)).is_err() && parse(whole).is_ok());
        }
    }
}
