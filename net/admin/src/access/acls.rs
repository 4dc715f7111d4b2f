//! Creates and deletes ACLs.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{
    Client, ClientError, Env, ErrorCode,
    acl::{Acl, AclFilter, PatternType, Permission, ResourceType, WILDCARD},
};
use ottla_core::limits::ACCESS_CHANGES_MAX;

use super::grant::Grant;
use crate::{
    configuration,
    operation::{Error, Plan, Risk, Step},
    words::counted,
};

const OPEN: &str = "allow.everyone.if.no.acl.found";

/// One ACL in full, or the number of several.
fn described(acls: &[Acl]) -> String {
    match acls {
        [acl] => acl.to_string(),
        _ => counted(acls.len(), "ACL"),
    }
}

fn resource(acls: &[Acl]) -> String {
    let names = BTreeSet::from_iter(acls.iter().map(|acl| format!("{}:{}", acl.resource_type, acl.name)));
    Vec::from_iter(names).join(",")
}

fn steps(verb: &'static str, acls: &[Acl]) -> Vec<Step> {
    acls.iter().map(|acl| Step { verb, name: acl.to_string() }).collect()
}

/// Plans to create the ACLs of a grant, which are its result. [`Grant::acls`] explains the last two arguments.
///
/// # Errors
/// An ACL would match nothing, or the cluster has no authorizer.
pub async fn create<E: Env>(
    client: &Client<E>,
    grant: &Grant<'_>,
    for_prefix: &str,
    for_several: &str,
) -> Result<Plan<Vec<Acl>>, Error> {
    let acls = grant.acls(for_prefix, for_several)?;
    let first = AclFilter::from(acls.first().cloned().ok_or_else(|| Error::invalid("name a resource"))?);
    if let Err(error @ ClientError::Broker(ErrorCode::SecurityDisabled, _)) =
        client.describe_acls(&first).await
    {
        return Err(error.into());
    }
    let is_denial = grant.permission == Permission::Deny;
    let lacks_group =
        grant.consumer && !is_denial && acls.iter().all(|acl| acl.resource_type != ResourceType::Group);
    let rules = described(&acls);
    let client = client.clone();
    let mut plan = Plan::new(resource(&acls), async move {
        let mut created: usize = 0;
        for some in acls.chunks(ACCESS_CHANGES_MAX) {
            if let Err(error) = client.create_acls(some).await {
                return Err(Error::from(error).after(steps("added", &acls[..created])));
            }
            created += some.len();
        }
        Ok(acls)
    });
    plan.consequence = is_denial.then(|| {
        format!("{rules}. This overrides every ACL that allows it, and running clients fail at once")
    });
    Ok(plan.with_notes(lacks_group.then(|| "a consumer in a group also needs --group NAME".to_owned())))
}

/// The ACLs that any of the filters selects, in order.
///
/// # Errors
/// The cluster has no authorizer, or the client may not describe it.
pub async fn find<E: Env>(client: &Client<E>, filters: &[AclFilter]) -> Result<Vec<Acl>, Error> {
    let mut found = BTreeSet::new();
    for filter in filters {
        found.extend(client.describe_acls(filter).await?);
    }
    Ok(found.into_iter().collect())
}

/// Plans to delete the ACLs that the filters select, and returns them beside the plan. An ACL that is created later stays.
/// The plan's result is those that still existed.
///
/// # Errors
/// No ACL is selected, or the ACLs cannot be read.
pub async fn delete<E: Env>(
    client: &Client<E>,
    filters: &[AclFilter],
) -> Result<(Plan<Vec<Acl>>, Vec<Acl>), Error> {
    let found = find(client, filters).await?;
    if found.is_empty() {
        return Err(Error::missing(
            "no ACL has these fields: see `ottla acl list`, and add --prefixed for a prefix",
        ));
    }
    let risks = widening(client, &found, &[]).await?;
    let current = {
        let client = client.clone();
        let acls = found.clone();
        async move { widening(&client, &acls, &[]).await }
    };
    let acls = found.clone();
    let client = client.clone();
    let plan = Plan::new(resource(&found), async move {
        let mut deleted: Vec<Acl> = Vec::new();
        for some in acls.chunks(ACCESS_CHANGES_MAX) {
            let exact: Vec<AclFilter> = some.iter().cloned().map(AclFilter::from).collect();
            match client.delete_acls(&exact).await {
                Ok(more) => deleted.extend(more),
                Err(error) => return Err(Error::from(error).after(steps("deleted", &deleted))),
            }
        }
        if deleted.is_empty() {
            Err(Error::stale("somebody else has made this deletion"))
        } else {
            Ok(deleted)
        }
    });
    let consequence = format!("this ends at once, also for running clients: {}", described(&found));
    Ok((plan.destroys(consequence).with_rechecked_risks(risks, current), found))
}

/// Each way in which deleting `deleted` would allow more than before, although others are `added`.
pub(crate) async fn widening<E: Env>(
    client: &Client<E>,
    deleted: &[Acl],
    added: &[Acl],
) -> Result<Vec<Risk>, Error> {
    let mut risks = Vec::new();
    for denial in deleted {
        if denial.permission == Permission::Deny {
            risks.push(Risk::new(format!("deleting '{denial}' may allow what it denies"), "delete it"));
        }
    }
    let effect = match configuration::of_broker(client, None, OPEN).await {
        Ok(None) => return Ok(risks),
        Ok(Some(entry)) if !entry.is_sensitive => match entry.value {
            Some(value) if value.eq_ignore_ascii_case("true") => "then opens to everyone",
            _ => return Ok(risks),
        },
        // A user who may delete ACLs may lack DescribeConfigs, and Kafka hides the value if it is set.
        _ => "may then open to everyone, since that setting cannot be read",
    };
    let all = client.describe_acls(&AclFilter::default()).await?;
    risks.extend(uncovered(&all, deleted, added).into_iter().map(|acl| {
        Risk::new(format!("'{acl}' is the last ACL of its resource, which {OPEN} {effect}"), "delete it")
    }));
    Ok(risks)
}

/// A deleted ACL of each resource that no ACL covers afterwards.
fn uncovered<'a>(all: &[Acl], deleted: &'a [Acl], added: &[Acl]) -> Vec<&'a Acl> {
    let gone = BTreeSet::from_iter(deleted);
    let mut patterns = BTreeSet::new();
    let mut prefix_lengths = BTreeSet::new();
    for acl in all.iter().filter(|acl| !gone.contains(acl)).chain(added) {
        patterns.insert((acl.resource_type, acl.pattern_type, acl.name.as_str()));
        if acl.pattern_type == PatternType::Prefixed {
            prefix_lengths.insert(acl.name.len());
        }
    }
    let mut by_resource = BTreeMap::new();
    for acl in deleted {
        let name = acl.name.as_str();
        let prefixes = prefix_lengths.range(..=name.len()).filter_map(|length| name.get(..*length));
        let mut covering = prefixes
            .map(|prefix| (PatternType::Prefixed, prefix))
            .chain([(PatternType::Literal, name), (PatternType::Literal, WILDCARD)]);
        if !covering.any(|(pattern, text)| patterns.contains(&(acl.resource_type, pattern, text))) {
            by_resource.entry((acl.resource_type, acl.pattern_type, name)).or_insert(acl);
        }
    }
    by_resource.into_values().collect()
}

#[cfg(test)]
mod tests {
    use ottla_client::acl::Operation;

    use super::*;

    #[test]
    fn a_resource_stays_covered_by_its_name_a_prefix_or_the_wildcard() {
        let on = |name: &str| Acl::allow("User:bob", Operation::Read, ResourceType::Topic, name);
        let prefix = |name: &str| Acl { pattern_type: PatternType::Prefixed, ..on(name) };
        let deleted = [Acl { operation: Operation::Write, ..on("payroll") }];
        let group = Acl { resource_type: ResourceType::Group, ..on("*") };
        for other in [on("payroll"), on("*"), on("pay"), prefix("pay"), prefix("payrolls"), group] {
            let is_covered = other.resource_type == ResourceType::Topic && other.covers("payroll");
            let all = [deleted[0].clone(), other];
            assert_eq!(uncovered(&all, &deleted, &[]).is_empty(), is_covered, "{}", all[1]);
            assert_eq!(uncovered(&deleted, &deleted, &all[1..]).is_empty(), is_covered, "{}", all[1]);
        }
        let several = [deleted[0].clone(), on("payroll"), on("orders")];
        assert_eq!(uncovered(&several, &several, &[]).len(), 2, "one for each resource");
    }
}
