//! Operators that call an asynchronous function for each record.

use std::{fmt::Display, sync::Arc, time::Duration};

use bytes::Bytes;

use super::{Shared, Stream, definition};
use crate::{
    Data, Error, Result,
    data::decode_nullable,
    engine::{
        AsyncOperator, Cx, Layout, Port,
        calls::{Call, Emit},
        encoded,
    },
};

const LIMIT_MAX: usize = 100_000;
const TIMEOUT_MAX: Duration = Duration::from_secs(86_400);

/// How an asynchronous operator, such as [`Stream::map_async`], runs its calls.
#[derive(Clone, Copy, Debug)]
pub struct Calls {
    limit: usize,
    timeout: Duration,
    orders_keys: bool,
}

impl Calls {
    /// An instance runs at most `limit` calls of the operator at a time, and cancels one that has run for `timeout`. Calls with equal
    /// keys run one after the other.
    pub fn new(limit: usize, timeout: Duration) -> Calls {
        Calls { limit, timeout, orders_keys: true }
    }

    /// Lets calls with equal keys run at the same time, which suits calls that change nothing. The results stay in order.
    pub fn overlapping_keys(self) -> Calls {
        Calls { orders_keys: false, ..self }
    }
}

/// Passes the result of a call on, given the record that it was for.
type Forward<K, V, R, K2, V2> = fn(&mut Cx<'_>, &Port<K2, V2>, (&K, &V), R, i64) -> Result<()>;

fn nullable_bytes(value: &impl Data) -> Result<Option<Bytes>> {
    (!value.is_null()).then(|| Ok(Bytes::copy_from_slice(&encoded(value)?))).transpose()
}

fn stored<T: Data>(bytes: Option<&[u8]>) -> Result<T> {
    decode_nullable(bytes, true).map_err(|why| Error::unreadable(std::any::type_name::<T>(), &why))
}

/// Each of these calls its function with a copy of each record, and emits the results in the order of the records. A call that fails,
/// panics or times out makes its record a [bad one](crate::OnBadRecord).
///
/// The *result* of a call counts exactly once, but after a failure the call itself can be made again. `name` names the store that
/// has the records whose results are still missing.
impl<'b, K: Data, V: Data> Stream<'b, K, V> {
    /// Replaces each value. Keys stay, so this needs no repartitioning.
    pub fn map_values_async<
        V2: Send + 'static,
        E: Display,
        F: Future<Output = Result<V2, E>> + Send + 'static,
    >(
        &self,
        name: &str,
        calls: Calls,
        map: impl Fn(K, V) -> F + Shared,
    ) -> Stream<'b, K, V2> {
        self.call("map values", name, calls, map, |cx, out, (key, _), value, time| {
            out.send(cx, key, &value, time)
        })
    }

    /// Replaces each key and value.
    pub fn map_async<K2, V2, E: Display, F>(
        &self,
        name: &str,
        calls: Calls,
        map: impl Fn(K, V) -> F + Shared,
    ) -> Stream<'b, K2, V2>
    where
        K2: Send + 'static,
        V2: Send + 'static,
        F: Future<Output = Result<(K2, V2), E>> + Send + 'static,
    {
        self.call("map", name, calls, map, |cx, out, _, (key, value), time| out.send(cx, &key, &value, time))
            .with_new_keys()
    }

    /// Keeps the records for which the call gives true.
    pub fn filter_async<E: Display, F: Future<Output = Result<bool, E>> + Send + 'static>(
        &self,
        name: &str,
        calls: Calls,
        keeps: impl Fn(K, V) -> F + Shared,
    ) -> Self {
        self.call(
            "filter",
            name,
            calls,
            keeps,
            |cx, out, (key, value), is_kept, time| {
                if is_kept { out.send(cx, key, value, time) } else { Ok(()) }
            },
        )
    }

    /// Replaces each value with any number of values. An `Option` will do for none or one.
    pub fn flat_map_values_async<I, E: Display, F>(
        &self,
        name: &str,
        calls: Calls,
        map: impl Fn(K, V) -> F + Shared,
    ) -> Stream<'b, K, I::Item>
    where
        I: IntoIterator<Item: 'static> + Send + 'static,
        F: Future<Output = Result<I, E>> + Send + 'static,
    {
        self.call("flat map values", name, calls, map, |cx, out, (key, _), values: I, time| {
            values.into_iter().try_for_each(|value| out.send(cx, key, &value, time))
        })
    }

    /// Replaces each record with any number of keys and values.
    pub fn flat_map_async<K2: 'static, V2: 'static, I, E: Display, F>(
        &self,
        name: &str,
        calls: Calls,
        map: impl Fn(K, V) -> F + Shared,
    ) -> Stream<'b, K2, V2>
    where
        I: IntoIterator<Item = (K2, V2)> + Send + 'static,
        F: Future<Output = Result<I, E>> + Send + 'static,
    {
        let results = self.call("flat map", name, calls, map, |cx, out, _, records: I, time| {
            records.into_iter().try_for_each(|(key, value)| out.send(cx, &key, &value, time))
        });
        results.with_new_keys()
    }

    /// Passes each record on once its call has succeeded. This suits a call that writes to another system.
    pub fn inspect_async<E: Display, F: Future<Output = Result<(), E>> + Send + 'static>(
        &self,
        name: &str,
        calls: Calls,
        look: impl Fn(K, V) -> F + Shared,
    ) -> Self {
        self.call("inspect", name, calls, look, |cx, out, (key, value), (), time| {
            out.send(cx, key, value, time)
        })
    }

    fn call<R: Send + 'static, K2: 'static, V2: 'static, E: Display, F>(
        &self,
        label: &str,
        name: &str,
        Calls { limit, timeout, orders_keys }: Calls,
        function: impl Fn(K, V) -> F + Shared,
        forward: Forward<K, V, R, K2, V2>,
    ) -> Stream<'b, K2, V2>
    where
        F: Future<Output = Result<R, E>> + Send + 'static,
    {
        if !(1..=LIMIT_MAX).contains(&limit) || timeout.is_zero() || TIMEOUT_MAX < timeout {
            self.builder.refuse(format!(
                "the calls of {name} need a limit between 1 and {LIMIT_MAX}, and a timeout above zero and of at most one day"
            ));
        }
        let results = self.child(&format!("{label} asynchronously"));
        let store =
            self.builder.store(name, Layout::Internal, definition::<K, V>("pending calls"), results.node);
        let (function, out) = (Arc::new(function), Arc::clone(&results.port));
        let prepare = Box::new(move |key: Option<&[u8]>, value: Option<&[u8]>| -> Result<Call> {
            let (key, value, function, out) =
                (stored::<K>(key)?, stored::<V>(value)?, function.clone(), out.clone());
            Ok(Box::pin(async move {
                let result = function(key.clone(), value.clone()).await.map_err(|why| why.to_string())?;
                Ok(Box::new(move |cx: &mut Cx<'_>, time| forward(cx, &out, (&key, &value), result, time))
                    as Emit)
            }))
        });
        let operator = AsyncOperator { node: results.node, store, limit, timeout, orders_keys, prepare };
        self.builder.graph.borrow_mut().calls.push(operator);
        self.port.attach(Box::new(move |cx, key, value, time| {
            cx.enqueue(store, nullable_bytes(key)?, nullable_bytes(value)?, time)
        }));
        results
    }
}
