//! Changes of settings: their text, their consequences, and the operation that changes those of brokers.

use std::collections::BTreeMap;

use ottla_client::{Client, Env};
use ottla_core::config;
pub use ottla_core::config::keys::Scope;

use crate::{
    configuration::{BROKER, Entry, of_broker},
    fallback::{self, Subject},
    operation::{Error, Plan, Report, Risk},
};

pub(crate) const MIN_ISR: &str = "min.insync.replicas";

/// The new value of each setting. `None` removes a value, so that the inherited one applies.
pub type Values = BTreeMap<String, Option<String>>;

/// Changes of settings that are made in one request, because half of them could remove records.
#[derive(Clone, Debug, Default)]
pub struct Edits {
    /// The changes.
    pub values: Values,
    /// What may surprise the user.
    pub notes: Vec<String>,
    /// A person reviews the changes. Removing a value that is only inherited is then refused. Otherwise it gives a note, so
    /// that a script can be repeated.
    pub is_strict: bool,
}

impl Edits {
    /// Reads the texts `name=value` to set, of which the last for a name counts, and the names to remove.
    ///
    /// # Errors
    /// A text has another form, or a name to remove is unknown or is also set.
    pub fn parse(scope: Scope, set: &[String], removed: &[String]) -> Result<Edits, Error> {
        // Whether the setting has an effect, if it exists.
        let effect = |name: &str| match scope {
            Scope::Topic => config::topic_setting(name).map(|_| !config::TOPIC_NOT_HONOURED.contains(&name)),
            Scope::Group => config::group_setting(name).map(|_| true),
            Scope::Broker => (config::broker_setting(name).is_some()
                || config::Override::parse(name).is_some())
            .then(|| config::has_effect(name)),
        };
        let mut edits = Edits::default();
        for text in set {
            let (name, value) = text
                .split_once('=')
                .ok_or_else(|| Error::invalid(format!("--config {text}: expected name=value")))?;
            if let Some(Some(earlier)) = edits.values.insert(name.to_owned(), Some(value.to_owned())) {
                edits.notes.push(format!(
                    "{name}={earlier} is ignored: the last value wins. Write a list as {name}=a,b"
                ));
            }
            if effect(name) == Some(false) {
                edits.notes.push(format!("{name} has no effect in this release"));
            }
        }
        for name in removed {
            if effect(name).is_none() {
                return Err(Error::invalid(format!(
                    "--delete-config {name}: there is no such setting, see docs/reference/configuration.md"
                )));
            }
            if let Some(Some(_)) = edits.values.insert(name.clone(), None) {
                return Err(Error::invalid(format!(
                    "{name} appears in both --config and --delete-config: use only one"
                )));
            }
        }
        Ok(edits)
    }

    /// The changes in the form that the client takes.
    pub(crate) fn changes(&self) -> Vec<(&str, Option<&str>)> {
        self.values.iter().map(|(name, value)| (name.as_str(), value.as_deref())).collect()
    }

    /// The settings that get a value.
    pub fn pairs(&self) -> Vec<(String, String)> {
        self.values.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?))).collect()
    }

    /// What has been done, for a report.
    pub(crate) fn summary(&self) -> String {
        let names = Vec::from_iter(self.values.keys().map(String::as_str)).join(", ");
        let is_removal = self.values.values().all(Option::is_none);
        format!("{} {names}", if is_removal { "Removed the value of" } else { "Set" })
    }

    /// Gives a plan the notes and the consequences of these changes, and the `further` ones.
    pub(crate) fn described(&self, mut plan: Plan, further: Option<String>) -> Plan {
        plan.notes.extend(self.notes.iter().cloned());
        let mut sentences = Vec::new();
        let mut decides_deletion = false;
        for (name, value) in &self.values {
            sentences.push(match value {
                Some(value) => format!("`{name}` becomes “{value}”"),
                None => format!("`{name}` loses this value, and the inherited one applies"),
            });
            decides_deletion |= ["retention", "cleanup.policy", "compaction.lag", "unclean"]
                .iter()
                .any(|word| name.contains(word));
            if name.ends_with("cleanup.policy") && value.as_deref().is_some_and(has_delete_policy) {
                plan.notes.push("retention removes old records, even the last one of a key".to_owned());
            }
        }
        if decides_deletion {
            sentences.push(
                "Records that the new value does not protect can be deleted at once, and for good".into(),
            );
            plan.is_irreversible = true;
        }
        sentences.extend(further);
        plan.causes(sentences.join(". "))
    }
}

/// Whether a `cleanup.policy` lets retention delete records.
pub(crate) fn has_delete_policy(policies: &str) -> bool {
    policies.split(',').any(|policy| policy.trim() == "delete")
}

/// What the present settings mean for [`Edits`].
#[derive(Default)]
pub(crate) struct Assessment {
    pub(crate) risks: Vec<Risk>,
    notes: Vec<String>,
    /// The values that are replaced, as far as they can be read, by a description of the setting.
    replaced: Values,
}

impl Assessment {
    /// Adds a setting that is edited, and checks that a removal removes something. `entry` has its synonyms.
    pub(crate) fn add(&mut self, edits: &Edits, subject: Subject<'_>, entry: &Entry) -> Result<(), Error> {
        let name: &str = &entry.name;
        self.replaced.insert(format!("{name} of {subject}"), subject.value(entry).map(str::to_owned));
        if edits.values.get(name) != Some(&None) {
            return Ok(());
        }
        self.risks.extend(fallback::risk(subject, entry));
        if !subject.has_own_value(entry) {
            let why = format!("{name} is not set for {subject}, so there is no value to remove there");
            if edits.is_strict {
                return Err(Error::invalid(why));
            }
            self.notes.push(why);
        }
        Ok(())
    }

    /// Gives a plan the risks and the notes. `current` assesses again just before the change, and a replaced value that differs
    /// by then makes the plan stale.
    pub(crate) fn attach_to(
        self,
        plan: Plan,
        current: impl Future<Output = Result<Assessment, Error>> + Send + 'static,
    ) -> Plan {
        let Assessment { risks, notes, replaced } = self;
        let current_risks = async move {
            let current = current.await?;
            for (setting, value) in &current.replaced {
                if replaced.get(setting).is_some_and(|earlier| earlier != value) {
                    return Err(Error::stale(format!("{setting} has got another value")));
                }
            }
            Ok(current.risks)
        };
        plan.with_rechecked_risks(risks, current_risks).with_notes(notes)
    }
}

async fn assess_brokers<E: Env>(
    client: &Client<E>,
    node: Option<i32>,
    edits: &Edits,
) -> Result<Assessment, Error> {
    let mut assessment = Assessment::default();
    for (name, value) in &edits.values {
        // A setting may be what keeps its broker from responding, and a script need not wait for that.
        if value.is_some() && !edits.is_strict {
            continue;
        }
        match of_broker(client, node, name).await {
            Ok(Some(entry)) => assessment.add(edits, Subject::Brokers(node), &entry)?,
            _ if value.is_some() => {}
            Ok(None) => {
                assessment.risks.extend(fallback::unknown_risk(name, "no active broker describes it"))
            }
            Err(error) if edits.is_strict => return Err(error.into()),
            Err(error) => assessment.risks.extend(fallback::unknown_risk(name, error)),
        }
    }
    Ok(assessment)
}

/// Plans to change dynamic settings of the broker `node`, or of all brokers.
///
/// # Errors
/// The cluster would refuse the change, or does not respond.
pub async fn alter_brokers<E: Env>(
    client: &Client<E>,
    node: Option<i32>,
    edits: &Edits,
) -> Result<Plan, Error> {
    let id = node.map_or(String::new(), |node| node.to_string());
    client.send_configs(BROKER, &id, &edits.changes(), true).await?;
    let subject = Subject::Brokers(node);
    let shown = assess_brokers(client, node, edits).await?;
    let current = {
        let client = client.clone();
        let edits = edits.clone();
        async move { assess_brokers(&client, node, &edits).await }
    };
    let report =
        Report::new(format!("{} for {subject}", edits.summary())).with("altered", subject.to_string());
    let client = client.clone();
    let own = edits.clone();
    let plan = Plan::new("Cluster:kafka-cluster", async move {
        client.alter_broker_configs(node, &own.changes()).await?;
        Ok(report)
    });
    let reach = match node {
        Some(node) => format!("This applies only to broker {node}"),
        None => "This applies to all brokers that have no dynamic value of their own".to_owned(),
    };
    Ok(shown.attach_to(edits.described(plan, Some(reach)), current))
}
