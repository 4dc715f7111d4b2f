//! Gives a link's source this cluster's ACLs for what returns there. Access that was revoked here must not come back, and what the
//! switch has revoked there must.

use std::collections::BTreeSet;

use ottla_client::{
    Client, ClientError, Env,
    link::survey::{Survey, part},
};
use ottla_core::{
    acl::{Acl, AclFilter, EVERYONE, Operation, Permission, ResourceType, WILDCARD},
    collect::FromItems,
};

use super::{
    ACLS_AT_ONCE,
    compare::{is_of_link, is_on},
};

/// The names of one kind of resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Names {
    /// Those that return to the source.
    pub returning: BTreeSet<String>,
    /// The source's others.
    pub staying: BTreeSet<String>,
}

/// How the source's ACLs differ from this cluster's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessChanges {
    /// The ACLs that the source gets.
    pub created: Vec<Acl>,
    /// The ACLs that it loses.
    pub deleted: Vec<Acl>,
    /// The access that the source would still give to the returning records, each as a part of a sentence.
    pub exposures: Vec<String>,
    /// What the applications lack in the source, each as a sentence with its remedy.
    pub notes: Vec<String>,
}

/// Whether the ACL lets somebody read records.
fn grants_reading(acl: &Acl) -> bool {
    acl.permission == Permission::Allow
        && acl.resource_type == ResourceType::Topic
        && matches!(acl.operation, Operation::Read | Operation::All)
        && !is_of_link(acl)
}

/// Whether an ACL lets somebody read a topic who has no such grant among `others`.
pub fn exposes<'a>(acl: &Acl, topic: &str, others: impl IntoIterator<Item = &'a Acl>) -> bool {
    let grants = |acl: &Acl| grants_reading(acl) && acl.covers(topic);
    let includes = |other: &Acl| {
        [&*acl.principal, EVERYONE].contains(&&*other.principal)
            && [&*acl.host, WILDCARD].contains(&&*other.host)
    };
    grants(acl) && !others.into_iter().any(|other| grants(other) && includes(other))
}

impl AccessChanges {
    /// Compares the ACLs and users of two surveys. Unless the link `copies_acls`, each cluster has its own, and none is changed.
    /// Neither is one that also covers something that stays in the source.
    pub fn between(
        here: &Survey,
        source: &Survey,
        [topics, groups]: [&Names; 2],
        copies_acls: bool,
    ) -> AccessChanges {
        let mut changes = AccessChanges::default();
        if [here, source].iter().any(|survey| survey.unknown.contains_key(part::ACLS)) {
            changes.notes.push("the ACLs could not be compared, and are unchanged".into());
            return changes;
        }
        let Some(ours) = &here.acls else { return changes };
        let Some(theirs) = &source.acls else {
            let is_closed = |topic: &&String| !here.may_be_open() || ours.iter().any(|acl| is_on(acl, topic));
            let exposed = topics.returning.iter().find(is_closed);
            changes
                .exposures
                .extend(exposed.map(|topic| format!("no authorizer, so everybody can read {topic}")));
            return changes;
        };
        let covers = |acl: &Acl, names: &BTreeSet<String>| names.iter().any(|name| acl.covers(name));
        // Whether an ACL concerns what returns, and whether it concerns nothing else.
        let reach = |acl: &Acl| match acl.resource_type {
            ResourceType::Topic => (covers(acl, &topics.returning), !covers(acl, &topics.staying)),
            ResourceType::Group => (covers(acl, &groups.returning), !covers(acl, &groups.staying)),
            ResourceType::TransactionalId => (true, acl.name != WILDCARD),
            _ => (false, false),
        };
        let [ours, theirs] =
            [ours, theirs].map(|acls| BTreeSet::from_items(acls.iter().filter(|acl| !is_of_link(acl))));
        for &acl in theirs.difference(&ours).filter(|acl| acl.resource_type != ResourceType::TransactionalId)
        {
            match reach(acl) {
                (true, true) if copies_acls => changes.deleted.push(acl.clone()),
                (true, _)
                    if topics.returning.iter().any(|topic| exposes(acl, topic, ours.iter().copied())) =>
                {
                    changes.exposures.push(format!("the ACL '{acl}'"))
                }
                (true, _) if acl.permission == Permission::Deny => changes.notes.push(format!(
                    "only the source has the ACL '{acl}': delete it there if it locks the applications out"
                )),
                _ => {}
            }
        }
        for &acl in ours.difference(&theirs) {
            // Only a resource's first ACL can lock others out.
            let is_harmless = acl.permission == Permission::Allow && !source.may_be_open();
            match reach(acl) {
                (true, is_alone) if copies_acls && (is_alone || is_harmless) => {
                    changes.created.push(acl.clone())
                }
                (true, _) if acl.permission == Permission::Deny => {
                    changes.exposures.push(format!("what the ACL '{acl}' denies here"))
                }
                (true, _) => changes
                    .notes
                    .push(format!("the source lacks the ACL '{acl}': create it there if it is needed")),
                _ => {}
            }
        }
        let is_opened = |topic: &&String| {
            changes.deleted.iter().any(|acl| is_on(acl, topic)) && !ours.iter().any(|acl| is_on(acl, topic))
        };
        if let Some(topic) =
            topics.returning.iter().find(is_opened).filter(|_| source.may_be_open() && !here.may_be_open())
        {
            changes.exposures.push(format!("no ACL for {topic} afterwards, which may open it to everybody"));
        }
        let readers = ours.iter().filter(|acl| grants_reading(acl) && reach(acl).0);
        for user in BTreeSet::from_items(readers.filter_map(|acl| acl.principal.strip_prefix("User:"))) {
            match (here.users.contains(user), source.users.contains(user)) {
                // A cluster without SCRAM users has not deleted them, but logs its clients in otherwise.
                (false, true) if !here.users.is_empty() => changes.exposures.push(format!("the user {user}")),
                (true, false) => changes.notes.push(format!(
                    "the source lacks the user {user}: create it there with `ottla user create`"
                )),
                _ => {}
            }
        }
        changes
    }

    /// Leaves out what lets the applications write to the source again. That waits until they can switch.
    pub fn before_switch(mut self) -> AccessChanges {
        let writes = |acl: &Acl| {
            acl.permission == Permission::Allow && matches!(acl.operation, Operation::Write | Operation::All)
        };
        self.created.retain(|acl| !writes(acl));
        self.deleted.retain(|acl| acl.permission == Permission::Allow);
        self
    }

    /// Makes the changes. Those that restrict access come first.
    ///
    /// # Errors
    /// The client may not alter the source.
    pub async fn apply<E: Env>(&self, source: &Client<E>) -> Result<(), ClientError> {
        for (created, deleted) in
            [(Permission::Deny, Permission::Allow), (Permission::Allow, Permission::Deny)]
        {
            let new = Vec::from_iter(self.created.iter().filter(|acl| acl.permission == created).cloned());
            for some in new.chunks(ACLS_AT_ONCE) {
                source.create_acls(some).await?;
            }
            let old = self.deleted.iter().filter(|acl| acl.permission == deleted);
            for some in Vec::from_iter(old.cloned().map(AclFilter::from)).chunks(ACLS_AT_ONCE) {
                source.delete_acls(some).await?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use ottla_client::link::survey::OPEN_BY_DEFAULT;

    use super::*;

    fn allow(user: &str, operation: Operation, topic: &str) -> Acl {
        Acl::allow(&format!("User:{user}"), operation, ResourceType::Topic, topic)
    }

    fn changes(ours: &[Acl], theirs: &[Acl], is_source_open: bool) -> AccessChanges {
        let survey = |acls: &[Acl]| Survey { acls: Some(acls.to_vec()), ..Survey::default() };
        let mut source = survey(theirs);
        source.defaults.extend(is_source_open.then(|| (OPEN_BY_DEFAULT.into(), String::new())));
        let topics = Names { returning: ["pay".into()].into(), staying: ["other".into()].into() };
        AccessChanges::between(&survey(ours), &source, [&topics, &Names::default()], true)
    }

    #[test]
    fn revocations_come_first_and_writers_return_at_the_switch() {
        let (intern, shop) =
            ([allow("intern", Operation::Read, "pay")], [allow("shop", Operation::Write, "pay")]);
        let found = changes(&shop, &[intern[0].clone(), allow("team", Operation::Read, "other")], false);
        assert_eq!((&found.created[..], &found.deleted[..]), (&shop[..], &intern[..]));
        let early = found.before_switch();
        assert_eq!((&early.created[..], &early.deleted[..]), (&[][..], &intern[..]));
    }

    #[test]
    fn no_change_locks_out_what_stays_or_opens_what_returns() {
        let wide = [allow("audit", Operation::Read, "*")];
        let kept = changes(&[], &wide, false);
        assert!(kept.deleted.is_empty() && kept.exposures[0].contains("User:audit"), "{kept:?}");
        assert!(changes(&[allow("audit", Operation::All, "pay")], &wide, false).exposures.is_empty());
        assert!(changes(&wide, &[], true).created.is_empty());
        assert_eq!(changes(&wide, &[], false).created, wide);
        let last = changes(&[], &[allow("intern", Operation::Read, "pay")], true);
        assert!(last.exposures[0].contains("no ACL for pay"), "{last:?}");
    }
}
