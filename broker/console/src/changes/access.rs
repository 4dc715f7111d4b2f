//! Changes users, ACLs and quotas.

use ottla_admin::{
    access::{
        Grant, acls, quota_rate, quotas,
        users::{self, Password},
    },
    operation::Report,
};
use ottla_client::{
    Env,
    acl::{Acl, AclFilter, CLUSTER, Hosts, Operation, PatternType, Permission, ResourceType, WILDCARD},
    quota::{Entity, QuotaKind},
};
use ottla_security::sasl::ITERATIONS;

use super::{Dialog, Proposal};
use crate::{
    command::Command,
    failure::Failure,
    params::{CONFIRMED, Params},
    view::Field,
    visit::Visit,
};

/// How a quota's form names every client that has no quota of its own. Kafka's tools print the same.
const DEFAULT: &str = "<default>";

fn password_field() -> Field {
    Field::password("password", "Password")
        .required()
        .hint("It is stored for SCRAM-SHA-256 and SCRAM-SHA-512.")
}

fn password(params: &Params) -> Result<Password, Failure> {
    params.required("password", "Password")?;
    Ok(Password { secret: params.get("password").into(), only: None, iterations: *ITERATIONS.start() })
}

fn password_command(words: &'static str, user: &str) -> Command {
    Command::new(words).name(user).option("--password-file", "password.txt")
}

pub(super) fn create_user_dialog(_: &Params) -> Dialog {
    Dialog::new("Create a user", "Create user", "users")
        .fields([Field::text("user", "Name").required(), password_field()])
}

pub(super) async fn create_user<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let user = visit.params.required("user", "Name")?;
    let password = password(&visit.params)?;
    let plan = users::create(&visit.session.new_client(), &user, password).await?;
    Ok(Proposal::new(plan, password_command("user create", &user)))
}

pub(super) fn password_dialog(params: &Params) -> Dialog {
    // A confirmation would have to carry the password through the browser, so the form itself warns.
    let confirmed = Field::check(CONFIRMED, "Replace the present password").required();
    Dialog::new(format!("Set the password of {}", params.get("user")), "Set password", "users")
        .fields([password_field(), confirmed.hint("Clients that use it can no longer log in, nor can profiles of `ottla`. To update your own profiles too, use `ottla user password` instead.")])
}

pub(super) async fn set_password<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let user = visit.params.get("user");
    visit.params.required(CONFIRMED, "Replace the present password")?;
    let password = password(&visit.params)?;
    let login = (user.to_owned(), password.secret.clone());
    let mut plan = users::set_password(&visit.session.new_client(), user, password).await?;
    if visit.client().security().scram_of(user).is_some() {
        let session = visit.session.clone();
        let note = "this session continues. Your profiles of `ottla`, and other files with the old password, need the new one";
        plan = plan.with_notes([note.to_owned()]).map(move |report| {
            *session.new_login.lock() = Some(login);
            report
        });
    }
    Ok(Proposal::new(plan, password_command("user password", user)))
}

pub(super) fn delete_user_dialog(params: &Params) -> Dialog {
    Dialog::new(format!("Delete the user {}", params.get("user")), "Delete user", "users")
}

pub(super) async fn delete_user<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let user = visit.params.get("user");
    let plan = users::delete(&visit.session.new_client(), user).await?;
    Ok(Proposal::new(plan, Command::new("user delete").name(user)))
}

/// The ACL in a form, with its texts as they were sent.
fn acl(params: &Params) -> Result<Acl, Failure> {
    Ok(Acl {
        resource_type: params.get("type").parse::<ResourceType>().map_err(Failure::invalid)?,
        name: params.get("name").into(),
        pattern_type: if params.has("prefixed") { PatternType::Prefixed } else { PatternType::Literal },
        principal: params.get("principal").into(),
        host: Some(params.get("host").trim()).filter(|host| !host.is_empty()).unwrap_or(WILDCARD).into(),
        operation: params.get("operation").parse::<Operation>().map_err(Failure::invalid)?,
        permission: params.get("permission").parse::<Permission>().map_err(Failure::invalid)?,
    })
}

/// A command with the options that select an ACL, apart from its permission and its host.
fn acl_command(words: &'static str, acl: &Acl) -> Result<Command, Failure> {
    let command = Command::new(words).name(&acl.principal);
    let command = match acl.resource_type {
        ResourceType::Cluster => command.flag_if(true, "--cluster"),
        ResourceType::Group => command.option("--group", &acl.name),
        ResourceType::TransactionalId => command.option("--transactional-id", &acl.name),
        ResourceType::Topic => command.option("--topic", &acl.name),
        other => {
            return Err(Failure::invalid(format!("ACLs of the type {other} need Kafka's `kafka-acls.sh`")));
        }
    };
    Ok(command
        .flag_if(acl.pattern_type == PatternType::Prefixed, "--prefixed")
        .option("--operation", acl.operation))
}

pub(super) fn create_acl_dialog(_: &Params) -> Dialog {
    use Operation::*;
    let operations = [
        Read,
        Write,
        Describe,
        Create,
        Delete,
        Alter,
        DescribeConfigs,
        AlterConfigs,
        ClusterAction,
        IdempotentWrite,
        All,
    ];
    let types =
        [ResourceType::Topic, ResourceType::Group, ResourceType::Cluster, ResourceType::TransactionalId];
    Dialog::new("Create an ACL", "Create ACL", "acls").fields([
        Field::text("principal", "Principal").required().hint("A user's name, or `*` for everyone."),
        Field::choice(
            "permission",
            "Permission",
            [Permission::Allow, Permission::Deny].map(|one| (one, one)),
        ),
        Field::choice("operation", "Operation", operations.map(|one| (one, one)))
            .hint("A consumer needs Read on its topics and on its group."),
        Field::choice("type", "Resource type", types.map(|one| (one, one))),
        Field::text("name", "Resource name").hint("`*` for all. Empty for the cluster."),
        Field::check("prefixed", "The name is a prefix"),
        Field::text("host", "Host").hint("The client's IP address. Empty for any."),
    ])
}

pub(super) async fn create_acl<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let mut acl = acl(&visit.params)?;
    acl.principal = visit.params.required("principal", "Principal")?;
    acl.name = match acl.resource_type {
        ResourceType::Cluster => CLUSTER.into(),
        _ => visit.params.required("name", "Resource name")?,
    };
    let host = (acl.host != WILDCARD).then(|| acl.host.parse::<Hosts>()).transpose();
    let host = host.map_err(|why| Failure::invalid(format!("“Host” is {why}")))?;
    let words = if acl.permission == Permission::Deny { "acl deny" } else { "acl allow" };
    let command = acl_command(words, &acl)?.each("--host", host);
    let grant = Grant {
        principal: &acl.principal,
        permission: acl.permission,
        resources: &[(acl.resource_type, acl.name.as_str())],
        prefixed: acl.pattern_type == PatternType::Prefixed,
        operations: &[acl.operation],
        producer: false,
        consumer: false,
        host,
    };
    let client = visit.session.new_client();
    let plan =
        acls::create(&client, &grant, "“The name is a prefix”", "create an ACL for each topic").await?;
    Ok(Proposal::new(plan.map(|created| acl_report("Created", &created)), command))
}

fn acl_report(verb: &str, acls: &[Acl]) -> Report {
    let rules: Vec<String> = acls.iter().map(Acl::to_string).collect();
    Report::new(format!("{verb} the ACL: {}", rules.join(", ")))
}

pub(super) fn delete_acl_dialog(_: &Params) -> Dialog {
    Dialog::new("Delete an ACL", "Delete ACL", "acls")
}

pub(super) async fn delete_acl<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let acl = acl(&visit.params)?;
    let command = acl_command("acl delete", &acl)?
        .option("--permission", acl.permission.to_string().to_lowercase())
        .option("--host", &acl.host);
    let (plan, _) = acls::delete(&visit.session.new_client(), &[AclFilter::from(acl)]).await?;
    Ok(Proposal::new(plan.map(|deleted| acl_report("Deleted", &deleted)), command))
}

/// The clients and the quota in a form. Spaces around a name that the user has typed are dropped.
fn quota(params: &Params, is_typed: bool) -> Result<(Entity, QuotaKind), Failure> {
    let mut components = Vec::new();
    for part in ["user", "client-id", "ip"] {
        let name = if is_typed { params.get(part).trim() } else { params.get(part) };
        if !name.is_empty() {
            components.push((part, (name != DEFAULT).then_some(name)));
        }
    }
    let kind = QuotaKind::from_key(params.get("quota")).ok_or_else(|| Failure::invalid("choose a quota"))?;
    Ok((Entity::from_components(components).map_err(Failure::invalid)?, kind))
}

fn quota_command(words: &'static str, entity: &Entity) -> Command {
    entity.components().fold(Command::new(words), |command, (part, name)| {
        command.each(&format!("--{part}"), name).flag_if(name.is_none(), &format!("--default-{part}"))
    })
}

pub(super) fn set_quota_dialog(_: &Params) -> Dialog {
    Dialog::new("Set a quota", "Set quota", "quotas").reviewed().fields([
        Field::text("user", "User")
            .hint("In this field and the next two, `<default>` means each that has no quota of its own."),
        Field::text("client-id", "Client id"),
        Field::text("ip", "IP address").hint("Only for `connection_creation_rate`."),
        Field::choice("quota", "Quota", QuotaKind::VALUES.iter().map(|kind| (kind.key(), kind.key()))),
        Field::text("rate", "Limit per second and broker").required().example("10MB"),
    ])
}

pub(super) async fn set_quota<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let (entity, kind) = quota(&visit.params, true)?;
    let rate = quota_rate(kind, &visit.params.required("rate", "Limit per second and broker")?)
        .map_err(Failure::invalid)?;
    let plan = quotas::set(&visit.session.new_client(), &entity, &[(kind, rate)]).await?;
    Ok(Proposal::new(plan, quota_command("quota set", &entity).name(&format!("{}={rate}", kind.key()))))
}

pub(super) fn delete_quota_dialog(_: &Params) -> Dialog {
    Dialog::new("Delete a quota", "Delete quota", "quotas")
}

pub(super) async fn delete_quota<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let (entity, kind) = quota(&visit.params, false)?;
    let plan = quotas::delete(&visit.session.new_client(), &entity, &[kind]).await?;
    Ok(Proposal::new(plan, quota_command("quota delete", &entity).name(kind.key())))
}
