//! One step of a plan: what it does, when, and how it is shown.

use std::{collections::BTreeMap, fmt};

use ottla_client::{
    Uuid,
    acl::{Acl, Permission},
    quota::{Entity, QuotaKind},
    security::Scram,
};
use ottla_core::collect::CollectTree;

use crate::{settings::Values, words::counted};

/// The old and the new value of each key. `None` stands for no value.
pub type Edits<K, V> = BTreeMap<K, (Option<V>, Option<V>)>;

/// One step of a plan.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs)]
pub enum Change {
    CreateTopic {
        name: String,
        partitions: Option<i32>,
        replicas: Option<i16>,
        config: BTreeMap<String, String>,
    },
    /// With `awaits_replicas`, the settings need replicas that are still being copied.
    Configure {
        name: String,
        edits: Edits<String, String>,
        awaits_replicas: bool,
    },
    AddPartitions {
        name: String,
        from: usize,
        to: i32,
    },
    Replicate {
        name: String,
        from: usize,
        to: usize,
    },
    /// A later topic of the same name has another id, and stays.
    DeleteTopic {
        name: String,
        id: Uuid,
    },
    /// Each credential has its iteration count. The password stays in the file's description of the user.
    SetPassword {
        name: String,
        credentials: Vec<(Scram, u32)>,
        reason: Reason,
        is_caller: bool,
    },
    /// With `is_whole`, the user has no other credentials.
    DeleteUser {
        name: String,
        mechanisms: Vec<Scram>,
        is_whole: bool,
    },
    AddAcl(Acl),
    DeleteAcl(Acl),
    AlterQuota {
        entity: Entity,
        edits: Edits<QuotaKind, f64>,
    },
}

/// Why a password is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Reason {
    NewUser,
    NewMechanism,
    Differs,
    CannotCompare,
}

/// The order of changes. A phase starts only if all earlier ones have succeeded.
///
/// The four phases of ACLs ensure that a right which exists at any moment exists before or after the run, and that one which
/// exists before and after is never missing. Users go before any right is granted, and come when all rights are final.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    CreateTopics,
    Configure,
    /// New partitions get as many replicas as the first one has, which is too many during a reassignment.
    AddPartitions,
    Replicate,
    SetQuotas,
    DeleteUsers,
    AddDenials,
    AddGrants,
    DeleteGrants,
    /// The denials that guard a topic last as long as its records.
    DeleteTopics,
    DeleteDenials,
    DeleteQuotas,
    SetPasswords,
    DeleteMechanisms,
    ConfigureAfterCopy,
    /// The command cannot open another connection afterwards.
    SetOwnPassword,
}

impl Change {
    pub(super) fn phase(&self) -> Phase {
        match self {
            Change::CreateTopic { .. } => Phase::CreateTopics,
            Change::Configure { awaits_replicas: false, .. } => Phase::Configure,
            Change::Configure { .. } => Phase::ConfigureAfterCopy,
            Change::AddPartitions { .. } => Phase::AddPartitions,
            Change::Replicate { .. } => Phase::Replicate,
            Change::DeleteTopic { .. } => Phase::DeleteTopics,
            Change::SetPassword { is_caller: false, .. } => Phase::SetPasswords,
            Change::SetPassword { .. } => Phase::SetOwnPassword,
            Change::DeleteUser { is_whole: true, .. } => Phase::DeleteUsers,
            // A user who changes its mechanism has the new one first.
            Change::DeleteUser { .. } => Phase::DeleteMechanisms,
            Change::AddAcl(acl) if acl.permission == Permission::Deny => Phase::AddDenials,
            Change::AddAcl(_) => Phase::AddGrants,
            Change::DeleteAcl(acl) if acl.permission == Permission::Deny => Phase::DeleteDenials,
            Change::DeleteAcl(_) => Phase::DeleteGrants,
            Change::AlterQuota { edits, .. } if edits.values().any(|(_, new)| new.is_some()) => {
                Phase::SetQuotas
            }
            Change::AlterQuota { .. } => Phase::DeleteQuotas,
        }
    }

    pub(super) fn topic(&self) -> Option<&str> {
        match self {
            Change::CreateTopic { name, .. }
            | Change::Configure { name, .. }
            | Change::AddPartitions { name, .. }
            | Change::Replicate { name, .. }
            | Change::DeleteTopic { name, .. } => Some(name),
            _ => None,
        }
    }

    /// Whether the cluster is known to differ from the file here.
    pub fn is_drift(&self) -> bool {
        !matches!(self, Change::SetPassword { reason: Reason::CannotCompare, .. })
    }

    /// The action, the kind of thing, and its name.
    pub fn subject(&self) -> (&'static str, &'static str, String) {
        match self {
            Change::CreateTopic { name, .. } => ("create", "topic", name.clone()),
            Change::Configure { name, .. }
            | Change::AddPartitions { name, .. }
            | Change::Replicate { name, .. } => ("alter", "topic", name.clone()),
            Change::DeleteTopic { name, .. } => ("delete", "topic", name.clone()),
            Change::SetPassword { name, reason: Reason::NewUser, .. } => ("create", "user", name.clone()),
            Change::DeleteUser { name, is_whole: true, .. } => ("delete", "user", name.clone()),
            Change::SetPassword { name, .. } | Change::DeleteUser { name, .. } => {
                ("alter", "user", name.clone())
            }
            Change::AddAcl(acl) => ("create", "acl", acl.to_string()),
            Change::DeleteAcl(acl) => ("delete", "acl", acl.to_string()),
            Change::AlterQuota { entity, .. } => (
                if self.phase() == Phase::SetQuotas { "alter" } else { "delete" },
                "quota",
                entity.to_string(),
            ),
        }
    }

    /// The parts of the change, in words.
    pub fn details(&self) -> Vec<String> {
        match self {
            Change::CreateTopic { partitions, replicas, config, .. } => {
                let partitions = partitions.map(|count| counted(count, "partition"));
                let replicas = replicas.map(|count| format!("replication factor {count}"));
                let config = config.iter().map(|(key, value)| format!("{key}={value}"));
                partitions.into_iter().chain(replicas).chain(config).collect()
            }
            Change::Configure { edits, .. } => {
                edits.iter().map(|(key, edit)| edited(key, edit, "(default)")).collect()
            }
            Change::AddPartitions { from, to, .. } => vec![format!("partitions {from} -> {to}")],
            Change::Replicate { from, to, .. } => vec![format!("replication factor {from} -> {to}")],
            Change::SetPassword { credentials, reason, .. } => match reason {
                Reason::NewUser | Reason::NewMechanism => {
                    credentials.iter().map(|(scram, _)| scram.name().to_owned()).collect()
                }
                Reason::Differs => vec!["new password".into()],
                Reason::CannotCompare => vec!["set the password, which cannot be compared".into()],
            },
            Change::DeleteUser { mechanisms, is_whole: false, .. } => {
                mechanisms.iter().map(|scram| format!("remove {}", scram.name())).collect()
            }
            Change::AlterQuota { edits, .. } => {
                edits.iter().map(|(kind, edit)| edited(kind.key(), edit, "(none)")).collect()
            }
            Change::DeleteTopic { .. }
            | Change::DeleteUser { .. }
            | Change::AddAcl(_)
            | Change::DeleteAcl(_) => Vec::new(),
        }
    }
}

pub(super) fn new_values(edits: &Edits<String, String>) -> Values {
    edits.iter().map(|(key, (_, new))| (key.clone(), new.clone())).collect_tree()
}

fn edited<V: ToString>(key: &str, (old, new): &(Option<V>, Option<V>), absent: &str) -> String {
    let [old, new] = [old, new].map(|value| value.as_ref().map_or_else(|| absent.to_owned(), V::to_string));
    format!("{key} {old} -> {new}")
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ((action, kind, name), details) = (self.subject(), self.details());
        write!(f, "{action} {kind} {name}")?;
        if details.is_empty() { Ok(()) } else { write!(f, ": {}", details.join(", ")) }
    }
}
