//! The registry's topic: how current the state is, and when it is safe to write.

use std::time::Duration;

use bytes::Bytes;
use ottla_base::{env::until, types::Mono};
use ottla_client::{
    Client, ClientConfig, ClientError, Env, ErrorCode,
    table::{Table, TableConfig},
};
use parking_lot::Mutex;

use crate::responses::Responses;
use crate::{
    Level,
    error::{Code, Result, refuse},
    operations::Outcome,
    store::{State, records},
};

/// How long a schema is served by its id without a look at the topic. Only its deletion can be missed.
const RECENT: Duration = Duration::from_secs(1);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a request waits for the topic: to be loaded, to be refreshed, and while refreshing fails.
const LOAD_WAIT: Duration = Duration::from_secs(10);
const REFRESH_WAIT: Duration = Duration::from_secs(2);
const FAILING_WAIT: Duration = Duration::from_millis(500);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Configuration of a [`Registry`](crate::Registry). All instances on one topic must have the same.
#[derive(Clone, Debug)]
pub struct RegistryConfig {
    /// Default: `_schemas`.
    pub topic: String,
    /// The group of Confluent's registry on this topic. Default: `schema-registry`.
    pub group: String,
    /// The level of subjects for which none is set.
    pub level: Level,
}

impl Default for RegistryConfig {
    fn default() -> RegistryConfig {
        RegistryConfig { topic: "_schemas".into(), group: "schema-registry".into(), level: Level::default() }
    }
}

#[derive(Clone, Copy, Default)]
struct Freshness {
    is_loaded: bool,
    is_failing: bool,
    recent_until: Mono,
}

pub(crate) struct Storage<E: Env> {
    pub(crate) client: Client<E>,
    pub(crate) config: RegistryConfig,
    table: Table<State, E>,
    freshness: Mutex<Freshness>,
    pub(crate) responses: Mutex<Responses>,
}

impl<E: Env> Storage<E> {
    pub(crate) fn new(client: &Client<E>, config: RegistryConfig) -> Storage<E> {
        let request_timeout = client.config().request_timeout.min(REQUEST_TIMEOUT);
        let client = client.reconfigured(ClientConfig {
            client_id: "ottla-registry".into(),
            request_timeout,
            ..client.config().clone()
        });
        let mut table = TableConfig::new(&config.topic);
        table.barrier_key = records::barrier();
        Storage {
            table: Table::new(client.clone(), table),
            client,
            config,
            freshness: Mutex::default(),
            responses: Mutex::default(),
        }
    }

    pub(crate) fn read<T>(&self, look: impl FnOnce(&State) -> T) -> T {
        self.table.read(look)
    }

    pub(crate) fn is_loaded(&self) -> bool {
        self.freshness.lock().is_loaded
    }

    pub(crate) fn is_recent(&self) -> bool {
        self.client.env().now() < self.freshness.lock().recent_until
    }

    pub(crate) async fn refresh(&self) -> Result<(), ClientError> {
        let (env, before, mut last) = (self.client.env(), *self.freshness.lock(), ClientError::Timeout);
        let wait = match before {
            Freshness { is_loaded: false, .. } => LOAD_WAIT,
            Freshness { is_failing: true, .. } => FAILING_WAIT,
            _ => REFRESH_WAIT,
        };
        let retried = async {
            loop {
                match self.table.refresh().await {
                    Err(e) if e.is_retriable() && !before.is_failing => last = e,
                    result => return result,
                }
                env.sleep(RETRY_PAUSE).await;
            }
        };
        let result = until(env.sleep(wait), retried).await.unwrap_or(Err(last));
        *self.responses.lock() = Responses::default();
        let mut freshness = self.freshness.lock();
        match (&result, freshness.is_failing) {
            (Err(e), false) => tracing::warn!(
                "the schema registry cannot read {}, and serves only what it has loaded: {e}",
                self.config.topic
            ),
            (Ok(()), true) => tracing::info!("the schema registry can read {} again", self.config.topic),
            _ => {}
        }
        *freshness = Freshness {
            is_loaded: freshness.is_loaded || result.is_ok(),
            is_failing: result.is_err(),
            recent_until: env.now() + RECENT,
        };
        result
    }

    /// Evaluates a request on the latest state, stores its changes, and returns the response once they have been read back.
    pub(crate) async fn write(
        &self,
        evaluate: impl Fn(&State) -> Result<Outcome> + Send + Sync,
    ) -> Result<Bytes> {
        self.check_no_foreign_writer().await?;
        let decide = |state: &State| {
            evaluate(state)
                .map_or_else(|e| (Vec::new(), Err(e)), |outcome| (outcome.changes, Ok(outcome.body)))
        };
        let result = self.table.update(decide).await;
        *self.responses.lock() = Responses::default();
        match result {
            Err(e) if e.is_retriable() => refuse!(
                Store,
                "the Kafka cluster has not confirmed the change, which may still take effect: repeat the request. Cause: {e}"
            ),
            result => result?,
        }
    }

    /// Confluent's registry does not use transactions, so it cannot be fenced.
    async fn check_no_foreign_writer(&self) -> Result<()> {
        let group = &self.config.group;
        match self.client.retry_for(LOAD_WAIT, || self.client.describe_group(group)).await {
            Ok(found) if !found.members.is_empty() => refuse!(
                NotPermitted,
                "the group '{group}' has members, so another registry may write to {}: stop it, or set schema.registry.group.id if it uses another topic",
                self.config.topic
            ),
            Ok(_) | Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => Ok(()),
            Err(e) => Err(Code::Store.because(format_args!(
                "nothing was changed, because the registry cannot describe the group '{group}': {e}"
            ))),
        }
    }
}
