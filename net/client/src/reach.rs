//! How a client reaches brokers: the connections that all its users share, and which broker is asked when any will do.

use std::{
    collections::BTreeMap,
    future::pending,
    pin::pin,
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::future::{FutureExt, select, select_all};
use ottla_base::{
    env::{Env, until},
    errors::ErrorCode,
    types::{Mono, Uuid},
};
use ottla_net::{messages::ApiKey, wire::Message};
use tokio::sync::oneshot;

use crate::{
    Client, ClientError, Inner, NO_PANIC, TopicInfo, address,
    api::{Request, Response, UpTo},
    backoff::end_of_try,
    connection::{Connection, OpeningSoon, Untaken},
    login,
    metadata::about,
    outlined::outlined,
    soon::{answer, soon},
    watch::{SUSPECT_AFTER, given_up},
};

/// A caller that waits for a connection.
pub(crate) type Waiter<E> = oneshot::Sender<Result<Arc<Connection<E>>, ClientError>>;

/// How long a broker has for a connection or an answer before another one is tried beside it.
const NEXT_AFTER: Duration = Duration::from_secs(2);

/// A client whose metadata seems outdated asks up to so many brokers in turn.
const SOURCES: usize = 3;

/// Tells those who wait for a connection what became of it, unless their client is gone.
async fn tell<E: Env>(client: Weak<Inner<E>>, address: String, opening: OpeningSoon<E>) {
    let opened = opening.await.unwrap_or(Err(ClientError::Disconnected));
    let Some(client) = client.upgrade() else { return };
    let opened = opened.map(Untaken::take);
    if let Ok(connection) = &opened {
        client.connections.lock().expect(NO_PANIC).insert(address.clone(), connection.clone());
    }
    let waiting = client.waiting.lock().expect(NO_PANIC).remove(&address);
    for waiter in waiting.into_iter().flatten() {
        // A caller that was dropped finds the connection later.
        let _ = waiter.send(opened.clone());
    }
}

impl<E: Env> Client<E> {
    /// The connection to an address, made if there is none that lives. All who ask meanwhile share the outcome of one try, which
    /// goes on if they are dropped.
    pub(crate) async fn connect(&self, address: &str) -> Result<Arc<Connection<E>>, ClientError> {
        let known = self.0.connections.lock().expect(NO_PANIC).get(address).cloned();
        if let Some(connection) = known.filter(|connection| !connection.is_closed()) {
            return Ok(connection);
        }
        let (waiter, connected) = oneshot::channel();
        let is_first = {
            let mut waiting = self.0.waiting.lock().expect(NO_PANIC);
            let waiters = waiting.entry(address.to_owned()).or_default();
            let is_first = waiters.is_empty();
            waiters.retain(|waiter| !waiter.is_closed());
            waiters.push(waiter);
            is_first
        };
        if is_first {
            let opening = self.open_while(address.to_owned(), Client::is_awaited);
            self.0.env.spawn(
                "client-connected",
                outlined(tell(Arc::downgrade(&self.0), address.to_owned(), opening)),
            );
        }
        connected.await.unwrap_or(Err(ClientError::Disconnected))
    }

    /// Opens a connection in a task of its own: a caller that is dropped meanwhile finds it later.
    pub(crate) fn open(&self, address: String) -> OpeningSoon<E> {
        self.open_while(address, |_, _| true)
    }

    /// The same; other brokers are asked about one that hangs only while `is_wanted`.
    #[inline(never)]
    fn open_while(&self, address: String, is_wanted: fn(&Client<E>, &str) -> bool) -> OpeningSoon<E> {
        let (client, env, config) = (Arc::downgrade(&self.0), self.env().clone(), self.config().clone());
        let security = self.security().clone();
        soon(self.env(), "client-connect", async move {
            let is_given_up = async {
                env.sleep(SUSPECT_AFTER).await;
                given_up(&env, &client, &address, |client| is_wanted(client, &address)).await;
            };
            let opened =
                until(is_given_up, Connection::open_secured(&env, &address, &config, &security)).await;
            let gone = || {
                ClientError::Connect(format!(
                    "{address}: no response, and the cluster no longer lists this broker"
                ))
            };
            let opened = opened.unwrap_or_else(|| Err(gone()));
            if let Some(client) = client.upgrade() {
                let mut failures = client.failures.lock().expect(NO_PANIC);
                match &opened {
                    Ok(_) => failures.clear(),
                    Err(e) => drop(failures.insert(address, e.clone())),
                }
            }
            let connection = opened?;
            connection.belongs_to(client);
            Ok(Untaken::new(connection))
        })
    }

    /// Whether a caller still waits for the shared connection to an address.
    fn is_awaited(&self, address: &str) -> bool {
        let waiting = self.0.waiting.lock().expect(NO_PANIC);
        waiting.get(address).into_iter().flatten().any(|waiter| !waiter.is_closed())
    }

    /// Lets go of the connection to an address if that was closed; says whether there was such a one.
    fn takes_closed(&self, address: &str) -> bool {
        let mut connections = self.0.connections.lock().expect(NO_PANIC);
        let is_closed = connections.get(address).is_some_and(|connection| connection.is_closed());
        is_closed && connections.remove(address).is_some()
    }

    /// A connection to any broker that can be reached.
    pub(crate) async fn any(&self) -> Result<Arc<Connection<E>>, ClientError> {
        outlined(async move {
            let mut addresses = self.addresses();
            // Any will do, and not always the same: one that is cut off from the others knows nothing new. Those that are
            // connected come first.
            let start = (self.0.env.random_u64() % addresses.len().max(1) as u64) as usize;
            addresses.rotate_left(start);
            {
                let (mut cluster, connections) = (self.cluster(), self.0.connections.lock().expect(NO_PANIC));
                let wants_other = std::mem::take(&mut cluster.wants_other);
                // A broker that hangs comes last, connected or not.
                addresses.sort_by_key(|address| match connections.get(address).filter(|c| !c.is_closed()) {
                    _ if cluster.has_given_up(address) => 3,
                    Some(c) if c.is_silent(NEXT_AFTER) => 3,
                    Some(_) => u8::from(wants_other && *address == cluster.last_asked),
                    None => 2,
                });
                cluster.last_asked = addresses.first().cloned().unwrap_or_default();
            }
            let (mut failed, mut late) = (BTreeMap::new(), Vec::new());
            for address in &addresses {
                // A broker that hangs takes connections, and answers nothing.
                match until(self.0.env.sleep(NEXT_AFTER), self.connect(address)).await {
                    Some(Ok(connection)) => return Ok(connection),
                    Some(Err(e)) => drop(failed.insert(address.clone(), e)),
                    None => late.push(Box::pin(async move { (address, self.connect(address).await) })),
                }
            }
            while !late.is_empty() {
                let ((address, connected), _, rest) = select_all(late).await;
                match connected {
                    Ok(connection) => return Ok(connection),
                    Err(e) => drop(failed.insert(address.clone(), e)),
                }
                late = rest;
            }
            Err(address::unreachable(&addresses, &failed))
        })
        .await
    }

    /// Prefers another broker for the next question, and connects to one in the background unless there are enough connections.
    /// Waiting for that connection would delay a failover if its broker is the one that is gone.
    pub(crate) fn ask_elsewhere_next(&self) {
        let mut others: Vec<String> = {
            let mut cluster = self.cluster();
            cluster.wants_other = true;
            cluster.brokers.values().cloned().collect()
        };
        let listed = others.len();
        {
            let connections = self.0.connections.lock().expect(NO_PANIC);
            others.retain(|address| connections.get(address).is_none_or(|c| c.is_closed()));
        }
        let has_enough = others.is_empty() || SOURCES <= listed - others.len();
        ottla_base::planted!("client/asks-one-broker": has_enough = true);
        if !has_enough {
            // The attempt goes on without its caller.
            self.connect(&others[(self.0.env.random_u64() % others.len() as u64) as usize]).now_or_never();
        }
    }

    /// Asks any broker what may be asked twice. If the answer is slow, another connection is asked beside it.
    pub(crate) async fn ask_any<A: Message>(
        &self,
        api: UpTo,
        request: Request<'_>,
    ) -> Result<A, ClientError> {
        self.exchange_with_any(api, request).await?.decode()
    }

    async fn exchange_with_any(&self, api: UpTo, request: Request<'_>) -> Result<Response, ClientError> {
        outlined(async move {
            let first = self.any().await?;
            let beside = async {
                self.env().sleep(NEXT_AFTER).await;
                let other = match self.any().await {
                    // A firewall may have forgotten the connection to the only broker.
                    Ok(same) if Arc::ptr_eq(&first, &same) => {
                        answer(&mut self.open(first.address().to_owned())).await
                    }
                    other => return self.ask_beside(other.ok().as_deref(), api, request).await,
                };
                self.ask_beside(other.as_ref().ok().map(Untaken::connection), api, request).await
            };
            select(pin!(self.ask_at(&first, api, request)), Box::pin(beside)).await.factor_first().0
        })
        .await
    }

    /// Returns nothing but a success: the failure of the first connection is the one to be told.
    async fn ask_beside(
        &self,
        connection: Option<&Connection<E>>,
        api: UpTo,
        request: Request<'_>,
    ) -> Result<Response, ClientError> {
        if let Some(connection) = connection
            && let Ok(answer) = self.ask_at(connection, api, request).await
        {
            return Ok(answer);
        }
        pending().await
    }

    async fn ask_at(
        &self,
        connection: &Connection<E>,
        api: UpTo,
        request: Request<'_>,
    ) -> Result<Response, ClientError> {
        match connection.exchange(api, request, self.config().request_timeout).await {
            Err(e) => Err(self.explain(connection, e).await),
            response => response,
        }
    }

    /// Waits for a call until `end`.
    pub(crate) async fn before<T>(
        &self,
        end: Mono,
        call: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        until(self.env().sleep_until(end), call).await.unwrap_or_else(|| Err(self.silence()))
    }

    /// The addresses of the brokers that are known, and those that were given.
    fn addresses(&self) -> Vec<String> {
        let mut addresses: Vec<String> = self.cluster().brokers.values().cloned().collect();
        addresses.extend(self.0.config.bootstrap.iter().cloned());
        addresses
    }

    /// The error for a caller that waits no longer for any broker: what each address did last, unless one answers.
    pub(crate) fn silence(&self) -> ClientError {
        let answers =
            |connection: &Arc<Connection<E>>| !connection.is_closed() && !connection.is_silent(NEXT_AFTER);
        if self.0.connections.lock().expect(NO_PANIC).values().any(answers) {
            return ClientError::Timeout;
        }
        address::unreachable(&self.addresses(), &self.0.failures.lock().expect(NO_PANIC))
    }

    /// Names a refused login where that has ended a call.
    pub(crate) async fn explain(&self, connection: &Connection<E>, error: ClientError) -> ClientError {
        if self.cluster().has_given_up(connection.address()) {
            return error;
        }
        outlined(login::explain(self, connection, error)).await
    }

    /// The level of a feature of the cluster.
    pub(crate) async fn feature(&self, name: &str, deadline: Mono) -> Result<i16, ClientError> {
        let any = || self.before(end_of_try(self.env(), deadline), self.any());
        Ok(self.retry(deadline, any).await?.feature(name))
    }

    /// The connection to the leader of a partition, with what is known of its topic.
    pub(crate) async fn leader(
        &self,
        topic: &str,
        partition: i32,
    ) -> Result<(Arc<Connection<E>>, TopicInfo), ClientError> {
        outlined(async move {
            let mut leader = self.leader_of(topic, partition, (Uuid::ZERO, -1)).await?;
            // A broker that is not listed or closes a connection may lead no more; with acks=0 that is all that it says.
            if self.address_of(leader).map_or(true, |address| self.takes_closed(&address)) {
                self.forget(topic);
                leader = self.leader_of(topic, partition, (Uuid::ZERO, -1)).await?;
            }
            let info = self.look_up(topic).await?;
            let connected = match self.address_of(leader) {
                Ok(address) => self.connect_told(&address).await,
                Err(e) => Err(e),
            };
            if connected.is_err() {
                self.forget(topic);
            }
            Ok((connected?, info))
        })
        .await
    }

    /// Connects to an address that brokers have told. Where that is none of those that were given, the message says so.
    async fn connect_told(&self, address: &str) -> Result<Arc<Connection<E>>, ClientError> {
        let is_given = self.0.config.bootstrap.iter().any(|given| given == address);
        self.connect(address).await.map_err(|e| match e {
            ClientError::Connect(why) if !is_given => ClientError::Connect(format!(
                "{why} (this is an advertised address: if the broker is running, check its \
                 advertised.listeners)"
            )),
            e => e,
        })
    }

    fn address_of(&self, broker: i32) -> Result<String, ClientError> {
        let unknown =
            || ClientError::Broker(ErrorCode::LeaderNotAvailable, format!("broker {broker} has left"));
        self.cluster().brokers.get(&broker).cloned().ok_or_else(unknown)
    }

    /// Begins to open a connection of its own to a broker.
    pub(crate) fn open_to(&self, broker: i32) -> Result<OpeningSoon<E>, ClientError> {
        Ok(self.open(self.address_of(broker)?))
    }

    /// Asks every broker of the cluster, one after the other.
    pub(crate) async fn call_all<A: Message>(
        &self,
        key: ApiKey,
        request: Request<'_>,
    ) -> Result<Vec<A>, ClientError> {
        self.exchange_with_all(UpTo::latest(key), request).await?.into_iter().map(Response::decode).collect()
    }

    async fn exchange_with_all(&self, api: UpTo, request: Request<'_>) -> Result<Vec<Response>, ClientError> {
        outlined(async move {
            let metadata = self.ask_metadata(about([].into_iter(), false)).await?;
            let mut responses = Vec::new();
            for broker in &metadata.brokers {
                let connection = self.connect(&format!("{}:{}", broker.host, broker.port)).await?;
                responses.push(connection.exchange(api, request, self.config().request_timeout).await?);
            }
            Ok(responses)
        })
        .await
    }
}
