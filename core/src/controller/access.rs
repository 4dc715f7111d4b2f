//! ACLs, SCRAM credentials and quotas in the metadata.

use std::{collections::BTreeMap, fmt, sync::Arc};

use super::records::{AccessRecord, Record};
use crate::{
    acl::{Acl, Acls},
    quota::{Entity, QuotaKind, Quotas},
    secret::Secret,
    shared_map::SharedMap,
};

/// The encoded SCRAM credentials of each user, by the name of the mechanism.
pub type Users = SharedMap<String, BTreeMap<String, Secret>>;

/// The cluster's users, ACLs and quotas.
#[derive(Clone, Default, PartialEq)]
pub struct Access {
    acls: Arc<Acls>,
    users: Arc<Users>,
    has_had_users: bool,
    quotas: Arc<Quotas>,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access")
            .field("acls", &self.acls)
            .field("users", &Vec::from_iter(self.users.keys()))
            .field("quotas", &self.quotas)
            .finish()
    }
}

impl Access {
    /// The ACLs.
    pub fn acls(&self) -> &Arc<Acls> {
        &self.acls
    }

    /// The SCRAM users.
    pub fn users(&self) -> &Users {
        &self.users
    }

    /// Whether a SCRAM user was ever created.
    pub fn has_had_users(&self) -> bool {
        self.has_had_users
    }

    /// The quotas.
    pub fn quotas(&self) -> &Arc<Quotas> {
        &self.quotas
    }

    pub(super) fn replay(&mut self, record: &AccessRecord) {
        match record {
            AccessRecord::Acl { acl, is_present } => Arc::make_mut(&mut self.acls).set(acl, *is_present),
            AccessRecord::Credential { user, mechanism, credential } => {
                self.has_had_users = true;
                let users = Arc::make_mut(&mut self.users);
                let credentials = users.get_or_default(user.clone());
                crate::planted!(
                    "sasl/keeps-the-old-password",
                    if credential.is_some() && credentials.contains_key(mechanism) {
                        return;
                    }
                );
                match credential {
                    Some(credential) => credentials.insert(mechanism.clone(), credential.clone()),
                    None => credentials.remove(mechanism),
                };
                if credentials.is_empty() {
                    users.remove(user);
                }
            }
            AccessRecord::Quota { entity, kind, rate } => {
                Arc::make_mut(&mut self.quotas).set(entity, *kind, *rate);
            }
            AccessRecord::HadUsers => self.has_had_users = true,
        }
    }

    pub(super) fn snapshot(&self, records: &mut Vec<Record>) {
        crate::planted!("acl/missing-in-snapshot", return;);
        records.extend(self.acls.iter().map(|acl| acl_record(acl, true)));
        records.extend(self.has_had_users.then_some(Record::Access(AccessRecord::HadUsers)));
        for (user, credentials) in &*self.users {
            records.extend(
                credentials.iter().map(|(mechanism, value)| credential_record(user, mechanism, Some(value))),
            );
        }
        for (entity, rates) in self.quotas.entities() {
            records.extend(rates.iter().map(|(kind, rate)| quota_record(entity, *kind, Some(*rate))));
        }
    }
}

/// The record that adds or removes an ACL.
pub fn acl_record(acl: &Acl, is_present: bool) -> Record {
    Record::Access(AccessRecord::Acl { acl: acl.clone(), is_present })
}

/// The record that sets or removes a user's credential for one mechanism.
pub fn credential_record(user: &str, mechanism: &str, credential: Option<&Secret>) -> Record {
    Record::Access(AccessRecord::Credential {
        user: user.into(),
        mechanism: mechanism.into(),
        credential: credential.cloned(),
    })
}

/// The record that sets or removes a quota.
pub fn quota_record(entity: &Entity, kind: QuotaKind, rate: Option<f64>) -> Record {
    Record::Access(AccessRecord::Quota { entity: entity.clone(), kind, rate })
}
