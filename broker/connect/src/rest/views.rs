//! Reads connectors, their tasks, their states and their topics.

use std::sync::Arc;

use ottla_base::env::{Env, until};
use ottla_http::StatusCode;
use serde_json::{Map, Value as Json, json};

use super::{
    Api, REFRESH_WITHIN,
    reply::{Call, Refusal, Reply, empty, ok},
};
use crate::{
    Config,
    secrets::masked,
    store::{
        configs::{Entry, Target},
        status::{PAUSED, RUNNING, Status, UNASSIGNED, topic_change},
    },
};
use crate::{comparison::BUDGET, store::copies};

impl<E: Env> Api<E> {
    pub(super) fn find(&self, name: &str) -> Result<(Arc<Config>, Entry), Refusal> {
        self.worker.configs.read(|configs| {
            let (config, entry) = configs.get(name).ok_or_else(|| Refusal::not_found(name))?;
            Ok((config.clone(), entry.clone()))
        })
    }

    fn kind(&self, config: &Config) -> &'static str {
        self.worker.connector(config).map_or("unknown", |connector| connector.kind())
    }

    fn shown(&self, config: &Config) -> Json {
        // A connector whose class has changed may still have the passwords of the old one.
        let all = self.worker.plugins.connectors.0.values().flat_map(|connector| &connector.settings);
        json!(
            masked(
                config,
                &all.filter(|setting| setting.kind == crate::Type::Password).cloned().collect::<Vec<_>>()
            )
            .0
        )
    }

    /// What the `task-` records have. Kafka Connect's own connectors follow this naming.
    pub(super) fn task_config(&self, config: &Config) -> Config {
        let class = self.worker.connector(config).map_or("", |connector| &connector.class);
        let task = format!(
            "{}Task",
            class.strip_suffix("Connector").filter(|_| !class.starts_with("io.debezium.")).unwrap_or(class)
        );
        config.iter().chain([("task.class", &*task)]).collect()
    }

    pub(super) async fn list(&self, call: &Call<'_>) -> Reply {
        let names: Vec<String> =
            self.worker.configs.read(|configs| configs.iter().map(|(name, ..)| name.clone()).collect());
        if call.query("expand").next().is_none() {
            return ok(json!(names));
        }
        self.refresh_statuses().await;
        let expanded = |name: &String| {
            let status =
                call.has("expand", "status").then(|| Some(("status".into(), self.status(name).ok()?)));
            let info = call.has("expand", "info").then(|| Some(("info".into(), self.info(name).ok()?)));
            Some((name.clone(), Json::Object(status.into_iter().chain(info).collect::<Option<_>>()?)))
        };
        ok(names.iter().filter_map(expanded).collect::<Map<_, _>>().into())
    }

    pub(super) fn info(&self, name: &str) -> Result<Json, Refusal> {
        let (config, entry) = self.find(name)?;
        let tasks: Vec<_> = (0..self.worker.task_count(&config, &entry))
            .map(|task| json!({"connector": name, "task": task}))
            .collect();
        Ok(json!({"name": name, "config": self.shown(&config), "tasks": tasks, "type": self.kind(&config)}))
    }

    pub(super) fn tasks(&self, name: &str) -> Reply {
        let (config, entry) = self.find(name)?;
        let task = |task| json!({"id": {"connector": name, "task": task}, "config": self.shown(&self.task_config(&config))});
        ok((0..self.worker.task_count(&config, &entry)).map(task).collect())
    }

    async fn refresh_statuses(&self) {
        until(self.worker.env.sleep(REFRESH_WITHIN), self.worker.statuses.refresh()).await;
    }

    pub(super) async fn fresh_status(&self, name: &str) -> Result<Json, Refusal> {
        self.refresh_statuses().await;
        self.status(name)
    }

    fn status(&self, name: &str) -> Result<Json, Refusal> {
        let (config, entry) = self
            .find(name)
            .map_err(|_| Refusal::new(404, format_args!("No status found for connector {name}")))?;
        let (own, stored) = (self.worker.own_statuses(), self.worker.statuses.last.lock());
        let of = |task: Option<usize>| {
            let unit = (name.to_owned(), task);
            let unassigned = Status { state: UNASSIGNED.into(), ..Status::default() };
            let Status { state, trace, worker_id, version, .. } =
                own.get(&unit).or(stored.units.get(&unit)).cloned().unwrap_or(unassigned);
            let mut status = json!({"state": state, "worker_id": worker_id, "version": version});
            task.iter().for_each(|task| status["id"] = json!(task));
            trace.iter().for_each(|trace| status["trace"] = json!(trace));
            status
        };
        let (mut connector, tasks): (_, Vec<_>) =
            (of(None), (0..self.worker.task_count(&config, &entry)).map(Some).map(of).collect());
        // A connector has nothing to run besides its tasks, so it is in its target state at once.
        if connector["state"] != UNASSIGNED {
            connector["state"] = json!(match entry.target {
                Target::Started => RUNNING,
                Target::Paused => PAUSED,
                Target::Stopped => "STOPPED",
            });
        }
        drop(stored);
        let mut status =
            json!({"name": name, "connector": connector, "tasks": tasks, "type": self.kind(&config)});
        if self.worker.connector(&config).is_some_and(|connector| connector.comparer.is_some()) {
            let halt = match entry.target {
                Target::Started => config.is(BUDGET, "0").then_some("comparison.budget.percent is 0"),
                Target::Paused | Target::Stopped => Some("the sink does not run"),
            };
            status["copies"] =
                copies::view(&self.worker.notes(name), self.worker.statuses.topics_of(name), halt);
            if let Ok((_, secrets)) = self.worker.resolved(&config) {
                super::offsets::scrub(&mut status["copies"], &secrets);
            }
        }
        Ok(status)
    }

    pub(super) async fn task_status(&self, name: &str, task: &str) -> Reply {
        let status = self
            .fresh_status(name)
            .await
            .ok()
            .and_then(|status| status["tasks"].get(task.parse::<usize>().ok()?).cloned());
        ok(status.ok_or_else(|| Refusal::new(404, format_args!("No status found for task {name}-{task}")))?)
    }

    fn require(&self, setting: &str) -> Result<(), Refusal> {
        self.worker
            .config
            .all
            .flag(setting)
            .then_some(())
            .ok_or_else(|| Refusal::new(403, format_args!("The worker has {setting}=false")))
    }

    pub(super) async fn topics(&self, name: &str) -> Reply {
        self.require("topic.tracking.enable")?;
        self.refresh_statuses().await;
        ok(json!({name: {"topics": self.worker.statuses.topics_of(name)}}))
    }

    pub(super) async fn reset_topics(&self, name: &str) -> Reply {
        self.require("topic.tracking.enable").and(self.require("topic.tracking.allow.reset"))?;
        self.forget_topics(name).await?;
        empty(StatusCode::ACCEPTED)
    }

    pub(super) async fn forget_topics(&self, name: &str) -> crate::Result<()> {
        self.refresh_statuses().await;
        let removal = |topic: String| topic_change(&(name.to_owned(), topic), None);
        let removals = self.worker.statuses.topics_of(name).into_iter().map(removal).collect();
        self.worker.statuses.write(removals).await
    }
}
