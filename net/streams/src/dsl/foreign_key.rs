//! Joins a table with another whose key is part of its rows.
//!
//! The two rows are in different tasks. Each left row *subscribes* to its foreign key through one topic. The right table's task stores
//! the subscription, and responds through a second topic, at once and whenever its row changes. A response carries the hash of the
//! left row, so that one for an outdated row is recognized. If a stream looks the result up, a response is joined with the
//! [left row of its time](super::replaced_rows) instead of the latest one.

use std::sync::Arc;

use bytes::Bytes;

use super::{
    Shared, Stream, Table, replaced_rows,
    table::{Version, unless_null},
};
use crate::{
    BoxError, Data,
    engine::{Buffer, ForeignKeyJoin, Layout, StoreId, decoded, encoded},
};

/// What a subscription asks for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Request {
    Cancel,
    CancelAndRespond,
    Respond,
    /// Without a match, the response deletes a result only if there is one.
    RespondQuietly,
}

/// A hash of the left row.
type Hash = [u8; 16];
const DELETED: Hash = [0; 16];

#[derive(Clone)]
struct Subscription {
    request: Request,
    hash: Hash,
    /// The left row's key.
    key: Bytes,
}

impl Data for Subscription {
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
        out.push(self.request as u8);
        out.extend(self.hash);
        self.key.encode(out)
    }

    fn decode(bytes: &[u8]) -> Result<Subscription, BoxError> {
        const REQUESTS: [Request; 4] =
            [Request::Cancel, Request::CancelAndRespond, Request::Respond, Request::RespondQuietly];
        let ([request, hash @ ..], key) =
            bytes.split_first_chunk::<17>().ok_or("a subscription is truncated")?;
        let request = *REQUESTS.get(usize::from(*request)).ok_or("a subscription has an unknown request")?;
        Ok(Subscription { request, hash: *hash, key: Bytes::decode(key)? })
    }
}

#[derive(Clone)]
struct Response<V> {
    hash: Hash,
    is_quiet: bool,
    row: Option<V>,
}

impl<V: Data> Data for Response<V> {
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
        out.extend(self.hash);
        out.extend([u8::from(self.is_quiet), self.row.is_some().into()]);
        self.row.encode(out)
    }

    fn decode(bytes: &[u8]) -> Result<Response<V>, BoxError> {
        let ([hash @ .., is_quiet, has_row], row) =
            bytes.split_first_chunk::<18>().ok_or("a response is truncated")?;
        Ok(Response {
            hash: *hash,
            is_quiet: *is_quiet != 0,
            row: (*has_row != 0).then(|| V::decode(row)).transpose()?,
        })
    }
}

/// What the left table's task remembers of a row. The hash cannot be computed again, because a value may encode differently each time.
#[derive(Clone, Copy)]
struct Sent {
    hash: Hash,
    has_result: bool,
}

impl Data for Sent {
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
        out.extend(self.hash);
        out.push(self.has_result.into());
        Ok(())
    }

    fn decode(bytes: &[u8]) -> Result<Sent, BoxError> {
        let [hash @ .., has_result] = <[u8; 17]>::try_from(bytes)?;
        Ok(Sent { hash, has_result: has_result != 0 })
    }
}

/// A left row that has been replaced.
#[derive(Clone)]
struct Replaced<V> {
    hash: Hash,
    /// `None` if the hash is [`DELETED`].
    row: Option<V>,
}

impl<V: Data> Data for Replaced<V> {
    fn encode(&self, out: &mut Vec<u8>) -> Result<(), BoxError> {
        out.extend(self.hash);
        self.row.encode(out)
    }

    fn decode(bytes: &[u8]) -> Result<Replaced<V>, BoxError> {
        let (hash, row) = bytes.split_first_chunk::<16>().ok_or("a replaced row is truncated")?;
        Ok(Replaced { hash: *hash, row: (*hash != DELETED).then(|| V::decode_part(row, true)).transpose()? })
    }
}

fn hash_of<V: Data>(row: Option<&V>) -> crate::Result<Hash> {
    Ok(row.map(encoded).transpose()?.map_or(0, |bytes| twox_hash::XxHash3_128::oneshot(&bytes)).to_be_bytes())
}

/// The result has this table's keys. The tables' topics may have different partition counts.
impl<'b, K: Data, V: Data> Table<'b, K, V> {
    /// A row for each row of this table whose `foreign_key` is in the other one.
    pub fn join_by<K2: Data, V2: Data, R: Data>(
        &self,
        other: &Table<'b, K2, V2>,
        name: &str,
        foreign_key: impl Fn(&V) -> Option<K2> + Shared,
        join: impl Fn(&V, &V2) -> R + Shared,
    ) -> Table<'b, K, R> {
        self.join_foreign(other, name, false, foreign_key, move |left, right| unless_null(join(left, right?)))
    }

    /// A row for each row of this table, with the row of its `foreign_key` if the other table has one.
    pub fn left_join_by<K2: Data, V2: Data, R: Data>(
        &self,
        other: &Table<'b, K2, V2>,
        name: &str,
        foreign_key: impl Fn(&V) -> Option<K2> + Shared,
        join: impl Fn(&V, Option<&V2>) -> R + Shared,
    ) -> Table<'b, K, R> {
        self.join_foreign(other, name, true, foreign_key, move |left, right| unless_null(join(left, right)))
    }

    fn join_foreign<K2: Data, V2: Data, R: Data>(
        &self,
        other: &Table<'b, K2, V2>,
        name: &str,
        is_left: bool,
        foreign_key: impl Fn(&V) -> Option<K2> + Shared,
        join: impl Fn(&V, Option<&V2>) -> Option<R> + Shared,
    ) -> Table<'b, K, R> {
        let (subscriptions, sent) = self.subscribe(name, is_left, foreign_key);
        let responses = subscriptions.respond::<K, V2>(other, name);
        self.changes.builder.graph.borrow_mut().foreign_key_joins.push(ForeignKeyJoin {
            name: name.into(),
            sent,
            right: other.changes.node,
            subscriptions: subscriptions.node,
            responses: responses.node,
        });
        self.resolve(&responses, name, sent, join)
    }

    /// Returns the subscriptions, and the store that has each row's [`Sent`].
    fn subscribe<K2: Data>(
        &self,
        name: &str,
        is_left: bool,
        foreign_key: impl Fn(&V) -> Option<K2> + Shared,
    ) -> (Stream<'b, Option<K2>, Subscription>, StoreId) {
        let builder = self.changes.builder;
        self.lineage.send_old(builder, true);
        let sent = self.used().child::<Option<K2>, Subscription>("subscribe").with_new_keys();
        let (store, out) = (
            builder.store(
                &format!("{name}-sent"),
                Layout::Internal,
                format!("the subscriptions of keys of {}", K::encoding_name()),
                sent.node,
            ),
            Arc::clone(&sent.port),
        );
        self.changes.port.attach(Box::new(move |cx, key, change, time| {
            if !change.is_latest {
                return cx.drop_record();
            }
            if change.old.is_none() && change.new.is_none() {
                return Ok(());
            }
            let foreign = |row: &Option<V>| row.as_ref().and_then(&foreign_key).and_then(unless_null);
            let (old, new, key, hash) =
                (foreign(&change.old), foreign(&change.new), encoded(key)?, hash_of(change.new.as_ref())?);
            let earlier = cx.read::<Sent>(store, &key)?.map(|(sent, _)| sent);
            if let Some(earlier) = earlier
                && cx.graph.flow.looked_up_joins.contains(&store)
            {
                let hash = if change.old.is_some() { earlier.hash } else { DELETED };
                let replaced = encoded(&Replaced { hash, row: change.old.clone() })?;
                replaced_rows::save(cx, store, &key, replaced, time)?;
            }
            let has_result = earlier.is_some_and(|sent| sent.has_result);
            cx.store(store, &key, Some(&Sent { hash, has_result }), time)?;
            let has_moved = old.is_some() && (new.is_none() || *encoded(&old)? != *encoded(&new)?);
            // Exactly one message of each change is answered, so that the result does not depend on their order.
            let (leaving, joining) = match (has_moved, is_left) {
                (true, false) if new.is_none() => (Some(Request::CancelAndRespond), None),
                (true, _) => (Some(Request::Cancel), Some(Request::Respond)),
                (false, true) => (None, Some(Request::Respond)),
                (false, false) => (None, Some(Request::RespondQuietly)),
            };
            let key = Bytes::copy_from_slice(&key);
            let mut messages = leaving
                .map(|request| (&old, request))
                .into_iter()
                .chain(joining.map(|request| (&new, request)));
            messages.try_for_each(|(foreign, request)| {
                out.send(cx, foreign, &Subscription { request, hash, key: key.clone() }, time)
            })
        }));
        let received = sent.repartition(&format!("{name}-subscriptions"), None);
        builder.passes_null_keys(received.node);
        (received, store)
    }

    fn resolve<V2: Data, R: Data>(
        &self,
        responses: &Stream<'b, K, Response<V2>>,
        name: &str,
        store: StoreId,
        join: impl Fn(&V, Option<&V2>) -> Option<R> + Shared,
    ) -> Table<'b, K, R> {
        let (rows, joined) = (
            self.readable(),
            responses.child_with::<_, _, K, Option<R>>(&self.changes, "join by foreign key"),
        );
        joined.builder.graph.borrow_mut().stores[store].nodes.push(joined.node);
        let out = joined.port.clone();
        responses.port.attach(Box::new(move |cx, key, response, time| {
            let bytes = encoded(key)?;
            let sent = cx
                .read::<Sent>(store, &bytes)?
                .map_or(Sent { hash: DELETED, has_result: false }, |(sent, _)| sent);
            let is_looked_up = cx.graph.flow.looked_up_joins.contains(&store);
            let replaced = if is_looked_up { replaced_rows::find(cx, store, &bytes, time)? } else { None };
            let replaced = replaced.map(|saved| decoded::<Replaced<V>>(&saved)).transpose()?;
            if replaced.as_ref().map_or(sent.hash, |replaced| replaced.hash) != response.hash {
                return Ok(());
            }
            if is_looked_up {
                replaced_rows::expire(cx, store, &bytes, time)?;
            }
            let is_gone = sent.hash == DELETED && replaced.is_none();
            let left = match replaced {
                Some(replaced) => replaced.row,
                None => rows(cx, key, Version::Latest)?.map(|(left, _)| left),
            };
            let result = left.and_then(|left| join(&left, response.row.as_ref()));
            if is_gone || sent.has_result != result.is_some() {
                cx.store(
                    store,
                    &bytes,
                    (!is_gone).then_some(&Sent { has_result: result.is_some(), ..sent }),
                    time,
                )?;
            }
            match response.is_quiet && response.row.is_none() && !sent.has_result {
                true => Ok(()),
                false => out.send(cx, key, &result, time),
            }
        }));
        joined.changes_to_table(name)
    }
}

impl<'b, K2: Data> Stream<'b, Option<K2>, Subscription> {
    fn respond<K: Data, V2: Data>(
        &self,
        table: &Table<'b, K2, V2>,
        name: &str,
    ) -> Stream<'b, K, Response<V2>> {
        table.lineage.send_old(self.builder, true);
        let (rows, responses) =
            (table.readable(), self.child_with::<_, _, K, Response<V2>>(&table.changes, "respond"));
        self.builder.require_keys(responses.partitioning.sources());
        let store = self.builder.store(
            &format!("{name}-subscriptions"),
            Layout::Internal,
            super::definition::<K2, K>("subscribers"),
            responses.node,
        );
        let out = Arc::clone(&responses.port);
        self.port.attach(Box::new(move |cx, foreign, Subscription { request, hash, key }, time| {
            let mut found = None;
            if let Some(foreign) = foreign {
                let stays = matches!(request, Request::Respond | Request::RespondQuietly);
                let row = stays.then_some(crate::store::Row { value: hash, time });
                cx.stores[store].put(&Buffer::new().delimited(&encoded(foreign)?).with(&[0]).with(key), row);
                found = rows(cx, foreign, Version::Latest)?;
            }
            let time = found.as_ref().map_or(time, |row| row.1.max(time));
            let row = match (request, found) {
                (Request::Cancel, _) => return Ok(()),
                (Request::CancelAndRespond, _) => None,
                (_, found) => found.map(|(row, _)| row),
            };
            out.send(
                cx,
                &decoded(key)?,
                &Response { hash: *hash, is_quiet: *request == Request::RespondQuietly, row },
                time,
            )
        }));
        let out = Arc::clone(&responses.port);
        table.changes.port.attach(Box::new(move |cx, foreign, change, time| {
            if !change.is_latest {
                return cx.drop_record();
            }
            let foreign = encoded(foreign)?;
            let (from, to) =
                (Buffer::new().delimited(&foreign).with(&[0]), Buffer::new().delimited(&foreign).with(&[1]));
            let mut response = Response { hash: DELETED, is_quiet: false, row: change.new.clone() };
            cx.each(store, (&from, Some(&to)), &mut |cx, subscriber, row| {
                response.hash = row.value.try_into().unwrap_or_default();
                out.send(cx, &decoded(&subscriber[from.len()..])?, &response, time)
            })
        }));
        responses.repartition(&format!("{name}-responses"), None)
    }
}
