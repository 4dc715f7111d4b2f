//! Gives a link's source this cluster's ACLs for what returns there. Access that was revoked here must not come back, and what the
//! switch has revoked there must.

use std::collections::BTreeSet;

use ottla_client::{
    Client, ClientError, Env,
    link::survey::{Survey, part},
};
use ottla_core::{
    acl::{Acl, AclFilter, Operation, Permission, ResourceType, WILDCARD},
    collect::FromItems,
};

use super::{
    ACLS_AT_ONCE,
    reading::{decides, exposes, includes, is_of_link, is_on, may_be_open},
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
    /// Those among `created` without which a topic would be open to everybody.
    closing: Vec<Acl>,
    /// The access that the source would still give to the returning records, each as a part of a sentence.
    pub exposures: Vec<String>,
    /// What the applications lack in the source, each as a sentence with its remedy.
    pub notes: Vec<String>,
}

impl AccessChanges {
    /// Compares the ACLs and users of two surveys. Unless the link `copies_acls`, each cluster has its own, and none is changed.
    /// Neither is one that also covers something that stays in the source.
    pub fn between(
        here: &Survey,
        source: &Survey,
        [topics, groups]: [&Names; 2],
        copies_acls: bool,
        changed_passwords: &[String],
    ) -> AccessChanges {
        let mut changes = AccessChanges::default();
        if [here, source].iter().any(|survey| survey.unknown.contains_key(part::ACLS)) {
            changes.notes.push("the ACLs could not be compared, and are unchanged".into());
            return changes;
        }
        let Some(ours) = &here.acls else { return changes };
        let Some(theirs) = &source.acls else {
            let exposed = topics.returning.iter().find(|topic| !may_be_open(here, topic));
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
        for topic in &topics.returning {
            changes.check_readers(topic, &ours, &theirs);
            let is_kept = |acl: &&Acl| is_on(acl, topic) && !changes.deleted.contains(acl);
            if source.may_be_open() && !theirs.iter().any(is_kept) {
                let closing = Vec::from_iter(changes.created.iter().filter(|acl| is_on(acl, topic)).cloned());
                if closing.is_empty() && !may_be_open(here, topic) {
                    changes.exposures.push(format!("no ACL for {topic}, which may open it to everybody"));
                }
                changes.closing.extend(closing);
            }
        }
        let reads = |acl: &&&Acl| topics.returning.iter().any(|topic| decides(acl, Permission::Allow, topic));
        let readers = BTreeSet::from_items(
            ours.iter().filter(reads).filter_map(|acl| acl.principal.strip_prefix("User:")),
        );
        for user in changed_passwords.iter().filter(|user| source.users.contains(*user)) {
            if readers.contains(user.as_str()) || readers.contains(WILDCARD) {
                changes.exposures.push(format!("an earlier password of the user {user}"));
            }
        }
        for user in readers {
            match (here.users.contains(user), source.users.contains(user)) {
                // A cluster without SCRAM users has not deleted them, but logs its clients in otherwise.
                (false, true) if !here.users.is_empty() => changes.exposures.push(format!("the user {user}")),
                (true, false) => changes.notes.push(format!(
                    "the source lacks the user {user}: create it there with `ottla user create`"
                )),
                _ => {}
            }
        }
        changes.exposures.sort();
        changes.exposures.dedup();
        changes
    }

    /// Finds the grants that stay in the source and expose a topic. The source's denials that limit those stay too.
    fn check_readers(&mut self, topic: &str, ours: &BTreeSet<&Acl>, theirs: &BTreeSet<&Acl>) {
        for &grant in theirs.difference(ours) {
            if !exposes(grant, topic, ours.iter().copied()) || self.deleted.contains(grant) {
                continue;
            }
            let denies = |acl: &Acl| decides(acl, Permission::Deny, topic);
            self.deleted.retain(|acl| !(denies(acl) && (includes(acl, grant) || includes(grant, acl))));
            if !theirs.iter().any(|acl| denies(acl) && includes(acl, grant)) {
                self.exposures.push(format!("the ACL '{grant}'"));
            }
        }
    }

    /// Leaves out what lets the applications write to the source again. That waits until they can switch.
    pub fn before_switch(mut self) -> AccessChanges {
        let writes = |acl: &Acl| {
            acl.permission == Permission::Allow && matches!(acl.operation, Operation::Write | Operation::All)
        };
        self.created.retain(|acl| !writes(acl) || self.closing.contains(acl));
        self.deleted.retain(|acl| acl.permission == Permission::Allow);
        self
    }

    /// Makes the changes. No step allows more than the source did before or does afterwards, and none leaves a topic without ACLs.
    ///
    /// # Errors
    /// The client may not alter the source.
    pub async fn apply<E: Env>(&self, source: &Client<E>) -> Result<(), ClientError> {
        let having = |acls: &[Acl], permission| {
            Vec::from_iter(acls.iter().filter(|acl| acl.permission == permission).cloned())
        };
        for permission in [Permission::Deny, Permission::Allow] {
            for some in having(&self.created, permission).chunks(ACLS_AT_ONCE) {
                source.create_acls(some).await?;
            }
        }
        for permission in [Permission::Allow, Permission::Deny] {
            for some in having(&self.deleted, permission).chunks(ACLS_AT_ONCE) {
                source.delete_acls(&Vec::from_iter(some.iter().cloned().map(AclFilter::from))).await?;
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
        AccessChanges::between(&survey(ours), &source, [&topics, &Names::default()], true, &[])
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

    #[test]
    fn a_grant_that_closes_a_topic_does_not_wait_for_the_switch() {
        let owner = [allow("shop", Operation::All, "pay")];
        assert_eq!(changes(&owner, &[], true).before_switch().created, owner);
        assert_eq!(changes(&owner, &[], false).before_switch().created, []);
        assert!(changes(&[], &[], true).exposures[0].contains("no ACL for pay"));
    }

    #[test]
    fn a_denial_that_limits_a_grant_which_stays_is_kept() {
        let denial = Acl { permission: Permission::Deny, ..allow("audit", Operation::Read, "pay") };
        let found = changes(&[], &[allow("audit", Operation::Read, "*"), denial], false);
        assert!(found.deleted.is_empty() && found.exposures.is_empty(), "{found:?}");
    }
}
