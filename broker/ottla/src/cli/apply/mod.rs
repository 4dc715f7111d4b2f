//! `ottla apply`: makes the topics, users, ACLs and quotas of any Kafka cluster match a file.

mod export;
mod file;
mod report;
#[cfg(test)]
mod tests;
mod yaml;

use std::{
    io::{IsTerminal, Write, stdin, stdout},
    path::PathBuf,
    process::ExitCode,
    time::Duration,
};

use clap::{
    Args,
    builder::{PossibleValuesParser, TypedValueParser},
};
use ottla_admin::apply::{
    Change, File, Kind, Options, Plan, Protection, Refusal, Run, State, caller, can_express,
};
use ottla_client::{Client, Env, TokioEnv};

use self::export::Export;
use super::{Connect, Failure, Output, confirm, counted, printable, reassign, terminal::note};

/// With `--check`: the cluster differs from the file.
const EXIT_DRIFT: u8 = 3;
const RETRY_EVERY: Duration = Duration::from_secs(1);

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
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = kinds())]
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

fn kinds() -> impl TypedValueParser<Value = Kind> {
    PossibleValuesParser::new(Kind::ALL.map(|kind| kind.words().0)).try_map(|name: String| {
        Kind::ALL.into_iter().find(|kind| kind.words().0 == name).ok_or("no such kind")
    })
}

pub(super) fn main(arguments: &ApplyArguments, output: Output) -> ExitCode {
    let caller = caller(&arguments.connect.properties);
    let result = TokioEnv::run(1, async |env| -> Result<ExitCode, Failure> {
        let Some(path) = &arguments.file else {
            let client = arguments.connect.client(&env).await?;
            return export(&client, caller.as_deref(), output).await.map(|()| ExitCode::SUCCESS);
        };
        let previous = arguments.previous.as_deref().map(file::read).transpose()?.unwrap_or_default();
        let options = Options {
            previous: &previous,
            is_rollback: arguments.rollback,
            delete: &arguments.delete,
            allow_empty: arguments.allow_empty,
            generated_users: &arguments.generated_users,
            deletable_topics: arguments.deletable_topics.as_deref(),
            caller: caller.as_deref(),
        };
        let wanted = file::read(path)?;
        let properties = &arguments.connect.properties;
        let run = Run { file: &wanted, options, properties, throttle: arguments.throttle };
        Command { arguments, run, output }.apply(&env).await
    });
    result.unwrap_or_else(|why| {
        super::report(output, &why.to_string());
        ExitCode::FAILURE
    })
}

/// Finds the mistakes of a file that need no cluster.
pub(super) fn check_file(path: &std::path::Path) -> Result<(), Failure> {
    file::read(path)?;
    Ok(())
}

async fn export(client: &Client, caller: Option<&str>, output: Output) -> Result<(), Failure> {
    let state = State::read_all(client, caller).await.map_err(|refusal| refusal.why)?;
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

struct Command<'a> {
    arguments: &'a ApplyArguments,
    run: Run<'a>,
    output: Output,
}

impl Command<'_> {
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
            if let Err(Refusal { why, .. }) = self.run.recheck(&client, &plan).await {
                return Err(format!("{why}\nnothing was changed").into());
            }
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
        let client = self.arguments.connect.client(env).await.map_err(Refusal::temporary)?;
        let plan = self.run.plan(&client).await?;
        Ok((client, plan))
    }

    async fn execute(&self, client: &Client, plan: &Plan) -> Result<(), Failure> {
        let outcomes = self.run.execute(client, plan, |text: &str| note(text)).await;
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
        if let Err(refusal) = self.run.await_visible(client).await {
            note(format_args!("note: all changes were accepted, but {}", printable(&refusal.why)));
        }
        if self.output == Output::Text {
            report::line(format_args!("made {changes}"));
        }
        if plan.changes.iter().any(|change| matches!(change, Change::Replicate { .. })) {
            let also = if self.arguments.throttle.is_some() { ", and removes the throttle" } else { "" };
            note(format_args!("note: `ottla reassign wait` returns when the replicas are copied{also}"));
        }
        Ok(())
    }
}
