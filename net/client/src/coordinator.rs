//! Calls to the coordinator of a group, or of a transactional id.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_base::{env::Env, errors::ErrorCode, types::Mono};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse},
            offset_commit::OffsetCommitResponse,
        },
    },
    wire::{Message, Str},
};

use tokio::sync::oneshot;

use crate::{
    Client, ClientError,
    api::{Request, Response, UpTo},
    backoff::{Backoff, end_of_try},
    check,
    connection::{Connection, OpeningSoon},
    outlined::outlined,
    soon::{answer, soon},
};

/// What a coordinator serves, by Kafka's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Group = 0,
    Transaction = 1,
}

/// The last version of FindCoordinator that asks for one key.
const ONE_KEY: i16 = 3;

/// The first error code of a commit's partitions, or 0.
pub(crate) fn commit_error(response: &OffsetCommitResponse) -> i16 {
    let mut codes = response.topics.iter().flat_map(|topic| &topic.partitions).map(|p| p.error_code);
    codes.find(|code| *code != 0).unwrap_or(0)
}

impl<E: Env> Client<E> {
    /// Returns the address of a group's coordinator.
    ///
    /// # Errors
    /// No broker can be reached, or the coordinator is not available.
    ///
    /// ```no_run
    /// # async fn look(client: &ottla_client::Client) -> Result<(), ottla_client::ClientError> {
    /// println!("read the log of {}", client.find_coordinator("packers").await?);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn find_coordinator(&self, group: &str) -> Result<String, ClientError> {
        self.find_coordinator_of(Kind::Group, group).await
    }

    async fn find_coordinator_of(&self, kind: Kind, key: &str) -> Result<String, ClientError> {
        outlined(async move {
            let request =
                FindCoordinatorRequest { key: Str::from(key), key_type: kind as i8, ..Default::default() };
            let found: FindCoordinatorResponse =
                self.ask_any(UpTo(ApiKey::FindCoordinator, ONE_KEY), &request).await?;
            check(found.error_code, found.error_message.as_ref())?;
            Ok(format!("{}:{}", found.host, found.port))
        })
        .await
    }

    /// Asks the coordinator of a group.
    ///
    /// # Errors
    /// There is none now, or the call fails.
    pub(crate) async fn ask_coordinator<A: Message>(
        &self,
        group: &str,
        api: UpTo,
        request: Request<'_>,
    ) -> Result<A, ClientError> {
        self.exchange_with_coordinator(group, api, request).await?.decode()
    }

    async fn exchange_with_coordinator(
        &self,
        group: &str,
        api: UpTo,
        request: Request<'_>,
    ) -> Result<Response, ClientError> {
        outlined(async move {
            let connection = self.connect(&self.find_coordinator(group).await?).await?;
            connection.exchange(api, request, self.config().request_timeout).await
        })
        .await
    }
}

/// A member's own connection to the coordinator: a join that waits holds up nothing else.
pub(crate) struct Coordinator<E: Env> {
    client: Client<E>,
    kind: Kind,
    key: String,
    connection: Option<Arc<Connection<E>>>,
    /// A connection that is being opened, once the coordinator is found: a caller that is dropped does not begin it from scratch.
    opening: Option<OpeningSoon<E>>,
    waiting: Option<Waiting>,
}

/// A request whose answer takes long, and whose caller may be dropped meanwhile.
struct Waiting {
    key: ApiKey,
    version: i16,
    asked_at: Mono,
    deadline: Mono,
    answer: oneshot::Receiver<Bytes>,
}

impl<E: Env> Coordinator<E> {
    pub(crate) fn new(client: Client<E>, group: &str) -> Coordinator<E> {
        Coordinator::of(client, Kind::Group, group)
    }

    pub(crate) fn of(client: Client<E>, kind: Kind, key: &str) -> Coordinator<E> {
        Coordinator { client, kind, key: key.to_owned(), connection: None, opening: None, waiting: None }
    }

    /// How long an ordinary answer may take.
    pub(crate) fn within(&self) -> Duration {
        self.client.config().request_timeout
    }

    /// Asks, and waits for at most `within`; `code` reads the answer's error, which the caller judges. The next call looks
    /// for a coordinator again if this one has moved or cannot be reached.
    pub(crate) async fn ask<A: Message>(
        &mut self,
        api: UpTo,
        request: Request<'_>,
        within: Duration,
        code: impl Fn(&A) -> i16,
    ) -> Result<A, ClientError> {
        let result = self.try_ask(api, request, within).await;
        self.judge(result, code)
    }

    /// Asks for up to `within`, until the response has no error or one that a retry does not end.
    pub(crate) async fn ask_with_retries<A: Message + Send>(
        &mut self,
        api: UpTo,
        request: Request<'_>,
        within: Duration,
        code: impl Fn(&A) -> i16 + Sync,
    ) -> Result<A, ClientError> {
        let mut last = None;
        self.retry(api, request, within, &mut |response| Ok(code(last.insert(response.decode()?)))).await?;
        Ok(last.expect("a response has had no error"))
    }

    async fn retry(
        &mut self,
        api: UpTo,
        request: Request<'_>,
        within: Duration,
        read_code: &mut (dyn FnMut(Response) -> Result<i16, ClientError> + Send),
    ) -> Result<(), ClientError> {
        outlined(async move {
            let client = self.client.clone();
            let (deadline, mut backoff) = (client.env().now() + within, Backoff::new(client.config()));
            loop {
                let code = self
                    .try_ask_before(api, request, end_of_try(client.env(), deadline))
                    .await
                    .and_then(&mut *read_code);
                self.close_if_lost(code.as_ref().ok().copied());
                match code.and_then(|code| check(code, None)) {
                    Err(e) if e.is_retriable() && client.env().now() < deadline => {
                        client.note_retry(&e);
                        backoff.wait(client.env(), deadline).await;
                    }
                    result => return result,
                }
            }
        })
        .await
    }

    /// See [`ask`](Self::ask). If a call of this API was dropped before its answer came, this one waits for that answer instead of asking
    /// again: the coordinator would take a second join for another change of the group.
    pub(crate) async fn ask_once<A: Message>(
        &mut self,
        api: UpTo,
        request: Request<'_>,
        within: Duration,
        code: impl Fn(&A) -> i16,
    ) -> Result<A, ClientError> {
        let result = self.try_ask_once(api, request, within).await;
        self.waiting = None;
        self.judge(result, code)
    }

    /// Makes the next call look the coordinator up, after a pause in which a change of leader reaches all brokers.
    pub(crate) async fn rediscover(&mut self) {
        const PAUSE: Duration = Duration::from_millis(500);
        self.close_if_lost(None);
        self.client.env().sleep(PAUSE).await;
    }

    /// Whether it has a coordinator to ask.
    pub(crate) fn is_found(&self) -> bool {
        self.connection.is_some()
    }

    /// Why a call that was dropped has not ended, if that is more than the usual wait for other members.
    pub(crate) fn delay(&self) -> Option<ClientError> {
        const USUAL: Duration = Duration::from_secs(15);
        let Some(connection) = &self.connection else { return Some(self.client.silence()) };
        let waiting = self.waiting.as_ref()?;
        let waited = self.client.env().now().since(waiting.asked_at);
        (USUAL < waited).then(|| {
            let (address, request) = (connection.address(), waiting.key.spec().name);
            let why = format!(
                "the coordinator at {address} has not responded to {request} for {} s",
                waited.as_secs()
            );
            ClientError::Broker(ErrorCode::RequestTimedOut, why)
        })
    }

    /// Forgets the answer that a dropped call has left: the next one asks for something else.
    pub(crate) fn forget_answer(&mut self) {
        self.waiting = None;
    }

    /// Gives up a call whose answer takes long: what follows on its connection would wait for it.
    pub(crate) fn interrupt(&mut self) {
        if self.waiting.take().is_some()
            && let Some(connection) = self.connection.take()
        {
            connection.close();
        }
    }

    fn judge<A: Message>(
        &mut self,
        response: Result<Response, ClientError>,
        code: impl Fn(&A) -> i16,
    ) -> Result<A, ClientError> {
        let result = response.and_then(Response::decode);
        self.close_if_lost(result.as_ref().ok().map(code));
        result
    }

    /// Gives up the connection if there was no response, or one whose error code says that the coordinator has moved.
    fn close_if_lost(&mut self, code: Option<i16>) {
        let is_lost = code.map(ErrorCode::from_code).is_none_or(|code| {
            matches!(code, ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable)
        });
        if let Some(connection) = self.connection.take_if(|_| is_lost) {
            connection.close();
        }
    }

    async fn try_ask_once(
        &mut self,
        api: UpTo,
        request: Request<'_>,
        within: Duration,
    ) -> Result<Response, ClientError> {
        outlined(async move {
            if self.waiting.as_ref().is_none_or(|waiting| waiting.key != api.0) {
                let (connection, version) = self.connect(api).await?;
                let answer = connection.send(api.0, version, request)?;
                let asked_at = self.client.env().now();
                self.waiting =
                    Some(Waiting { key: api.0, version, asked_at, deadline: asked_at + within, answer });
            }
            let waiting = self.waiting.as_mut().expect("it was just made");
            let connection = self.connection.as_ref().ok_or(ClientError::Disconnected)?;
            let answered = connection.wait(waiting.deadline, &mut waiting.answer).await;
            let frame = answered.ok_or(ClientError::Timeout)?.map_err(|_| ClientError::Disconnected)?;
            Ok(Response { key: waiting.key, version: waiting.version, frame })
        })
        .await
    }

    async fn try_ask(
        &mut self,
        api: UpTo,
        request: Request<'_>,
        within: Duration,
    ) -> Result<Response, ClientError> {
        self.connect(api).await?.0.exchange(api, request, within).await
    }

    /// The search for the coordinator and the response together end by `end`.
    async fn try_ask_before(
        &mut self,
        api: UpTo,
        request: Request<'_>,
        end: Mono,
    ) -> Result<Response, ClientError> {
        let (client, within) = (self.client.clone(), self.within());
        client.before(end, self.try_ask(api, request, within)).await
    }

    /// The connection, made if there is none that lives, and the version that both sides know.
    async fn connect(&mut self, api: UpTo) -> Result<(Arc<Connection<E>>, i16), ClientError> {
        let known = self.connection.clone().filter(|connection| !connection.is_closed());
        let connection = match known {
            Some(connection) => connection,
            None => {
                let opening = self.opening.get_or_insert_with(|| {
                    let (client, kind, key) = (self.client.clone(), self.kind, self.key.clone());
                    soon(self.client.env(), "client-coordinator", async move {
                        let address = client.find_coordinator_of(kind, &key).await?;
                        answer(&mut client.open(address)).await
                    })
                });
                let opened = answer(opening).await;
                self.opening = None;
                opened?.take()
            }
        };
        self.connection = Some(connection.clone());
        let UpTo(key, last) = api;
        let version = connection.version(key)?.min(last);
        Ok((connection, version))
    }
}

impl<E: Env> Drop for Coordinator<E> {
    fn drop(&mut self) {
        if let Some(connection) = &self.connection {
            connection.close();
        }
    }
}
