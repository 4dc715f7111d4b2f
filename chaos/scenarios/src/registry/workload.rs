//! The clients of the registries. Each request goes to a random instance.

use std::{
    cell::{Cell, RefCell},
    time::Duration,
};

use ottla_core::{env::Env, types::Mono};
use ottla_http::{Method, client::Endpoint};
use ottla_sim::SimEnv;
use serde_json::{Value, json};

use super::history::{History, LASTING};
use crate::{Counts, cluster::PATIENCE};

pub(super) struct Workload {
    env: SimEnv,
    history: RefCell<History>,
    /// Numbers the schemas.
    next: Cell<u64>,
}

impl Workload {
    pub(super) fn new(env: &SimEnv) -> Workload {
        Workload { env: env.clone(), history: RefCell::default(), next: Cell::new(3) }
    }

    fn below(&self, end: u64) -> u64 {
        self.env.random_u64() % end
    }

    /// `None` if the registry is unavailable or has no such thing. Any other refusal is a violation.
    async fn call(
        &self,
        instance: u64,
        method: Method,
        path: &str,
        body: Value,
    ) -> Result<Option<Value>, String> {
        let endpoint =
            Endpoint::new(&format!("http://r{instance}:8081{path}"), &Default::default(), &|_| {
                Ok(Vec::new())
            })?;
        let response =
            endpoint.send(&self.env, endpoint.request(method.clone(), body.to_string())).await.ok();
        let (status, body) = response.map_or((500, None), |response| {
            (response.status().as_u16(), serde_json::from_slice::<Value>(response.body()).ok())
        });
        self.env
            .remark(format_args!("r{instance}: {method} {path}: {status} {:.300}", json!(body).to_string()));
        let outcome = match (status, method) {
            (200, Method::POST) => "registrations",
            (200, Method::DELETE) => "deletions",
            (200 | 404, _) => "reads",
            (500, _) => "unavailable",
            _ => return Err(format!("r{instance} refuses {path}: {body:?}")),
        };
        *self.history.borrow_mut().counts.entry(outcome).or_default() += 1;
        Ok(body.filter(|_| status == 200))
    }

    /// All schemas are compatible with each other. Returns whether the registration was acknowledged.
    async fn register(&self, instance: u64, subject: &str, number: u64) -> Result<bool, String> {
        let schema = format!(r#"{{"type":"int","n":{number}}}"#);
        let Some(found) = self
            .call(
                instance,
                Method::POST,
                &format!("/subjects/{subject}/versions"),
                json!({ "schema": schema }),
            )
            .await?
        else {
            return Ok(false);
        };
        self.history.borrow_mut().observe(&json!({ "subject": subject, "schema": schema, "id": found["id"], "version": found["version"] })).map(|()| true)
    }

    fn new_number(&self) -> u64 {
        self.next.replace(self.next.get() + 1)
    }

    pub(super) async fn run(&self, end: Mono) -> Result<(), String> {
        while self.env.now() < end {
            self.env.sleep(Duration::from_millis(self.below(500))).await;
            let (any, lasting) = (|| 1 + self.below(3), format!("{LASTING}{}", self.below(3)));
            match self.below(10) {
                0..4 => _ = self.register(any(), &lasting, self.new_number()).await?,
                // Another client may be registering this schema right now.
                4..6 => _ = self.register(any(), &lasting, self.next.get() - self.below(3)).await?,
                6..8 => {
                    let id = self.history.borrow().highest_id() + 2 - self.below(5) as i64;
                    if let Some(mut found) =
                        self.call(any(), Method::GET, &format!("/schemas/ids/{id}"), Value::Null).await?
                    {
                        found["id"] = id.into();
                        self.history.borrow_mut().observe(&found)?;
                    }
                }
                _ => {
                    let number = self.new_number();
                    let subject = format!("brief-{number}");
                    let delete = async |is_permanent| {
                        self.call(
                            any(),
                            Method::DELETE,
                            &format!("/subjects/{subject}?permanent={is_permanent}"),
                            Value::Null,
                        )
                        .await
                    };
                    if self.register(any(), &subject, number).await?
                        && delete(false).await?.is_some()
                        && delete(true).await?.is_some()
                    {
                        self.history.borrow_mut().purged.insert(subject);
                    }
                }
            }
        }
        Ok(())
    }

    /// After the faults, every instance has to accept a write and to show all that was acknowledged.
    pub(super) async fn verify(self, instances: u64) -> Result<Counts, String> {
        let (deadline, subject) = (self.env.now() + PATIENCE, format!("{LASTING}last"));
        for instance in (1..=instances).rev() {
            loop {
                if self.register(instance, &subject, self.new_number()).await?
                    && let Some(Value::Array(all)) =
                        self.call(instance, Method::GET, "/schemas?deleted=true", Value::Null).await?
                {
                    break self
                        .history
                        .borrow_mut()
                        .check_complete(&all)
                        .map_err(|why| format!("r{instance}: {why}"))?;
                }
                if deadline < self.env.now() {
                    return Err(format!("no progress: r{instance} accepts no schema"));
                }
                self.env.sleep(Duration::from_millis(200)).await;
            }
        }
        Ok(self.history.into_inner().counts)
    }
}
