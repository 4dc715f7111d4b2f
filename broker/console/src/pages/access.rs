//! Users, ACLs and quotas.

use ottla_admin::access::principal;
use ottla_client::{
    ClientError, Env, ErrorCode,
    acl::{Acl, AclFilter, EVERYONE, PatternType, Permission},
    quota::{Entity, QuotaKind},
};

use crate::{
    failure::Failure,
    format::{bytes, counted},
    params::url,
    view::{Cell, Field, Form, Notice, Page, Section, Table, Tone},
    visit::Visit,
};

fn page(tab: &str) -> Page {
    let tabs = [("Users", "users"), ("ACLs", "acls"), ("Quotas", "quotas")];
    Page::new(Section::Access, "Access").tabs(tab, tabs.map(|(label, route)| (label, route.into())))
}

pub(super) async fn users<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let all = match visit.ask(|| visit.client().list_users()).await {
        Ok(all) => all,
        Err(why) => return Ok(page("Users").failed(&why.into())),
    };
    let is_wanted = visit.name_filter();
    let all: Vec<_> = all.iter().filter(|(name, _)| is_wanted(name)).collect();
    let table = Table::paged(
        counted(all.len(), "SCRAM user"),
        &["User", "Mechanisms", "Actions"],
        (&all, &visit.params),
        |(name, credentials)| {
            let own = [("user", name.as_str())];
            vec![
                Cell::link(*name, url("acls", &[("principal", &format!("User:{name}"))])),
                credentials.keys().map(|scram| scram.name()).collect::<Vec<_>>().join(", ").into(),
                Cell::actions([
                    visit.action("Set password", "set-password", &own),
                    visit.action("Delete", "delete-user", &own),
                ]),
            ]
        },
    );
    Ok(page("Users")
        .actions([visit.action("Create user", "create-user", &[])])
        .with(Form::by_name(&visit.params, []))
        .with(table))
}

fn acl_row<E: Env>(visit: &Visit<E>, acl: &Acl) -> Vec<Cell> {
    let is_prefix = acl.pattern_type == PatternType::Prefixed;
    let [kind, operation, permission] =
        [acl.resource_type.to_string(), acl.operation.to_string(), acl.permission.to_string()];
    let own = [
        ("principal", acl.principal.as_str()),
        ("permission", &permission),
        ("operation", &operation),
        ("type", &kind),
        ("name", &acl.name),
        ("prefixed", if is_prefix { "on" } else { "" }),
        ("host", &acl.host),
    ];
    vec![
        acl.principal.as_str().into(),
        Cell::badge(if acl.permission == Permission::Allow { Tone::Good } else { Tone::Bad }, &permission),
        operation.as_str().into(),
        kind.as_str().into(),
        Cell::Code(acl.name.clone()).explained(if is_prefix { "and all that begin with it" } else { "" }),
        if acl.host == "*" { "Any" } else { &acl.host }.into(),
        Cell::actions([visit.action("Delete", "delete-acl", &own)]),
    ]
}

pub(super) async fn acls<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let every = AclFilter::default();
    let mut all = match visit.ask(|| visit.client().describe_acls(&every)).await {
        Ok(all) => all,
        Err(ClientError::Broker(ErrorCode::SecurityDisabled, _)) => {
            let why = "every client may do everything. `ottla secure init` creates the configuration of a cluster with users and ACLs";
            return Ok(page("ACLs").with(Notice::new(Tone::Plain, "The cluster has no authorizer").line(why)));
        }
        Err(why) => return Ok(page("ACLs").failed(&why.into())),
    };
    let is_wanted = visit.name_filter();
    all.retain(|acl| is_wanted(&acl.principal) || is_wanted(&acl.name));
    if let Ok(wanted) = principal(visit.params.get("principal").trim()) {
        all.retain(|acl| acl.principal == wanted || acl.principal == EVERYONE);
    }
    all.sort_by(|a, b| (&a.principal, a).cmp(&(&b.principal, b)));
    let columns = ["Principal", "Permission", "Operation", "Resource type", "Name", "Host", "Actions"];
    let table =
        Table::paged(counted(all.len(), "ACL"), &columns, (&all, &visit.params), |acl| acl_row(visit, acl));
    Ok(page("ACLs")
        .actions([visit.action("Create ACL", "create-acl", &[])])
        .with(Form::by_name(&visit.params, [Field::text("principal", "Applies to")]))
        .with(table))
}

fn quota_row<E: Env>(visit: &Visit<E>, (entity, kind, rate): &(&Entity, QuotaKind, f64)) -> Vec<Cell> {
    let rate_text = rate.to_string();
    let mut own = vec![("quota", kind.key()), ("rate", &rate_text)];
    own.extend(entity.components().map(|(part, name)| (part, name.unwrap_or("<default>"))));
    let limit = match kind {
        QuotaKind::Produce | QuotaKind::Fetch => format!("{}/s", bytes(*rate as u64)),
        QuotaKind::Request => format!("{rate}%"),
        _ => format!("{rate}/s"),
    };
    let actions = [visit.action("Change", "set-quota", &own), visit.action("Delete", "delete-quota", &own)];
    vec![
        entity.to_string().into(),
        Cell::Code(kind.key().into()),
        Cell::Number(limit),
        Cell::actions(actions),
    ]
}

pub(super) async fn quotas<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let all = match visit.ask(|| visit.client().list_quotas()).await {
        Ok(all) => all,
        Err(why) => return Ok(page("Quotas").failed(&why.into())),
    };
    let is_wanted = visit.name_filter();
    let all = all.iter().filter(|(entity, _)| is_wanted(&entity.to_string()));
    let all: Vec<_> = all
        .flat_map(|(entity, rates)| rates.iter().map(move |(kind, rate)| (entity, *kind, *rate)))
        .collect();
    let columns = ["Clients", "Quota", "Limit per broker", "Actions"];
    let table = Table::paged(counted(all.len(), "quota"), &columns, (&all, &visit.params), |quota| {
        quota_row(visit, quota)
    });
    Ok(page("Quotas")
        .actions([visit.action("Set a quota", "set-quota", &[])])
        .with(Form::by_name(&visit.params, []))
        .with(table))
}
