//! Typed and ranged access to a task's stores.

use super::{Buffer, Cx, graph::StoreId, keys::time_at};
use crate::{
    Data, Error, Result,
    store::{Row, Rows, View},
};

/// Rows that one read of a range copies.
const PAGE_ROWS: usize = 256;

type Visit<'a, C> = &'a mut dyn FnMut(&mut C, &[u8], Row<'_>) -> Result<()>;

/// The bytes of a key or value that is not null.
pub(crate) fn encoded<T: Data>(value: &T) -> Result<Buffer> {
    let mut buffer = Buffer::new();
    buffer.append_data(value).map(|()| buffer)
}

/// Reads what a store holds.
pub(crate) fn decoded<T: Data>(bytes: &[u8]) -> Result<T> {
    T::decode_part(bytes, true).map_err(|why| Error::unreadable(std::any::type_name::<T>(), &why))
}

impl Buffer {
    pub(crate) fn append_data<T: Data>(&mut self, value: &T) -> Result<()> {
        value.encode(self).map_err(|why| Error::unencodable(std::any::type_name::<T>(), &why))
    }
}

impl Cx<'_> {
    /// A row's value and time.
    pub(crate) fn read<V: Data>(&self, store: StoreId, key: &[u8]) -> Result<Option<(V, i64)>> {
        self.stores[store].get(key, |row| row.map(|row| Ok((decoded(row.value)?, row.time))).transpose())
    }

    /// Writes a row, or deletes it if there is no value.
    pub(crate) fn store<V: Data>(
        &mut self,
        store: StoreId,
        key: &[u8],
        value: Option<&V>,
        time: i64,
    ) -> Result<()> {
        let value = value.map(encoded).transpose()?;
        self.stores[store].put(key, value.as_ref().map(|value| Row { value, time }));
        Ok(())
    }

    /// Lends `work` a copy of at most `limit` rows, from `from` to before `to`.
    pub(crate) fn with_rows<T>(
        &mut self,
        store: StoreId,
        (from, to): (&[u8], Option<&[u8]>),
        limit: usize,
        work: impl FnOnce(&mut Self, &Rows) -> Result<T>,
    ) -> Result<T> {
        let mut rows = self.spare_rows.pop().unwrap_or_default();
        let result = self.stores[store]
            .scan(View::Latest, from, to, limit, &mut rows)
            .and_then(|()| work(self, &rows));
        self.spare_rows.push(rows);
        result
    }

    /// Visits the rows from `from` to before `to` in key order. `visit` may change the store.
    pub(crate) fn each(
        &mut self,
        store: StoreId,
        (from, to): (&[u8], Option<&[u8]>),
        visit: Visit<'_, Self>,
    ) -> Result<()> {
        let mut next: Option<Buffer> = None;
        loop {
            next = self.with_rows(
                store,
                (next.as_ref().map_or(from, |next| next), to),
                PAGE_ROWS,
                |cx, rows| {
                    rows.iter().try_for_each(|(key, row)| visit(cx, key, row))?;
                    Ok(rows
                        .iter()
                        .next_back()
                        .filter(|_| rows.len() == PAGE_ROWS)
                        .map(|(key, _)| Buffer::of(key).with(&[0])))
                },
            )?;
            if next.is_none() {
                return Ok(());
            }
        }
    }

    /// The first key of a queue, if its time is not after `until`.
    pub(crate) fn due(&mut self, store: StoreId, tag: u8, until: i64) -> Result<Option<Buffer>> {
        if self.spare_rows.is_empty() {
            self.spare_rows.push(Rows::default());
        }
        let head = self.stores[store].head(tag, &mut self.spare_rows[0])?;
        Ok(head.filter(|key| time_at(key, 1) <= until).map(Buffer::of))
    }

    /// Deletes rows from the front of a queue whose time is not after `until`, and passes their keys to `then`. It deletes at most
    /// `limit`, so that expiry is spread over the following records.
    pub(crate) fn expire(
        &mut self,
        store: StoreId,
        tag: u8,
        until: i64,
        limit: usize,
        then: &mut dyn FnMut(&mut Self, &[u8]) -> Result<()>,
    ) -> Result<()> {
        for _ in 0..limit {
            let Some(key) = self.due(store, tag, until)? else { break };
            self.stores[store].put(&key, None);
            then(self, &key)?;
        }
        Ok(())
    }

    /// Moves one of a store's clocks to `time` if that is later, and returns it.
    pub(crate) fn advance(&mut self, store: StoreId, clock: usize, time: i64) -> Result<i64> {
        let clock = &mut self.stores[store].clocks()?[clock];
        *clock = time.max(*clock);
        Ok(*clock)
    }

    /// Counts one of a store's clocks up, and returns it.
    pub(crate) fn next_number(&mut self, store: StoreId, clock: usize) -> Result<i64> {
        let clock = &mut self.stores[store].clocks()?[clock];
        *clock += 1;
        Ok(*clock)
    }
}
