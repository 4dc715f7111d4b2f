//! Reads the committed rows of a store, for interactive queries and the test driver.

use std::ops::RangeInclusive;

use crate::{
    Data, Error, Result, Windowed,
    dsl::{
        versioned,
        windows::{Shape, Span},
    },
    engine::{
        Graph, Layout, StoreId, TIME_MAX, decoded, encoded, history,
        keys::{time_at, time_before},
    },
    store::{Rows, Store, View},
};

/// Whether a number or a string with one encoding name would be misread under the other, without failing to decode.
fn is_misread<Asked: Data>(stored: &str) -> bool {
    const KINDS: [&[&str]; 7] = [
        &["string"],
        &["f32"],
        &["f64"],
        &["i16", "u16"],
        &["i32", "u32"],
        &["i64", "u64"],
        &["i128", "u128"],
    ];
    let kind = |name: &str| KINDS.iter().position(|kind| kind.contains(&name));
    // The name of a nested type is costly, so it is only asked for if the store has a plain one.
    kind(stored).is_some_and(|stored| kind(&Asked::encoding_name()).is_some_and(|asked| stored != asked))
}

impl Graph {
    /// Finds a store for a query with these types.
    pub(crate) fn store_for<K: Data, V: Data>(&self, name: &str) -> Result<StoreId> {
        let store = self.store_named(name)?;
        let definition = &self.stores[store].definition;
        let types = definition
            .split_once(", with keys of ")
            .and_then(|(_, types)| types.split_once(" and values of "));
        match types.is_some_and(|(keys, values)| is_misread::<K>(keys) || is_misread::<V>(values)) {
            true => Err(Error::invalid(format!(
                "the query asks for keys of {} and values of {}, but the store {name} is {definition}",
                K::encoding_name(),
                V::encoding_name()
            ))),
            false => Ok(store),
        }
    }

    fn store_named(&self, name: &str) -> Result<StoreId> {
        self.stores
            .iter()
            .position(|store| store.name == name && store.layout != Layout::Internal)
            .ok_or_else(|| {
                let known: Vec<&str> = self
                    .stores
                    .iter()
                    .filter(|store| store.layout != Layout::Internal)
                    .map(|store| &*store.name)
                    .collect();
                Error::invalid(format!(
                    "no store named {name} can be queried. The topology has: {}",
                    known.join(", ")
                ))
            })
    }
}

fn wrong_kind() -> Error {
    Error::invalid(
        "the query does not fit its store: use `windows` for windows and sessions, `get` for other tables, and `range` for those that are not versioned",
    )
}

pub(crate) fn get<V: Data>(store: &Store, layout: Layout, key: &[u8]) -> Result<Option<V>> {
    match layout {
        Layout::KeyValue => {
            store.get_in(View::Committed, key, |row| row.map(|row| decoded(row.value)).transpose())
        }
        Layout::Versioned { .. } => {
            Ok(versioned::find(store, View::Committed, key, i64::MAX, &mut Rows::default())?
                .map(|(value, _)| value))
        }
        Layout::Windows(_) | Layout::Internal => Err(wrong_kind()),
    }
}

/// The bytes of a range's bounds.
pub(crate) type Bounds = (Vec<u8>, Option<Vec<u8>>);

pub(crate) fn bounds<K: Data>(from: Option<&K>, to: Option<&K>) -> Result<Bounds> {
    let bytes = |key: Option<&K>| key.map(|key| encoded(key).map(|bytes| bytes.to_vec())).transpose();
    Ok((bytes(from)?.unwrap_or_default(), bytes(to)?))
}

/// The first rows of a range, from several tasks' parts of a store.
pub(crate) fn range<K: Data, V: Data>(
    parts: &[&Store],
    layout: Layout,
    (from, to): &Bounds,
    limit: usize,
) -> Result<Vec<(K, V)>> {
    if layout != Layout::KeyValue {
        return Err(wrong_kind());
    }
    let mut pages: Vec<Rows> = parts.iter().map(|_| Rows::default()).collect();
    for (store, rows) in parts.iter().zip(&mut pages) {
        store.scan(View::Committed, from, to.as_deref(), limit, rows)?;
    }
    let mut all: Vec<_> =
        pages.iter().flat_map(Rows::iter).filter(|(key, _)| !key.starts_with(history::PREFIX)).collect();
    all.sort_by_key(|(key, _)| *key);
    all.into_iter().take(limit).map(|(key, row)| Ok((decoded(key)?, decoded(row.value)?))).collect()
}

/// The windows of a key that start within `starts`, in order.
pub(crate) fn windows<K: Data, V: Data>(
    store: &Store,
    layout: Layout,
    key: &K,
    starts: RangeInclusive<i64>,
) -> Result<Vec<(Windowed<K>, V)>> {
    let Layout::Windows(shape) = layout else { return Err(wrong_kind()) };
    let (bytes, mut rows, mut found) = (encoded(key)?, Rows::default(), Vec::new());
    let (first, last) = ((*starts.start()).clamp(0, TIME_MAX + 1), *starts.end());
    let mut add = |Span { start, end }, value: &[u8]| {
        decoded(value).map(|value| found.push((Windowed { key: key.clone(), start, end }, value)))
    };
    let Shape::Hopping { size, .. } = shape else {
        let ending = |end| shape.row(&bytes, Span { start: 0, end });
        store.scan(View::Committed, &ending(first), Some(&ending(i64::MAX)), usize::MAX, &mut rows)?;
        let spans = rows
            .iter()
            .map(|(key, row)| (Span { start: time_before(key, 0), end: time_before(key, 8) }, row));
        spans
            .filter(|(span, _)| starts.contains(&span.start))
            .try_for_each(|(span, row)| add(span, row.value))?;
        return Ok(found);
    };
    // The rows are ordered by start, so this skips from each start that any key has to the next.
    let mut from = first;
    loop {
        store.scan(View::Committed, &shape.ending_from(from + size), None, 1, &mut rows)?;
        let Some(start) =
            rows.iter().next().map(|(key, _)| time_at(key, 1)).filter(|start| (from..=last).contains(start))
        else {
            return Ok(found);
        };
        let span = Span { start, end: start + size };
        store.get_in(View::Committed, &shape.row(&bytes, span), |row| {
            row.map_or(Ok(()), |row| add(span, row.value))
        })?;
        from = start + 1;
    }
}
