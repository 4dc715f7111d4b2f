//! Kafka Connect's REST API. Any worker answers any request from the internal topics, so nothing is forwarded.

mod changes;
mod commands;
mod loggers;
mod metrics;
mod offsets;
mod plugins;
mod reply;
mod views;

use std::{sync::Arc, time::Duration};

use ottla_access::{ClusterUsers, Permission, User, Users};
use ottla_base::env::{Env, until};
use ottla_client::acl::{Operation, ResourceType};
use ottla_http::{
    Method, Parts, Peer, Request, Response, StatusCode,
    header::{self, HeaderValue},
    server::Service,
};
use percent_encoding::percent_decode_str;
use serde_json::json;

use self::reply::{Call, Refusal, Reply, json_response, ok};
use crate::{VERSION, Worker, store::configs::Target};

/// How long a request waits for a worker that is starting.
const START_WITHIN: Duration = Duration::from_secs(10);
/// How long a read waits for the latest state, before it answers from the last one that the worker has.
const REFRESH_WITHIN: Duration = Duration::from_secs(2);
const REQUEST_WITHIN: Duration = Duration::from_secs(60);

pub(crate) struct Api<E: Env> {
    worker: Arc<Worker<E>>,
    users: Option<ClusterUsers<E>>,
}

/// The methods of a path.
fn methods(path: &[&str]) -> Option<&'static str> {
    Some(match path {
        []
        | ["health" | "metrics" | "connector-plugins"]
        | ["connector-plugins", _, "config"]
        | ["admin", "loggers"] => "GET",
        ["connectors", _, "status" | "tasks" | "topics" | "slot"] => "GET",
        ["connectors"] => "GET,POST",
        ["connectors", _] => "GET,DELETE",
        ["connectors", _, "config"] => "GET,PUT,PATCH",
        ["connectors", _, "offsets"] => "GET,PATCH,DELETE",
        ["connectors", _, "restart" | "snapshot" | "verify" | "repair" | "dismiss"] => "POST",
        ["connectors", _, "tasks", task, "status"] if task.parse::<i32>().is_ok() => "GET",
        ["connectors", _, "tasks", task, "restart"] if task.parse::<i32>().is_ok() => "POST",
        ["connectors", _, "pause" | "resume" | "stop"]
        | ["connectors", _, "topics", "reset"]
        | ["connector-plugins", _, "config", "validate"] => "PUT",
        ["admin", "loggers", _] => "GET,PUT",
        _ => return None,
    })
}

impl<E: Env> Api<E> {
    pub(crate) fn new(worker: Arc<Worker<E>>) -> Api<E> {
        let users = worker
            .config
            .listeners
            .logs_in
            .then(|| ClusterUsers::new(worker.client.clone()).audited_as("Connect"));
        Api { worker, users }
    }

    /// A user who may write to the configuration topic could change any connector anyway.
    async fn authorize(&self, head: &Parts, peer: &Peer) -> Result<Option<Arc<dyn User>>, Refusal> {
        let Some(users) = self.users.as_ref().filter(|_| head.uri.path() != "/health") else {
            return Ok(None);
        };
        let user = users
            .authenticate(head, peer)
            .await?
            .ok_or_else(|| Refusal::new(401, "Log in with a user and a password of the cluster"))?;
        let operation = if head.method.is_safe() { Operation::Describe } else { Operation::Write };
        let permission = Permission {
            operation,
            kind: ResourceType::Topic,
            name: self.worker.config.topic("config").into(),
        };
        if user.may(&permission) || user.learn().await? && user.may(&permission) {
            return Ok(Some(user));
        }
        user.denied(&permission);
        Err(Refusal::new(403, format_args!("No ACL allows {permission}")))
    }

    async fn route(&self, request: &Request) -> Reply {
        let parts = request.uri().path().split('/').filter(|part| !part.is_empty());
        let parts: Vec<_> = parts.map(|part| percent_decode_str(part).decode_utf8_lossy()).collect();
        let path: Vec<&str> = parts.iter().map(|part| &**part).collect();
        let allowed = methods(&path).ok_or_else(|| Refusal::plain(StatusCode::NOT_FOUND))?;
        let method = if request.method() == Method::HEAD { "GET" } else { request.method().as_str() };
        if !allowed.split(',').any(|one| one == method) {
            let mut response = if method == "OPTIONS" {
                Response::default()
            } else {
                Refusal::plain(StatusCode::METHOD_NOT_ALLOWED).into()
            };
            response.headers_mut().insert(header::ALLOW, HeaderValue::from_static(allowed));
            return Ok(response);
        }
        match path[..] {
            ["metrics"] => Ok(self.metrics()),
            ["health"] => Ok(self.health()),
            _ => self.dispatch(method, &path, Call::new(request)?).await,
        }
    }

    async fn dispatch(&self, method: &str, path: &[&str], call: Call<'_>) -> Reply {
        let worker = &self.worker;
        if let ["connectors", ..] = path {
            if until(worker.env.sleep(START_WITHIN), worker.started.cancelled()).await.is_none() {
                return Err(Refusal::new(
                    503,
                    format_args!("The worker is still starting: {}", self.problems()),
                ));
            }
            until(worker.env.sleep(REFRESH_WITHIN), worker.configs.refresh()).await;
        }
        match (method, path) {
            (_, []) => {
                let cluster = worker.client.describe_topics(Some(&[])).await?.cluster_id;
                ok(json!({"version": VERSION, "commit": "ottla", "kafka_cluster_id": cluster.as_deref()}))
            }
            ("GET", ["connectors"]) => self.list(&call).await,
            ("POST", ["connectors"]) => self.create(&call).await,
            ("GET", ["connectors", name]) => ok(self.info(name)?),
            ("DELETE", ["connectors", name]) => self.delete(name).await,
            ("GET", ["connectors", name, "config"]) => ok(self.info(name)?["config"].take()),
            (_, ["connectors", name, "config"]) => self.configure(name, &call, method == "PATCH").await,
            (_, ["connectors", name, "status"]) => ok(self.fresh_status(name).await?),
            (_, ["connectors", name, "tasks"]) => self.tasks(name),
            (_, ["connectors", name, "tasks", task, "status"]) => self.task_status(name, task).await,
            (_, ["connectors", name, "tasks", task, "restart"]) => {
                self.restart(name, Some(task), &call).await
            }
            (_, ["connectors", name, "restart"]) => self.restart(name, None, &call).await,
            (_, ["connectors", name, command @ ("snapshot" | "verify" | "repair")]) => {
                self.command(name, command, call.body()?, &call).await
            }
            (_, ["connectors", name, "slot"]) => self.command(name, "slot", json!({}), &call).await,
            (_, ["connectors", name, "dismiss"]) => self.dismiss(name).await,
            (_, ["connectors", name, "pause"]) => self.set_target(name, Target::Paused).await,
            (_, ["connectors", name, "resume"]) => self.set_target(name, Target::Started).await,
            (_, ["connectors", name, "stop"]) => self.set_target(name, Target::Stopped).await,
            (_, ["connectors", name, "topics"]) => self.topics(name).await,
            (_, ["connectors", name, "topics", "reset"]) => self.reset_topics(name).await,
            ("GET", ["connectors", name, "offsets"]) => {
                self.offsets(name).await.map_err(|refusal| self.scrubbed(name, refusal))
            }
            (_, ["connectors", name, "offsets"]) => self
                .alter_offsets(name, (method == "PATCH").then_some(&call))
                .await
                .map_err(|refusal| self.scrubbed(name, refusal)),
            (_, ["connector-plugins"]) => self.plugins(&call),
            (_, ["connector-plugins", class, "config"]) => self.definitions(class, &call),
            (_, ["connector-plugins", class, ..]) => self.validate(class, &call),
            ("PUT", ["admin", "loggers", logger]) => self.set_level(logger, &call).await,
            (_, ["admin", "loggers", logger @ ..]) => self.levels(logger.first().copied()),
            _ => Err(Refusal::plain(StatusCode::NOT_FOUND)),
        }
    }

    fn problems(&self) -> String {
        self.worker
            .problems
            .lock()
            .iter()
            .map(|(name, why)| format!("{name}: {why}"))
            .collect::<Vec<_>>()
            .join("; ")
    }

    /// Anyone may ask, so the reasons are given only where there are no users.
    fn health(&self) -> Response {
        let problems = self.problems();
        let (code, status, message) = match self.worker.started.is_cancelled() {
            false => (503, "starting", "Worker is still starting up."),
            true if problems.is_empty() => {
                (200, "healthy", "Worker has completed startup and is ready to handle requests.")
            }
            true => (500, "unhealthy", "Worker cannot use its cluster."),
        };
        let reasons = if self.users.is_some() { "" } else { &problems };
        json_response(code, &json!({"status": status, "message": format!("{message} {reasons}").trim_end()}))
    }
}

impl<E: Env> Service for Api<E> {
    type User = Option<Arc<dyn User>>;

    async fn authenticate(&self, head: &Parts, peer: &Peer) -> Result<Self::User, Response> {
        Box::pin(self.authorize(head, peer)).await.map_err(Into::into)
    }

    async fn respond(&self, request: Request, user: Self::User) -> Response {
        let reply = until(self.worker.env.sleep(REQUEST_WITHIN), Box::pin(self.route(&request))).await;
        let reply =
            reply.unwrap_or_else(|| Err(Refusal::new(500, "Request timed out. It may still take effect.")));
        if let Some(user) = user.filter(|_| !request.method().is_safe()) {
            let error = reply.as_ref().err().map(|refusal| refusal.status.to_string()).unwrap_or_default();
            user.changed(request.uri().path(), request.method().as_str(), &error);
        }
        reply.unwrap_or_else(Into::into)
    }

    fn refusal(&self, status: StatusCode, why: &str) -> Response {
        Refusal::new(status.as_u16(), why).into()
    }
}
