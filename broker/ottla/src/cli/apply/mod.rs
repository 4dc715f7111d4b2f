//! `ottla apply`: makes the topics, users, ACLs and quotas of any Kafka cluster match a file.

mod change;
mod execute;
mod export;
mod file;
mod passwords;
mod plan;
mod protection;
mod refusal;
mod report;
mod requests;
mod state;
#[cfg(test)]
mod tests;
mod yaml;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{IsTerminal, Write, stdin, stdout},
    path::PathBuf,
    process::ExitCode,
    time::Duration,
};

use clap::Args;
use ottla_client::{Client, Env, TokioEnv};
use ottla_core::collect::CollectTree;

use self::{
    change::Change,
    execute::{Executor, batches},
    export::Export,
    file::{File, can_express},
    plan::{Kind, Options, Plan},
    protection::Protection,
    refusal::Refusal,
    state::{Scope, State},
};
use super::{
    Connect, Failure, Output, confirm, counted, printable, reassign, stored_passwords::Login, terminal::note,
};

/// With `--check`: the cluster differs from the file.
const EXIT_DRIFT: u8 = 3;
const RETRY_EVERY: Duration = Duration::from_secs(1);
/// How long the broker gets to show the changes that the controller has accepted.
const VISIBLE_WITHIN: Duration = Duration::from_secs(15);
const POLL_EVERY: Duration = Duration::from_millis(100);

#[derive(Args)]
pub(super) struct ApplyArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    /// A YAML or JSON file with topics, users, acls and quotas.
    #[arg(required_unless_present = "export")]
    file: Option<PathBuf>,
    /// Carries the plan out without asking.
    #[arg(long, visible_alias = "yes")]
    execute: bool,
    /// Also deletes what the file does not list, of these kinds, comma-separated. Configs are the settings of listed topics.
    #[arg(long, value_name = "KINDS", value_delimiter = ',')]
    delete: Vec<Kind>,
    /// Lets --delete delete everything of a kind of which the file lists nothing.
    #[arg(long, requires = "delete")]
    allow_empty: bool,
    /// A user whose entries a tool has added to the file. A section with only such entries counts as empty, and
    /// --rollback restores its grants.
    #[arg(long = "generated-user", value_name = "NAME")]
    generated_users: Vec<String>,
    /// Lets --delete topics delete only these, comma-separated. Other unlisted topics are kept, with a note.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', requires = "delete")]
    deletable_topics: Option<Vec<String>>,
    /// The file that was applied before. Its users and grants are revoked if the new file lacks them.
    #[arg(long, value_name = "FILE")]
    previous: Option<PathBuf>,
    /// The file is an earlier version: sets no password, widens no access, and changes no setting so that it removes records.
    #[arg(long)]
    rollback: bool,
    /// Changes nothing, and exits with status 3 if the cluster differs from the file.
    #[arg(long, conflicts_with = "execute")]
    check: bool,
    /// Waits this long, as in 5m, for the cluster to respond and to have enough brokers.
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    wait: Option<Duration>,
    /// Limits the copying for a higher replication factor to this many bytes per second and broker, as in 50MB.
    #[arg(long, value_name = "RATE", value_parser = reassign::rate)]
    throttle: Option<u64>,
    /// Prints the file that describes the cluster as it is, without passwords.
    #[arg(long, conflicts_with_all = ["file", "execute", "delete", "allow_empty", "check", "wait", "throttle"])]
    export: bool,
}

pub(super) fn main(arguments: &ApplyArguments, output: Output) -> ExitCode {
    let caller = protection::caller(&arguments.connect.properties);
    let result = TokioEnv::run(1, async |env| -> Result<ExitCode, Failure> {
        let Some(path) = &arguments.file else {
            let client = arguments.connect.client(&env).await?;
            return export(&client, caller.as_deref(), output).await.map(|()| ExitCode::SUCCESS);
        };
        let previous = arguments.previous.as_deref().map(File::read).transpose()?.unwrap_or_default();
        let options = Options {
            previous: &previous,
            is_rollback: arguments.rollback,
            delete: &arguments.delete,
            allow_empty: arguments.allow_empty,
            generated_users: &arguments.generated_users,
            deletable_topics: arguments.deletable_topics.as_deref(),
            caller: caller.as_deref(),
        };
        Run { arguments, file: File::read(path)?, options, output }.apply(&env).await
    });
    result.unwrap_or_else(|why| {
        super::report(output, &why.to_string());
        ExitCode::FAILURE
    })
}

/// Finds the mistakes of a file that need no cluster.
pub(super) fn check_file(path: &std::path::Path) -> Result<(), Failure> {
    File::read(path)?;
    Ok(())
}

async fn export(client: &Client, caller: Option<&str>, output: Output) -> Result<(), Failure> {
    let scope = Scope {
        topics: BTreeSet::new(),
        all_topics: true,
        links: true,
        users: true,
        acls: true,
        needs_authorizer: false,
        quotas: true,
        caller,
    };
    let state = State::read(client, &scope).await.map_err(|refusal| refusal.why)?;
    if state.may_hide_topics {
        note("note: ACLs may hide topics from you: those are not exported");
    }
    for acl in state.acls.iter().filter(|acl| !can_express(acl)) {
        note(format_args!(
            "note: a file cannot express this ACL, and never deletes it: {}",
            printable(&acl.to_string())
        ));
    }
    let linked = state.topics.iter().filter(|(name, topic)| topic.is_managed && !name.starts_with("__"));
    linked.for_each(|(name, _)| {
        note(format_args!("note: {name} follows a link or is internal, and is not exported"))
    });
    // Somebody else may apply the file, so it lists the caller too.
    let export = Export::of(&state, &Protection { file: &File::default(), caller: None });
    let text = match output {
        Output::Text => export.to_yaml(),
        Output::Json => format!("{}\n", export.to_json()),
    };
    match stdout().write_all(text.as_bytes()) {
        Err(e) if e.kind() != std::io::ErrorKind::BrokenPipe => Err(e.into()),
        _ => Ok(()),
    }
}

struct Run<'a> {
    arguments: &'a ApplyArguments,
    file: File,
    options: Options<'a>,
    output: Output,
}

impl Run<'_> {
    async fn apply(&self, env: &TokioEnv) -> Result<ExitCode, Failure> {
        let (client, plan) = self.await_plan(env).await?;
        let (arguments, is_text) = (self.arguments, self.output == Output::Text);
        if is_text {
            report::print_plan(&plan);
        }
        let changes = counted(plan.changes.len(), "change");
        let asks = !arguments.execute && !arguments.check && is_text && stdin().is_terminal();
        if plan.changes.is_empty() || !(arguments.execute || asks) {
            report::print_outcomes(&plan, None, self.output);
            if is_text && plan.changes.is_empty() {
                report::line("nothing to do");
            } else if is_text {
                report::line(format_args!(
                    "nothing was changed: --execute carries out this plan of {changes}"
                ));
            }
            let has_drift = arguments.check && plan.changes.iter().any(Change::is_drift);
            return Ok(if has_drift { ExitCode::from(EXIT_DRIFT) } else { ExitCode::SUCCESS });
        }
        if asks {
            confirm(&format!("The plan has {changes}"), "Carry it out?", "nothing was changed")?;
        }
        self.execute(&client, &plan).await.map(|()| ExitCode::SUCCESS)
    }

    async fn await_plan(&self, env: &TokioEnv) -> Result<(Client, Plan), Failure> {
        // Waiting does not correct the client's own settings.
        self.arguments.connect.unchecked_client(env)?;
        let wait = self.arguments.wait.unwrap_or_default().min(Duration::from_secs(u32::MAX.into()));
        let (deadline, mut last) = (env.now() + wait, String::new());
        loop {
            match self.validated_plan(env).await {
                Ok(found) => return Ok(found),
                Err(Refusal { why, is_temporary: true }) if env.now() < deadline => {
                    if why != last {
                        note(format_args!("waiting: {}", printable(why.lines().next().unwrap_or_default())));
                    }
                    last = why;
                    env.sleep(RETRY_EVERY).await;
                }
                Err(Refusal { why, .. }) => return Err(format!("{why}\nnothing was changed").into()),
            }
        }
    }

    async fn validated_plan(&self, env: &TokioEnv) -> Result<(Client, Plan), Refusal> {
        let connect = &self.arguments.connect;
        let client = connect.client(env).await.map_err(Refusal::temporary)?;
        let state = State::read(&client, &self.scope()).await?;
        let stale = passwords::stale(&client, &connect.properties, &self.file, &state).await;
        let stale = stale.map_err(|e| Refusal::of("cannot compare the passwords", &e))?;
        let mut plan = plan::plan(&self.file, &state, &stale, &self.options)?;
        self.review_widening(&client, &mut plan).await?;
        self.executor(&client).validate(&plan.changes).await?;
        Ok((client, plan))
    }

    /// Only `--delete acls` may remove an ACL that leaves more access than before.
    async fn review_widening(&self, client: &Client, plan: &mut Plan) -> Result<(), Refusal> {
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
        match super::acl::widening(client, &deleted, &added).await.map_err(Refusal::temporary)? {
            Some(risk) if !self.options.delete.contains(&Kind::Acls) => {
                return Err(Refusal::permanent(format_args!("{risk}: keep it, or add --delete acls")));
            }
            risk => plan.notes.extend(risk),
        }
        Ok(())
    }

    fn scope(&self) -> Scope<'_> {
        let (file, deletes) = (&self.file, |kind: Kind| self.options.delete.contains(&kind));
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

    fn executor<'a>(&'a self, client: &'a Client) -> Executor<'a> {
        let own_mechanism = Login::of(&self.arguments.connect.properties).map(|login| login.scram);
        Executor { client, file: &self.file, throttle: self.arguments.throttle, own_mechanism }
    }

    async fn execute(&self, client: &Client, plan: &Plan) -> Result<(), Failure> {
        let (executor, mut outcomes) = (self.executor(client), Vec::new());
        for batch in batches(&plan.changes) {
            outcomes.extend(executor.execute(batch).await);
            if outcomes.iter().any(Result::is_err) {
                break;
            }
        }
        report::print_outcomes(plan, Some(&outcomes), self.output);
        let (done, changes) = (outcomes.iter().flatten().count(), counted(plan.changes.len(), "change"));
        if let Some((change, Err(e))) =
            plan.changes.iter().zip(&outcomes).find(|(_, outcome)| outcome.is_err())
        {
            return Err(format!(
                "{change}: {e}\nmade {done} of {changes}: run the command again for the rest"
            )
            .into());
        }
        self.await_visible(client).await;
        if self.output == Output::Text {
            report::line(format_args!("made {changes}"));
        }
        if plan.changes.iter().any(|change| matches!(change, Change::Replicate { .. })) {
            let also = if self.arguments.throttle.is_some() { ", and removes the throttle" } else { "" };
            note(format_args!("note: `ottla reassign wait` returns when the replicas are copied{also}"));
        }
        Ok(())
    }

    /// Brokers learn of a change a moment after the controller has accepted it, and the next command should see it.
    async fn await_visible(&self, client: &Client) {
        let env = client.env();
        let deadline = env.now() + VISIBLE_WITHIN;
        loop {
            let state = State::read(client, &self.scope()).await;
            let why = match state
                .and_then(|state| plan::plan(&self.file, &state, &BTreeMap::new(), &self.options))
            {
                Ok(plan) if plan.changes.is_empty() => return,
                Ok(plan) => Refusal::temporary(format_args!("another run would {}", plan.changes[0])),
                Err(refusal) => refusal,
            };
            if !why.is_temporary || deadline <= env.now() {
                note(format_args!("note: all changes were accepted, but {}", printable(&why.why)));
                return;
            }
            env.sleep(POLL_EVERY).await;
        }
    }
}
