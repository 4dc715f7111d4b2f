//! Creates, changes, pauses, restarts and deletes connectors. Each is one transaction on the configuration topic.

use std::time::Duration;

use ottla_base::env::{Env, until};
use ottla_client::table::Change;
use ottla_http::{StatusCode, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde_json::json;

use super::{
    Api,
    reply::{Call, Refusal, Reply, Settings, empty, json_response, patched},
};
use crate::store::{copies::CopyState, notes::Note};
use crate::{
    Config,
    secrets::{HIDDEN, hidden},
    store::{
        configs::{Configs, Entry, Request, Target, connector_change, target_change, task_changes},
        status::FAILED,
    },
    tasks::producer_client,
};

const IN_PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
/// How long a request waits for the open transactions of a source to be aborted.
const FENCE_WITHIN: Duration = Duration::from_secs(5);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Creation {
    name: Option<String>,
    config: Settings,
    initial_state: Option<String>,
}

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Create(Target),
    Replace,
    Patch,
}

impl<E: Env> Api<E> {
    /// Stores what `decide` derives from the latest configurations, unless it refuses.
    pub(super) async fn update<T: Send>(
        &self,
        mut decide: impl FnMut(&Configs) -> Result<(Vec<Change>, T), Refusal> + Send,
    ) -> Result<T, Refusal> {
        let mut result = None;
        // All updates share one instance of the table's code.
        let decide: &mut (dyn FnMut(&Configs) -> (Vec<Change>, ()) + Send) = &mut |configs| {
            let (changes, outcome) = decide(configs)
                .map_or_else(|refusal| (Vec::new(), Err(refusal)), |(changes, value)| (changes, Ok(value)));
            result = Some(outcome);
            (changes, ())
        };
        self.worker.configs.update(decide).await?;
        self.worker.changed.notify_one();
        result.expect("an update decides at least once")
    }

    pub(super) async fn create(&self, call: &Call<'_>) -> Reply {
        let Creation { name, config, initial_state } = call.body()?;
        let target = match initial_state.map(|state| state.to_lowercase()).as_deref() {
            None | Some("running") => Target::Started,
            Some("paused") => Target::Paused,
            Some("stopped") => Target::Stopped,
            Some(_) => return Err(Refusal::new(400, "initial_state must be running, paused or stopped")),
        };
        self.store(call, name.unwrap_or_default().trim(), &config, Mode::Create(target)).await
    }

    pub(super) async fn configure(&self, name: &str, call: &Call<'_>, is_patch: bool) -> Reply {
        self.store(call, name, &call.body()?, if is_patch { Mode::Patch } else { Mode::Replace }).await
    }

    pub(super) async fn patch(&self, name: &str, settings: &Settings, call: &Call<'_>) -> Reply {
        self.store(call, name, settings, Mode::Patch).await
    }

    /// The configuration that a request asks for, if it is valid.
    fn merged(
        &self,
        name: &str,
        base: Config,
        stored: Option<&Config>,
        settings: &Settings,
    ) -> Result<Config, Refusal> {
        let mut config = patched(base, settings)?;
        for (setting, value) in config.0.iter_mut().filter(|(_, value)| value.ends_with(HIDDEN)) {
            let missing = || {
                Refusal::new(
                    400,
                    format_args!("{setting} is {HIDDEN}, but no value is stored for it: give the real one"),
                )
            };
            // The path of a webhook must not go to another host.
            let is_shown_so = |given: &&str| value == HIDDEN || *value == hidden(setting, given);
            *value = stored
                .and_then(|stored| stored.given(setting))
                .filter(is_shown_so)
                .ok_or_else(missing)?
                .into();
        }
        match config.0.entry("name".into()).or_insert_with(|| name.into()).clone() {
            given if given == name => self.require_valid(&config).map(|()| config),
            given => Err(Refusal::new(
                400,
                format_args!(
                    "Connector name configuration ({given}) doesn't match connector name in the URL ({name})"
                ),
            )),
        }
    }

    async fn store(&self, call: &Call<'_>, name: &str, settings: &Settings, mode: Mode) -> Reply {
        let owners = self.worker.owners().await?;
        let decide = |configs: &Configs| {
            let (stored, entry) = configs.get(name).map(|(config, entry)| (&**config, entry)).unzip();
            let base = match (mode, stored) {
                (Mode::Patch, stored) => stored.ok_or_else(|| Refusal::not_found(name))?.clone(),
                _ => Config::default(),
            };
            let config = self.merged(name, base, stored, settings)?;
            let (target, mut changes) = match (mode, entry) {
                (Mode::Create(_), Some(_)) => {
                    return Err(Refusal::new(409, format_args!("Connector {name} already exists")));
                }
                _ if stored == Some(&config) => return Ok((Vec::new(), false)),
                (Mode::Create(target), _) if target != Target::Started => {
                    (target, vec![target_change(name, Some(target))])
                }
                _ => (entry.map_or(Target::Started, |entry| entry.target), Vec::new()),
            };
            let next = Entry {
                target,
                committed_tasks: entry.map_or(0, |entry| entry.committed_tasks),
                ..Entry::default()
            };
            changes.push(connector_change(name, Some(&config)));
            changes.extend(task_changes(
                name,
                &self.task_config(&config),
                &owners.place(configs, name, self.worker.task_count(&config, &next)),
            ));
            Ok((changes, stored.is_none()))
        };
        let is_new = self.update(decide).await?;
        let mut info = self.info(name)?;
        if !is_new {
            return Ok(json_response(200, &info));
        }
        info["tasks"] = json!([]);
        let mut response = json_response(201, &info);
        let scheme = if self.worker.config.listeners.tls.is_some() { "https" } else { "http" };
        let base = call.header(header::HOST).map(|host| format!("{scheme}://{host}")).unwrap_or_default();
        let location = format!("{base}/connectors/{}", utf8_percent_encode(name, IN_PATH));
        response.headers_mut().insert(header::LOCATION, location.parse().expect("the name is escaped"));
        Ok(response)
    }

    /// Aborts the transactions of a source's tasks. If their worker has died, nothing else would before their timeout.
    pub(super) async fn fence(&self, name: &str, config: &Config, entry: &Entry) -> crate::Result<()> {
        let (client, _) = producer_client(&self.worker, name, 0, &self.worker.resolved(config)?.0)?;
        for task in 0..entry.producers {
            client.terminate_transaction(&self.worker.transactional_id(name, task)).await?;
        }
        Ok(())
    }

    async fn fence_if_possible(&self, name: &str, config: &Config, entry: &Entry) {
        if until(self.worker.env.sleep(FENCE_WITHIN), Box::pin(self.fence(name, config, entry)))
            .await
            .is_none_or(|fenced| fenced.is_err())
        {
            tracing::warn!("a transaction of {name} may stay open until it times out: see `ottla txn list`");
        }
    }

    pub(super) async fn delete(&self, name: &str) -> Reply {
        let decide = |configs: &Configs| {
            let (config, entry) = configs.get(name).ok_or_else(|| Refusal::not_found(name))?;
            // The records of the tasks have the connector's passwords too.
            let tasks = (0..entry.committed_tasks).map(|task| (format!("task-{name}-{task}").into(), None));
            let changes = [connector_change(name, None), target_change(name, None)]
                .into_iter()
                .chain(task_changes(name, config, &[]))
                .chain(tasks);
            Ok((changes.collect(), (config.clone(), entry.clone())))
        };
        let (config, entry) = self.update(decide).await?;
        self.fence_if_possible(name, &config, &entry).await;
        // The connector is gone, whether or not this succeeds.
        _ = self.forget_topics(name).await;
        // Its gaps stay with its offsets, from which a new connector of this name would continue.
        _ = self.worker.notes(name).remove(|kind| kind == CopyState::KIND).await;
        empty(StatusCode::NO_CONTENT)
    }

    pub(super) async fn set_target(&self, name: &str, target: Target) -> Reply {
        let owners = self.worker.owners().await?;
        let decide = |configs: &Configs| {
            let (config, entry) = configs
                .get(name)
                .ok_or_else(|| Refusal::new(404, format_args!("Unknown connector {name}")))?;
            let tasks = self.worker.task_count(config, &Entry { target, ..entry.clone() });
            let mut changes =
                Vec::from_iter((entry.target != target).then(|| target_change(name, Some(target))));
            if tasks != entry.committed_tasks {
                changes.extend(task_changes(
                    name,
                    &self.task_config(config),
                    &owners.place(configs, name, tasks),
                ));
            }
            Ok((changes, (config.clone(), entry.clone())))
        };
        let (config, earlier) = self.update(decide).await?;
        if earlier.target == Target::Started && target != Target::Started {
            self.fence_if_possible(name, &config, &earlier).await;
        }
        empty(if target == Target::Stopped { StatusCode::NO_CONTENT } else { StatusCode::ACCEPTED })
    }

    pub(super) async fn restart(&self, name: &str, task: Option<&str>, call: &Call<'_>) -> Reply {
        let mut status = self
            .fresh_status(name)
            .await
            .map_err(|_| Refusal::new(404, format_args!("Unknown connector: {name}")))?;
        let index = |task: &str| {
            task.parse()
                .ok()
                .filter(|index: &usize| status["tasks"].get(index).is_some())
                .ok_or_else(|| Refusal::new(404, format_args!("Unknown task: {name}-{task}")))
        };
        let task = task.map(index).transpose()?;
        let [includes_tasks, only_failed] =
            ["includeTasks", "onlyFailed"].map(|flag| task.is_none() && call.has(flag, "true"));
        if task.is_some() || includes_tasks {
            self.request(Request::Restart { connector: name.into(), task, only_failed }).await?;
        }
        if !includes_tasks && !only_failed {
            return empty(StatusCode::NO_CONTENT);
        }
        let mark = |unit: &mut serde_json::Value| {
            if !only_failed || unit["state"] == FAILED {
                unit["state"] = json!("RESTARTING");
            }
        };
        mark(&mut status["connector"]);
        status["tasks"].as_array_mut().into_iter().flatten().filter(|_| includes_tasks).for_each(mark);
        Ok(json_response(202, &status))
    }

    /// Passes a request to all workers.
    pub(super) async fn request(&self, request: Request) -> Result<(), Refusal> {
        self.update(|_| Ok((vec![request.change()], ()))).await
    }
}
