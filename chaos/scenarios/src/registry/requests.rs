//! Requests to single registries. Each response is checked against the history.

use std::{
    cell::{Cell, RefCell},
    time::Duration,
};

use ottla_chaos_run::run::scenario::Control;
use ottla_core::env::{Env, until};
use ottla_serde::{Definition, Error, Method, Registered, RegistryClient, SchemaType, escaped};
use ottla_sim::SimEnv;
use serde_json::{Value, json};

use super::history::{History, MARK, check_complete, number_of};

/// A registry that has lost power never responds.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);

/// The outcome of a request.
pub(super) enum Response<T> {
    Done(T),
    /// With this error code. Nothing has changed.
    Refused(u32),
    /// A change may still take effect.
    Unknown,
}

impl<T> Response<T> {
    pub(super) fn done(self) -> Option<T> {
        if let Response::Done(value) = self { Some(value) } else { None }
    }
}

pub(super) struct Registries {
    pub(super) run: Control,
    /// The host of each instance, with a client that knows no other.
    instances: Vec<(String, RegistryClient<SimEnv>)>,
    pub(super) history: RefCell<History>,
    next: Cell<u64>,
    requires_current: Cell<bool>,
}

/// An Avro schema of a primitive type. Two of the same type are compatible.
pub(super) fn schema(of_type: &str, number: u64) -> Definition {
    Definition::new(SchemaType::Avro, &format!(r#"{{"type":"{of_type}","n":"{MARK}{number}"}}"#))
}

fn client(run: &Control, hosts: &[String]) -> RegistryClient<SimEnv> {
    let urls = Vec::from_iter(hosts.iter().map(|host| format!("http://{host}:8081"))).join(",");
    RegistryClient::new(run.env().clone(), [("schema.registry.url", urls)]).expect("the URLs are valid")
}

impl Registries {
    pub(super) fn new(run: &Control) -> Registries {
        let instance = |node| {
            let host = run.plan().host(node);
            let client = client(run, std::slice::from_ref(&host));
            (host, client)
        };
        Registries {
            run: run.clone(),
            instances: run.processes().map(instance).collect(),
            history: RefCell::default(),
            next: Cell::new(3),
            requires_current: Cell::new(false),
        }
    }

    /// A client that fails over between all instances, as an application's does.
    pub(super) fn client_of_all(&self) -> RegistryClient<SimEnv> {
        let mut hosts = Vec::from_iter(self.instances.iter().map(|(host, _)| host.clone()));
        hosts.rotate_left(self.any());
        client(&self.run, &hosts)
    }

    pub(super) fn below(&self, end: u64) -> u64 {
        self.run.env().random_u64() % end
    }

    pub(super) fn count(&self) -> usize {
        self.instances.len()
    }

    /// A random instance.
    pub(super) fn any(&self) -> usize {
        self.below(self.count() as u64) as usize
    }

    pub(super) fn host(&self, instance: usize) -> &str {
        &self.instances[instance].0
    }

    /// A number that no schema has yet.
    pub(super) fn new_number(&self) -> u64 {
        self.next.replace(self.next.get() + 1)
    }

    /// The number of a schema that another client may be registering right now.
    pub(super) fn recent_number(&self) -> u64 {
        self.next.get() - 1 - self.below(3)
    }

    pub(super) fn require_current(&self, is_required: bool) {
        self.requires_current.set(is_required);
    }

    /// Whether a response of this moment must reflect all that was acknowledged before its request. During faults, a registry
    /// serves what it has loaded.
    pub(super) fn must_be_current(&self) -> bool {
        let now_ms = self.run.world().elapsed().as_millis() as u64;
        let is_before_faults =
            self.run.has_faults() && self.run.plan().events.iter().all(|event| now_ms < event.at_ms);
        let has_fast_links = self.run.plan().lost_one_in == 0 && self.run.plan().latency_ms <= 20;
        has_fast_links && (self.requires_current.get() || is_before_faults)
    }

    /// Sends a request. A refusal is a violation unless its code is `expected`, or its class such as 404 is.
    pub(super) async fn call(
        &self,
        instance: usize,
        (method, path): (Method, &str),
        body: Option<Value>,
        expected: &[u32],
    ) -> Result<Response<Value>, String> {
        let (host, client) = &self.instances[instance];
        let result =
            until(self.run.env().sleep(TIMEOUT), client.call::<Value>(method.clone(), path, body)).await;
        let result = result.unwrap_or_else(|| Err(Error::Unreachable("no response in time".into())));
        match &result {
            Ok(body) => {
                self.run.note(host, format_args!("responds to {method} {path}: {:.200}", body.to_string()))
            }
            Err(e) => self.run.note(host, format_args!("fails {method} {path}: {e}")),
        }
        let (what, response) = match result {
            Ok(body) if method == Method::GET => ("reads", Response::Done(body)),
            Ok(body) if method == Method::DELETE => ("deletions", Response::Done(body)),
            Ok(body) if method == Method::PUT => ("settings", Response::Done(body)),
            Ok(body) => ("registrations and lookups", Response::Done(body)),
            Err(e) if e.is_retriable() => ("unavailable", Response::Unknown),
            Err(Error::Registry(code, _)) if expected.contains(&code) || expected.contains(&(code / 100)) => {
                ("refusals", Response::Refused(code))
            }
            Err(e) => return Err(format!("REG-5: {host} refuses {method} {path}: {e}")),
        };
        self.run.count(what, 1);
        Ok(response)
    }

    /// Checks a response that describes a version. `known` has the fields that it leaves out.
    pub(super) fn observe(&self, mut body: Value, known: Value) -> Result<Registered, String> {
        for (name, value) in known.as_object().into_iter().flatten() {
            body[name] = value.clone();
        }
        let found =
            serde_json::from_value(body).map_err(|e| format!("REG-5: a response is malformed: {e}"))?;
        self.history.borrow_mut().observe(&found).map(|()| found)
    }

    /// Registers a schema. `more` has further fields of the request.
    pub(super) async fn register(
        &self,
        instance: usize,
        subject: &str,
        (definition, more): (&Definition, Value),
        expected: &[u32],
    ) -> Result<Response<Registered>, String> {
        let (path, mut body) = (format!("/subjects/{}/versions", escaped(subject)), json!(definition));
        for (name, value) in more.as_object().into_iter().flatten() {
            body[name] = value.clone();
        }
        Ok(match self.call(instance, (Method::POST, &path), Some(body), expected).await? {
            Response::Done(body) => {
                let found = self.observe(body, json!({ "subject": subject }))?;
                let mut sent = found.clone();
                sent.definition = definition.clone();
                if number_of(&sent)? != number_of(&found)? {
                    return Err(format!(
                        "REG-1: {definition:?} was registered, and the response has {found:?}"
                    ));
                }
                Response::Done(found)
            }
            Response::Refused(code) => Response::Refused(code),
            Response::Unknown => Response::Unknown,
        })
    }

    /// Registers a new schema at any instance. `None` if the outcome is unknown.
    pub(super) async fn register_new(&self, subject: &str) -> Result<Option<Registered>, String> {
        let definition = schema("int", self.new_number());
        Ok(self.register(self.any(), subject, (&definition, Value::Null), &[]).await?.done())
    }

    /// Lists all versions, and checks them. Returns whether the instance has responded.
    pub(super) async fn list(&self, instance: usize, is_current: bool) -> Result<bool, String> {
        let settled = self.history.borrow().settled.clone();
        let path = "/schemas?deleted=true&subjectPrefix=%3A%2A%3A";
        let Some(body) = self.call(instance, (Method::GET, path), None, &[]).await?.done() else {
            return Ok(false);
        };
        let all: Vec<Registered> =
            serde_json::from_value(body).map_err(|e| format!("REG-5: a list is malformed: {e}"))?;
        self.history.borrow_mut().observe_all(&all)?;
        if is_current || self.must_be_current() {
            check_complete(self.host(instance), &settled, &all)?;
            self.run.count("complete lists", 1);
        }
        Ok(true)
    }
}
