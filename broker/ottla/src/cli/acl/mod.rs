//! `ottla acl`: adds, lists and deletes ACLs.

mod explain;
mod resources;

use std::io::{IsTerminal, Write, stdin, stdout};

use clap::{Args, Subcommand};
use ottla_admin::access::{Grant, acls};
use ottla_client::{Client, TokioEnv};
use ottla_core::acl::Hosts;
use ottla_core::acl::{Acl, AclFilter, Operation, PatternFilter, PatternType, Permission};
use serde_json::{Value, json};

use self::resources::{Resources, principal};
use super::{
    Connect, Failure, Output,
    consent::{apply, confirm},
    counted, printable, table,
};

#[derive(Args)]
pub(super) struct AclArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: AclCommand,
}

#[derive(Subcommand)]
enum AclCommand {
    /// Allows operations: `ottla acl allow billing --consumer --topic orders --group billing`.
    #[command(alias = "add", alias = "create")]
    Allow(NewAcls),
    /// Denies operations, whatever other ACLs allow.
    Deny(NewAcls),
    /// Lists ACLs. With a resource, lists all that apply to it, including prefixes and wildcards.
    List(Selection),
    /// Deletes the ACLs that have exactly the given principal, resource and other fields.
    #[command(alias = "remove")]
    Delete {
        #[command(flatten)]
        selection: Selection,
        /// Skips the confirmation. Without a terminal, only a deletion that widens access needs it.
        #[arg(long)]
        yes: bool,
    },
    /// Says whether an operation is allowed, and which rule decides: `ottla acl explain billing read --topic orders`.
    Explain(explain::Question),
}

#[derive(Args)]
struct NewAcls {
    /// A user name, a principal such as User:CN=billing or Group:admins, or * for everyone.
    #[arg(value_parser = principal)]
    principal: String,
    #[command(flatten)]
    resources: Resources,
    /// Treats the names as prefixes.
    #[arg(long)]
    prefixed: bool,
    /// Operations, comma-separated: read, write, create, delete, alter, describe, describe-configs, alter-configs, all and others.
    #[arg(long, value_delimiter = ',', required_unless_present_any = ["producer", "consumer"])]
    operation: Vec<Operation>,
    /// What a producer needs: Write on the topics and transactional ids.
    #[arg(long)]
    producer: bool,
    /// What a consumer needs: Read on the topics and groups.
    #[arg(long)]
    consumer: bool,
    /// The client's IP address, or a range such as 10.0.0.0/8 (default: any).
    #[arg(long)]
    host: Option<Hosts>,
}

#[derive(Args)]
struct Selection {
    /// A user name or a principal.
    #[arg(value_parser = principal)]
    principal: Option<String>,
    #[command(flatten)]
    resources: Resources,
    /// Selects the ACLs that have the names as their prefixes.
    #[arg(long)]
    prefixed: bool,
    /// Selects ACLs with this operation.
    #[arg(long)]
    operation: Option<Operation>,
    /// Selects ACLs that allow, or that deny.
    #[arg(long, value_name = "allow|deny")]
    permission: Option<Permission>,
    /// Selects ACLs with this host.
    #[arg(long)]
    host: Option<String>,
}

impl NewAcls {
    async fn create(
        &self,
        client: &Client,
        permission: Permission,
        output: Output,
    ) -> Result<Vec<Acl>, Failure> {
        let grant = Grant {
            principal: &self.principal,
            permission,
            resources: &self.resources.required()?,
            prefixed: self.prefixed,
            operations: &self.operation,
            producer: self.producer,
            consumer: self.consumer,
            host: self.host,
        };
        let plan = acls::create(client, &grant, "--prefixed", "repeat --topic for each topic").await?;
        apply(plan, false, output).await
    }
}

impl Selection {
    /// `of_names` says how a name selects without `--prefixed`.
    fn filters(&self, of_names: PatternFilter) -> Vec<AclFilter> {
        let pattern =
            |otherwise| if self.prefixed { PatternFilter::Is(PatternType::Prefixed) } else { otherwise };
        let any = AclFilter {
            principal: self.principal.clone(),
            host: self.host.clone(),
            operation: self.operation,
            permission: self.permission,
            pattern: pattern(PatternFilter::Any),
            ..AclFilter::default()
        };
        let named = |(kind, name): (_, &str)| AclFilter {
            resource_type: Some(kind),
            name: Some(name.into()),
            pattern: pattern(of_names),
            ..any.clone()
        };
        let filters: Vec<AclFilter> = self.resources.given().into_iter().map(named).collect();
        if filters.is_empty() { vec![any] } else { filters }
    }
}

pub(super) async fn main(env: TokioEnv, arguments: AclArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    let (verb, acls) = match &arguments.command {
        AclCommand::Allow(new) => (Some("added"), new.create(&client, Permission::Allow, output).await?),
        AclCommand::Deny(new) => (Some("added"), new.create(&client, Permission::Deny, output).await?),
        AclCommand::List(selection) => {
            (None, acls::find(&client, &selection.filters(PatternFilter::Match)).await?)
        }
        AclCommand::Delete { selection, yes } => {
            (Some("deleted"), delete(&client, selection, *yes, output).await?)
        }
        AclCommand::Explain(question) => return explain::main(&client, question, output).await,
    };
    match (output, verb) {
        (Output::Json, _) => writeln!(stdout(), "{}", acls.iter().map(to_json).collect::<Value>())?,
        (Output::Text, Some(verb)) => {
            acls.iter().try_for_each(|acl| writeln!(stdout(), "{verb}: {}", printable(&acl.to_string())))?
        }
        (Output::Text, None) => table::print(
            ["PRINCIPAL", "PERMISSION", "OPERATION", "TYPE", "NAME", "PATTERN", "HOST"],
            acls.into_iter().map(|acl| {
                [
                    acl.principal,
                    acl.permission.to_string(),
                    acl.operation.to_string(),
                    acl.resource_type.to_string(),
                    acl.name,
                    acl.pattern_type.to_string(),
                    acl.host,
                ]
            }),
        )?,
    }
    Ok(())
}

async fn delete(
    client: &Client,
    selection: &Selection,
    yes: bool,
    output: Output,
) -> Result<Vec<Acl>, Failure> {
    if selection.principal.is_none() && selection.resources.given().is_empty() {
        return Err("name the principal or the resource whose ACLs are to be deleted".into());
    }
    let filters = selection.filters(PatternFilter::Is(PatternType::Literal));
    let (mut plan, found) = acls::delete(client, &filters).await?;
    plan.risks.iter_mut().for_each(|risk| risk.harm = printable(&risk.harm));
    let asks = !yes && stdin().is_terminal();
    if asks {
        let rules = found.iter().map(|acl| printable(&acl.to_string()) + "\n");
        let lines: String = rules.chain(plan.risks.iter().map(|risk| format!("{}\n", risk.harm))).collect();
        confirm(
            &format!("{lines}This deletes {}", counted(found.len(), "ACL")),
            "Go on?",
            "nothing was deleted",
        )?;
    }
    apply(plan, yes || asks, output).await
}

pub(super) fn to_json(acl: &Acl) -> Value {
    json!({
        "principal": acl.principal,
        "permission": acl.permission.to_string(),
        "operation": acl.operation.to_string(),
        "resource_type": acl.resource_type.to_string(),
        "name": acl.name,
        "pattern_type": acl.pattern_type.to_string(),
        "host": acl.host,
    })
}
