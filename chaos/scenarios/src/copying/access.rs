//! ACLs and quotas are created and removed in the source, and the target must get exactly those that are copied.

use std::collections::BTreeSet;

use futures_util::future::join;
use ottla_client::{
    acl::{Acl, AclFilter, CLUSTER, Operation, PatternType, Permission, ResourceType},
    quota::{Entity, QuotaKind, Selector},
};
use ottla_core::collect::{CollectTree, FromItems};

use super::{
    ledger::{EVENTS, GROUP, OTHER_GROUP, OTHER_TOPIC},
    operator::Copier,
    pair::{Pair, Rule},
};
use crate::cluster::insist;

/// A link copies them every 10 s.
const COPIED_WITHIN_S: u64 = 45;

pub(super) async fn change(pair: &Pair, copier: &impl Copier) -> Result<(), String> {
    let (env, source, target) = (pair.env(), &pair.source.client, &pair.target.client);
    let (user, copy) = (format!("user{}", pair.step), pair.copy_name(EVENTS));
    let principal = format!("User:{user}");
    let allow = |operation, kind, name: &str| Acl::allow(&principal, operation, kind, name);
    let deny = |name: &str| Acl {
        permission: Permission::Deny,
        ..allow(Operation::Delete, ResourceType::Topic, name)
    };
    let linked = [
        allow(Operation::All, ResourceType::Topic, EVENTS),
        allow(Operation::Write, ResourceType::Topic, EVENTS),
        deny(EVENTS),
        Acl {
            pattern_type: PatternType::Prefixed,
            ..allow(Operation::Alter, ResourceType::Topic, &EVENTS[..2])
        },
        allow(Operation::Read, ResourceType::Group, GROUP),
        allow(Operation::Write, ResourceType::TransactionalId, "writer"),
        allow(Operation::Describe, ResourceType::Cluster, CLUSTER),
    ];
    let left_out = [
        allow(Operation::Alter, ResourceType::Cluster, CLUSTER),
        allow(Operation::Read, ResourceType::Topic, OTHER_TOPIC),
        allow(Operation::Read, ResourceType::Group, OTHER_GROUP),
    ];
    let mirrored = [allow(Operation::Read, ResourceType::Topic, &copy), deny(&copy)];
    let own = [allow(Operation::DescribeConfigs, ResourceType::Topic, &copy)];
    let copied = if pair.promise.is_link { &linked[..] } else { &mirrored[..] };
    let mut expected: BTreeSet<Acl> = copied.iter().chain(&own).cloned().collect_tree();
    let all = [&linked[..], &left_out[..]].concat();
    let entity = Entity { user: Selector::Named(user.clone()), ..Default::default() };

    pair.note(format_args!("gives {user} ACLs and quotas"));
    insist(env, "creating ACLs", || target.create_acls(&own)).await?;
    insist(env, "creating ACLs", || source.create_acls(&all)).await?;
    for quotas in [
        [(QuotaKind::Produce, Some(1_000.0)), (QuotaKind::Fetch, Some(2_000.0))],
        [(QuotaKind::Produce, Some(3_000.0)), (QuotaKind::Fetch, None)],
    ] {
        insist(env, "changing quotas", || source.alter_quotas(&entity, &quotas)).await?;
        copier.hurry(pair).await;
        let rates = quotas.iter().filter_map(|(kind, rate)| Some((*kind, (*rate)?)));
        let rates = Vec::from_iter(rates.filter(|_| pair.promise.is_link));
        let has_arrived = async || check(pair, &user, &expected, (&entity, &rates[..])).await;
        join(pair.within(COPIED_WITHIN_S, has_arrived), pair.crash_any(1_000)).await.0?;

        pair.note(format_args!("revokes the ACLs of {user} for writing"));
        let writes = [AclFilter {
            principal: Some(principal.clone()),
            operation: Some(Operation::Write),
            ..Default::default()
        }];
        insist(env, "deleting ACLs", || source.delete_acls(&writes)).await?;
        expected.retain(|acl| acl.operation != Operation::Write);
    }
    pair.run.count("changes of access", 1);
    Ok(())
}

async fn check(
    pair: &Pair,
    user: &str,
    acls: &BTreeSet<Acl>,
    (entity, rates): (&Entity, &[(QuotaKind, f64)]),
) -> Result<(), String> {
    let (env, target) = (pair.env(), &pair.target.client);
    let filter = AclFilter { principal: Some(format!("User:{user}")), ..Default::default() };
    let present = BTreeSet::from_items(insist(env, "listing ACLs", || target.describe_acls(&filter)).await?);
    let quotas = insist(env, "listing quotas", || target.list_quotas()).await?.remove(entity);
    let quotas = Vec::from_iter(quotas.unwrap_or_default());
    let why = match acls.symmetric_difference(&present).next() {
        Some(acl) if present.contains(acl) => format!("the target must not have the ACL {acl}"),
        Some(acl) => format!("the target lacks the ACL {acl}"),
        None if quotas != rates => {
            format!("{user} has the quotas {quotas:?} on the target, instead of {rates:?}")
        }
        None => return Ok(()),
    };
    Err(pair.violation(Rule::Settings, why))
}
