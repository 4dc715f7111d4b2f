//! Plans with a cluster, makes the changes, and waits until they are visible.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{Client, Env};
use ottla_core::collect::CollectTree;

use super::{
    change::{Change, new_values},
    execute::{Executor, batches},
    file::File,
    passwords,
    plan::{Kind, Options, Plan, plan},
    refusal::Refusal,
    state::{Scope, State},
};
use crate::{
    access::acls::widening,
    topics::{
        Outcome,
        risks::{self, POLICY},
    },
};

/// How long the broker gets to show the changes that the controller has accepted.
const VISIBLE_WITHIN: Duration = Duration::from_secs(15);
const POLL_EVERY: Duration = Duration::from_millis(100);

/// A file with what is needed to apply it.
#[allow(missing_docs)]
pub struct Run<'a> {
    pub file: &'a File,
    pub options: Options<'a>,
    /// The client's properties, with whose TLS settings passwords are tried.
    pub properties: &'a BTreeMap<String, String>,
    /// Bytes per second and broker, for new replicas.
    pub throttle: Option<u64>,
}

impl Run<'_> {
    /// Reads the cluster, compares it with the file, and has it validate the changes.
    ///
    /// # Errors
    /// The cluster does not respond, or a change is harmful or would be refused.
    pub async fn plan<E: Env>(&self, client: &Client<E>) -> Result<Plan, Refusal> {
        let state = State::read(client, &self.scope()).await?;
        let stale = passwords::stale(client, self.properties, self.file, &state).await;
        let stale = stale.map_err(|e| Refusal::of("cannot compare the passwords", &e))?;
        let mut plan = plan(self.file, &state, &stale, &self.options)?;
        self.review_topics(client, &mut plan).await?;
        self.review_widening(client, &mut plan).await?;
        self.executor(client).validate(&plan.changes).await?;
        Ok(plan)
    }

    /// Plans again, after somebody has taken time to review the plan that was `shown`.
    ///
    /// # Errors
    /// The plan would be another one by now, or cannot be made.
    pub async fn recheck<E: Env>(&self, client: &Client<E>, shown: &Plan) -> Result<(), Refusal> {
        if self.plan(client).await? == *shown {
            return Ok(());
        }
        Err(Refusal::permanent("the cluster has changed since the plan was shown: run the command again"))
    }

    /// Returns the outcomes of the changes, which end with the first batch that has a failure. `progress` is told of a long wait.
    pub async fn execute<E: Env>(
        &self,
        client: &Client<E>,
        plan: &Plan,
        progress: impl Fn(&str),
    ) -> Vec<Outcome> {
        let executor = self.executor(client);
        let mut outcomes = Vec::new();
        for batch in batches(&plan.changes) {
            let made = executor.execute(batch, &progress).await;
            let has_failed = made.iter().any(Result::is_err);
            outcomes.extend(made);
            if has_failed {
                break;
            }
        }
        outcomes
    }

    /// Waits until the broker shows the changes that the controller has accepted, so that the next command sees them.
    ///
    /// # Errors
    /// The cluster still differs from the file, or cannot be read.
    pub async fn await_visible<E: Env>(&self, client: &Client<E>) -> Result<(), Refusal> {
        let env = client.env();
        let deadline = env.now() + VISIBLE_WITHIN;
        loop {
            let state = State::read(client, &self.scope()).await;
            let refusal =
                match state.and_then(|state| plan(self.file, &state, &BTreeMap::new(), &self.options)) {
                    Ok(left) if left.changes.is_empty() => return Ok(()),
                    Ok(left) => Refusal::temporary(format_args!("another run would {}", left.changes[0])),
                    Err(refusal) => refusal,
                };
            if !refusal.is_temporary || env.now() >= deadline {
                return Err(refusal);
            }
            env.sleep(POLL_EVERY).await;
        }
    }

    /// Refuses the changes to topics that have a risk.
    async fn review_topics<E: Env>(&self, client: &Client<E>, plan: &mut Plan) -> Result<(), Refusal> {
        let mut refusals = Vec::new();
        let mut policy_flags: BTreeMap<String, String> = BTreeMap::new();
        let mut grown = Vec::new();
        let mut deleted = Vec::new();
        for change in &plan.changes {
            match change {
                // The plan already notes the values that may remove records.
                Change::Configure { name, edits, .. } => {
                    let values = new_values(edits);
                    if !risks::enables_retention(&values) {
                        continue;
                    }
                    let flag = match values.get(POLICY) {
                        Some(Some(policy)) => format!("--config {POLICY}={policy}"),
                        _ => format!("--delete-config {POLICY}"),
                    };
                    policy_flags.insert(name.clone(), flag);
                }
                Change::AddPartitions { name, .. } => grown.push(name.clone()),
                Change::DeleteTopic { name, .. } => deleted.push(name.clone()),
                _ => {}
            }
        }
        let expiring: Vec<String> = policy_flags.keys().cloned().collect();
        for (name, risk) in risks::of_retention(client, &expiring).await {
            refusals.push(Refusal::permanent(format_args!(
                "{}: to {}, run `ottla topic alter {name} {} --yes`",
                risk.harm, risk.action, policy_flags[&name]
            )));
        }
        if !deleted.is_empty() {
            let (of_deletion, note) = risks::of_deletion(client, &deleted).await;
            for (name, risk) in of_deletion {
                refusals.push(Refusal::permanent(format_args!(
                    "{}: if it is to be deleted, run `ottla topic delete {name} --yes`",
                    risk.harm
                )));
            }
            plan.notes.extend(note);
        }
        let of_growth = risks::of_growth(client, &grown).await;
        for (name, risk) in of_growth.map_err(|e| Refusal::of("cannot read the settings of topics", &e))? {
            let Some(wanted) = self.file.topics.get(&name) else { continue };
            refusals.push(Refusal::permanent(format_args!(
                "line {}: {}: if that is intended, run `ottla topic alter {name} --partitions {} --yes`",
                wanted.line,
                risk.harm,
                wanted.partitions.unwrap_or_default()
            )));
        }
        Refusal::check(&refusals)
    }

    /// Only `--delete acls` may remove an ACL that leaves more access than before.
    async fn review_widening<E: Env>(&self, client: &Client<E>, plan: &mut Plan) -> Result<(), Refusal> {
        let (mut deleted, mut added) = (Vec::new(), Vec::new());
        for change in &plan.changes {
            match change {
                Change::DeleteAcl(acl) => deleted.push(acl.clone()),
                Change::AddAcl(acl) => added.push(acl.clone()),
                _ => {}
            }
        }
        if deleted.is_empty() {
            return Ok(());
        }
        let mut refusals = Vec::new();
        for risk in widening(client, &deleted, &added).await.map_err(Refusal::temporary)? {
            if self.options.delete.contains(&Kind::Acls) {
                plan.notes.push(risk.harm);
            } else {
                refusals
                    .push(Refusal::permanent(format_args!("{}: keep it, or add --delete acls", risk.harm)));
            }
        }
        Refusal::check(&refusals)
    }

    fn scope(&self) -> Scope<'_> {
        let (file, deletes) = (self.file, |kind: Kind| self.options.delete.contains(&kind));
        Scope {
            topics: file.topics.keys().map(String::as_str).collect_tree(),
            all_topics: deletes(Kind::Topics),
            links: deletes(Kind::Topics) || deletes(Kind::Configs),
            users: deletes(Kind::Users) || !file.users.is_empty() || !self.options.previous.users.is_empty(),
            acls: deletes(Kind::Acls) || !file.acls.is_empty() || !self.options.previous.acls.is_empty(),
            needs_authorizer: !file.acls.is_empty(),
            quotas: deletes(Kind::Quotas) || !file.quotas.is_empty(),
            caller: self.options.caller,
        }
    }

    fn executor<'a, E: Env>(&'a self, client: &'a Client<E>) -> Executor<'a, E> {
        let own_mechanism = self.options.caller.and_then(|caller| client.security().scram_of(caller));
        Executor { client, file: self.file, throttle: self.throttle, own_mechanism }
    }
}
