//! Keeps certificates and token keys up to date while the node runs. After a failure the previous ones stay in use.

use std::{collections::BTreeSet, io, sync::Arc, time::Duration};

use ottla_core::env::{Env, until};
use ottla_http::{
    Method,
    client::{Endpoint, file_path},
};
use ottla_security::{
    sasl::jwt::{KEYS_URL, Validator},
    tls::Reloader,
};
use tokio_util::sync::CancellationToken;

use super::setup::NodeSecurity;
use crate::common::{
    StartError,
    conditions::{CREDENTIALS_STALE, NodeConditions},
};

/// The least time between two requests for keys, however many tokens name an unknown one.
const FETCH_INTERVAL_MIN: Duration = Duration::from_secs(5);
/// How long a start keeps trying to get the keys.
const FIRST_FETCH_MAX: Duration = Duration::from_secs(5);

impl NodeSecurity {
    fn issuers(&self) -> impl Iterator<Item = (Endpoint, Arc<Validator>)> + use<> {
        self.listeners
            .iter()
            .filter_map(|listener| listener.jwks.clone().zip(listener.sasl.tokens.clone()))
            .collect::<Vec<_>>()
            .into_iter()
    }

    fn key_files(&self) -> impl Iterator<Item = (String, &Arc<Validator>)> {
        self.listeners
            .iter()
            .flat_map(|listener| &listener.sasl.tokens)
            .filter_map(|tokens| Some((file_path(&tokens.url)?, tokens)))
    }

    /// Fetches the token keys for the first time.
    pub(crate) async fn fetch_keys(&self, env: &impl Env) -> Result<(), StartError> {
        for (endpoint, validator) in self.issuers() {
            let deadline = env.now() + FIRST_FETCH_MAX;
            while let Err(why) = fetch(env, &endpoint, &validator).await {
                if deadline <= env.now() {
                    return Err(StartError::disk(
                        &format!("fetching {} ({KEYS_URL})", validator.url),
                        io::Error::other(why),
                    ));
                }
                env.sleep(FIRST_FETCH_MAX / 10).await;
            }
        }
        Ok(())
    }

    /// Starts the tasks that this configuration needs, which may be none.
    pub(crate) fn spawn_refresh<E: Env>(
        self: &Arc<Self>,
        env: &E,
        conditions: &Arc<NodeConditions>,
        stopping: &CancellationToken,
    ) {
        for (endpoint, validator) in self.issuers() {
            let refresh = refresh_keys(env.clone(), endpoint, validator, conditions.clone());
            let task = stopping.clone().run_until_cancelled_owned(refresh);
            env.spawn("token-keys", async {
                task.await;
            });
        }
        if self.tls().next().is_some() || self.key_files().next().is_some() {
            // A file may be on a slow mount, and opening a PKCS#12 store is slow by design.
            let watch = self.clone().watch_files(env.clone(), conditions.clone());
            let task = stopping.clone().run_until_cancelled_owned(watch);
            env.spawn_beside("certificates", async {
                task.await;
            });
        }
    }

    async fn watch_files(self: Arc<Self>, env: impl Env, conditions: Arc<NodeConditions>) {
        let mut certificates =
            self.tls().fold(Reloader::default(), |all, (name, tls)| all.watch(name, [tls]));
        let mut reported = BTreeSet::new();
        loop {
            let mut warnings = BTreeSet::new();
            certificates.reload(&|path| env.read_config_file(path));
            for (path, validator) in self.key_files() {
                let read = env
                    .read_config_file(&path)
                    .map_err(|e| e.to_string())
                    .and_then(|keys| validator.set_keys(&keys));
                warnings.extend(
                    read.err().map(|why| format!("the previous token keys stay in use: {path}: {why}")),
                );
            }
            warnings.extend(self.expiring(env.wall()));
            warnings.difference(&reported).for_each(|warning| tracing::warn!("{warning}"));
            let unusable = certificates
                .failures()
                .next()
                .map(|why| format!("the previous certificates stay in use: {why}"));
            conditions.set(CREDENTIALS_STALE, "files", unusable.or_else(|| warnings.first().cloned()));
            reported = warnings;
            until(env.next_tick(Reloader::INTERVAL), self.reload_now.notified()).await;
        }
    }
}

async fn refresh_keys(
    env: impl Env,
    endpoint: Endpoint,
    validator: Arc<Validator>,
    conditions: Arc<NodeConditions>,
) {
    loop {
        until(
            env.sleep(validator.refresh.saturating_sub(FETCH_INTERVAL_MIN)),
            validator.unknown_key.notified(),
        )
        .await;
        for attempt in 1u64.. {
            let fetched = fetch(&env, &endpoint, &validator).await;
            if let (Err(why), true) = (&fetched, attempt.is_power_of_two()) {
                tracing::warn!("the previous token keys stay in use: {}: {why}", validator.url);
            }
            let cause = fetched.is_err().then(|| "the token issuer's keys cannot be fetched".to_owned());
            conditions.set(CREDENTIALS_STALE, &validator.url, cause);
            env.sleep(FETCH_INTERVAL_MIN).await;
            if fetched.is_ok() {
                break;
            }
        }
    }
}

async fn fetch(env: &impl Env, endpoint: &Endpoint, validator: &Validator) -> Result<(), String> {
    let response = Box::pin(endpoint.send(env, endpoint.request(Method::GET, ""))).await?;
    if response.status().is_success() {
        validator.set_keys(response.body())
    } else {
        Err(format!("the response is {}", response.status()))
    }
}
