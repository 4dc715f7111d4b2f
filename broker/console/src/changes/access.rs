//! Changes users, ACLs and quotas.

use ottla_admin::access::{principal, quota_rate};
use ottla_client::{
    ClientError, Env,
    acl::{Acl, CLUSTER, Operation, PatternType, Permission, ResourceType, WILDCARD},
    quota::{Entity, QuotaKind},
    security::{Scram, Secret},
};

use super::{Dialog, Plan};
use crate::{
    command::Command,
    failure::Failure,
    params::{CONFIRMED, Params},
    view::Field,
    visit::Visit,
};

const ITERATIONS: u32 = 4_096;
/// How a quota's form names every client that has no quota of its own. Kafka's tools print the same.
const DEFAULT: &str = "<default>";

fn password_field() -> Field {
    Field::password("password", "Password")
        .required()
        .hint("It is stored for SCRAM-SHA-256 and SCRAM-SHA-512.")
}

fn storing_password<E: Env>(
    visit: &Visit<E>,
    user: String,
    words: &'static str,
    done: String,
) -> Result<Plan, Failure> {
    visit.params.required("password", "Password")?;
    let (password, client) = (Secret::from(visit.params.get("password")), visit.session.new_client());
    let command = Command::new(words).name(&user).option("--password-file", "password.txt");
    Ok(Plan::new(format!("User:{user}"), command, done, async move {
        for scram in Scram::VALUES {
            client.set_password(&user, *scram, &password, ITERATIONS).await?;
        }
        Ok::<_, ClientError>(())
    }))
}

async fn mechanisms<E: Env>(visit: &Visit<E>, user: &str) -> Result<Vec<Scram>, Failure> {
    let found = visit.ask(|| visit.client().list_users()).await?.remove(user);
    Ok(found.ok_or_else(|| Failure::missing(format!("there is no user “{user}”")))?.into_keys().collect())
}

pub(super) fn create_user_dialog(_: &Params) -> Dialog {
    Dialog::new("Create a user", "Create user", "users")
        .fields([Field::text("user", "Name").required(), password_field()])
}

pub(super) async fn create_user<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let user = principal(&visit.params.required("user", "Name")?)
        .map_err(Failure::invalid)?
        .replacen("User:", "", 1);
    if visit.ask(|| visit.client().list_users()).await?.contains_key(&user) {
        return Err(Failure::invalid(format!("the user {user} exists already: set its password instead")));
    }
    let done = format!("Created the user {user}");
    storing_password(visit, user, "user create", done)
}

pub(super) fn password_dialog(params: &Params) -> Dialog {
    // A confirmation would have to carry the password through the browser, so the form itself warns.
    let confirmed = Field::check(CONFIRMED, "Replace the present password").required();
    Dialog::new(format!("Set the password of {}", params.get("user")), "Set password", "users")
        .fields([password_field(), confirmed.hint("Clients that use it can no longer log in.")])
}

pub(super) async fn set_password<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let user = visit.params.get("user");
    visit.params.required(CONFIRMED, "Replace the present password")?;
    mechanisms(visit, user).await?;
    storing_password(visit, user.into(), "user password", format!("Set the password of {user}"))
}

pub(super) fn delete_user_dialog(params: &Params) -> Dialog {
    Dialog::new(format!("Delete the user {}", params.get("user")), "Delete user", "users")
}

pub(super) async fn delete_user<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (user, client) = (visit.params.get("user").to_owned(), visit.session.new_client());
    if visit.session.principal == format!("User:{user}") {
        return Err(Failure::invalid(format!(
            "you are connected as {user}, and would be locked out: sign in as another user"
        )));
    }
    let mechanisms = mechanisms(visit, &user).await?;
    let plan = Plan::new(
        format!("User:{user}"),
        Command::new("user delete").name(&user),
        format!("Deleted the user {user}"),
        async move {
            for scram in mechanisms {
                client.delete_password(&user, scram).await?;
            }
            Ok::<_, ClientError>(())
        },
    );
    Ok(plan.destroys("the user can no longer log in. Its ACLs and quotas remain"))
}

/// The ACL in a form, and the options that select it.
fn acl(params: &Params, principal: String, name: &str, command: Command) -> Result<(Acl, Command), Failure> {
    let resource_type: ResourceType = params.get("type").parse().map_err(Failure::invalid)?;
    let operation: Operation = params.get("operation").parse().map_err(Failure::invalid)?;
    let permission: Permission = params.get("permission").parse().map_err(Failure::invalid)?;
    let host = Some(params.get("host").trim()).filter(|host| !host.is_empty()).unwrap_or(WILDCARD);
    let pattern_type = if params.has("prefixed") { PatternType::Prefixed } else { PatternType::Literal };
    let command = match resource_type {
        ResourceType::Cluster => command.flag_if(true, "--cluster"),
        ResourceType::Group => command.option("--group", name),
        ResourceType::TransactionalId => command.option("--transactional-id", name),
        ResourceType::Topic => command.option("--topic", name),
        other => {
            return Err(Failure::invalid(format!("ACLs of the type {other} need Kafka's `kafka-acls.sh`")));
        }
    };
    let command = command
        .name(&principal)
        .flag_if(params.has("prefixed"), "--prefixed")
        .option("--operation", operation);
    Ok((
        Acl {
            resource_type,
            name: name.into(),
            pattern_type,
            principal,
            host: host.into(),
            operation,
            permission,
        },
        command,
    ))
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

pub(super) async fn create_acl<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (params, client) = (&visit.params, visit.session.new_client());
    let who = principal(&params.required("principal", "Principal")?).map_err(Failure::invalid)?;
    let name = if params.get("type") == "Cluster" {
        CLUSTER.into()
    } else {
        params.required("name", "Resource name")?
    };
    let is_denial = params.get("permission").parse() == Ok(Permission::Deny);
    let (acl, command) =
        acl(params, who, &name, Command::new(if is_denial { "acl deny" } else { "acl allow" }))?;
    if acl.operation != Operation::All && !acl.resource_type.operations().contains(&acl.operation) {
        return Err(Failure::invalid(format!(
            "the operation {} does not apply to a {}",
            acl.operation, acl.resource_type
        )));
    }
    if acl.host != WILDCARD && acl.host.parse::<ottla_base::acl::Hosts>().is_err() {
        return Err(Failure::invalid("“Host” needs an IP address or range: brokers compare no names"));
    }
    let (command, rule) =
        (command.each("--host", Some(&acl.host).filter(|host| *host != WILDCARD)), acl.to_string());
    let plan = Plan::new(
        format!("{}:{name}", acl.resource_type),
        command,
        format!("Created the ACL: {rule}"),
        async move { client.create_acls(&[acl]).await },
    );
    Ok(if is_denial {
        plan.asks(format!(
            "{rule}. This overrides every ACL that allows it, and running clients fail at once"
        ))
    } else {
        plan
    })
}

pub(super) fn delete_acl_dialog(_: &Params) -> Dialog {
    Dialog::new("Delete an ACL", "Delete ACL", "acls")
}

pub(super) async fn delete_acl<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (params, client) = (&visit.params, visit.session.new_client());
    let (acl, command) =
        acl(params, params.get("principal").into(), params.get("name"), Command::new("acl delete"))?;
    let (command, rule) = (
        command.option("--permission", acl.permission.to_string().to_lowercase()).option("--host", &acl.host),
        acl.to_string(),
    );
    let plan =
        Plan::new(format!("{}:{}", acl.resource_type, acl.name), command, "Deleted the ACL", async move {
            let deleted = client.delete_acls(&[acl.into()]).await?;
            if deleted.is_empty() { Err(Failure::missing("there is no such ACL")) } else { Ok(()) }
        });
    Ok(plan.destroys(format!("this rule ends at once, also for running clients: {rule}")))
}

/// The clients and the quota in a form, and the options that select those clients.
fn quota(params: &Params, mut command: Command) -> Result<(Entity, QuotaKind, Command), Failure> {
    let named = ["user", "client-id", "ip"].into_iter().filter(|part| params.has(part));
    let components: Vec<_> =
        named.map(|part| (part, Some(params.get(part)).filter(|name| *name != DEFAULT))).collect();
    if components.is_empty() {
        return Err(Failure::invalid("name a user, a client id or an IP address"));
    }
    for (part, name) in &components {
        command =
            command.each(&format!("--{part}"), *name).flag_if(name.is_none(), &format!("--default-{part}"));
    }
    let kind = QuotaKind::from_key(params.get("quota")).ok_or_else(|| Failure::invalid("choose a quota"))?;
    Ok((Entity::from_components(components).map_err(Failure::invalid)?, kind, command))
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

pub(super) async fn set_quota<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let ((entity, kind, command), client) =
        (quota(&visit.params, Command::new("quota set"))?, visit.session.new_client());
    let rate = quota_rate(kind, &visit.params.required("rate", "Limit per second and broker")?)
        .map_err(Failure::invalid)?;
    let command = command.name(&format!("{}={rate}", kind.key()));
    let consequence = format!("`{}` of {entity} becomes {rate}, also for running clients", kind.key());
    let plan =
        Plan::new(format!("Quota:{entity}"), command, format!("Set the quota of {entity}"), async move {
            client.alter_quotas(&entity, &[(kind, Some(rate))]).await
        });
    Ok(plan.asks(consequence))
}

pub(super) fn delete_quota_dialog(_: &Params) -> Dialog {
    Dialog::new("Delete a quota", "Delete quota", "quotas")
}

pub(super) async fn delete_quota<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let ((entity, kind, command), client) =
        (quota(&visit.params, Command::new("quota delete"))?, visit.session.new_client());
    let consequence =
        format!("`{}` of {entity} is removed, and a default quota applies if there is one", kind.key());
    let plan =
        Plan::new(format!("Quota:{entity}"), command.name(kind.key()), "Deleted the quota", async move {
            client.alter_quotas(&entity, &[(kind, None)]).await
        });
    Ok(plan.asks(consequence))
}
