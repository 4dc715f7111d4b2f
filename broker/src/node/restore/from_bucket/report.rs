//! The plan of a restore, as the operator reads it.

use std::fmt;

use ottla_core::{controller::TopicImage, types::is_internal};
use serde::Serialize;

use super::{
    Options,
    metadata::partitions_of,
    plan::{Plan, named},
};

/// What a restore from a bucket restores, and what it does not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The new cluster's id; `None` until it is restored.
    pub cluster: Option<String>,
    /// The URL that the new cluster must use.
    pub url: String,
    /// The time of the topics, their settings, ACLs, users, quotas and schemas.
    pub metadata_time: String,
    /// The time of the transactions and group offsets, if there is one at which all were uploaded.
    pub offsets_time: Option<String>,
    /// The id and the directory of each node.
    pub nodes: Vec<(i32, String)>,
    /// The tiered and backed-up topics.
    pub topics: Vec<TopicReport>,
    /// The topics that are neither, and get only their settings.
    pub empty_topics: Vec<String>,
    /// The consumer groups and share groups.
    pub groups: Vec<String>,
    /// The number of ACLs.
    pub acls: usize,
    /// The number of SCRAM users.
    pub users: usize,
    /// The number of the schema registry's records.
    pub schema_records: usize,
    /// The nodes that are only controllers, and get no replicas.
    pub controllers: Vec<i32>,
    /// What is lost, each with its cause. Any of these needs [`Options::accepts_loss`].
    pub losses: Vec<String>,
    /// What else changes.
    pub notes: Vec<String>,
}

/// What is restored of a tiered topic. The counts include the markers of transactions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TopicReport {
    /// The topic's name.
    pub name: String,
    /// The first offset and the end of each partition.
    pub partitions: Vec<(i64, i64)>,
    /// The restored offsets.
    pub restored: i64,
    /// The offsets that the newest restore point knows of, and that were never uploaded.
    pub not_uploaded: i64,
    /// The uploaded offsets beyond the restored ends.
    pub discarded: i64,
    /// The offsets before the restored starts that the newest restore point still had.
    pub deleted: i64,
}

impl TopicReport {
    fn of(topic: &TopicImage, plan: &Plan) -> TopicReport {
        let mut report = TopicReport { name: topic.name.to_string(), ..TopicReport::default() };
        for partition in partitions_of(topic).filter_map(|id| plan.partitions.get(&id)) {
            let (offsets, original) = (&partition.offsets, &partition.original);
            let uploaded_end = partition.uploaded_end.max(offsets.end);
            report.partitions.push((offsets.start.0, offsets.end.0));
            report.restored += offsets.end - offsets.start;
            report.not_uploaded += (original.end - uploaded_end).max(0);
            report.discarded += uploaded_end - offsets.end;
            report.deleted += (offsets.start.min(original.end) - original.start).max(0);
        }
        report
    }
}

impl Report {
    pub(super) fn of(plan: &Plan, options: &Options) -> Report {
        let (tiered, others): (Vec<&TopicImage>, Vec<&TopicImage>) = plan
            .image
            .topics()
            .partition(|topic| partitions_of(topic).any(|id| plan.partitions.contains_key(&id)));
        let others = others.into_iter().map(|topic| topic.name.to_string());
        Report {
            cluster: None,
            url: options.to.as_ref().unwrap_or(&options.from).url().to_owned(),
            metadata_time: plan.newest.to_string(),
            offsets_time: plan.chosen.map(|time| time.to_string()),
            nodes: plan.nodes.iter().copied().zip(options.dirs.iter().cloned()).collect(),
            topics: tiered.into_iter().map(|topic| TopicReport::of(topic, plan)).collect(),
            empty_topics: others
                .filter(|name| !is_internal(name) && *name != plan.catalog.schemas_topic)
                .collect(),
            groups: plan.groups.by_name.keys().cloned().collect(),
            acls: plan.image.access().acls().iter().count(),
            users: plan.image.access().users().len(),
            schema_records: plan.catalog.schemas.len(),
            notes: notes(plan, options),
            controllers: plan.controllers.clone(),
            losses: plan.losses.clone(),
        }
    }
}

fn notes(plan: &Plan, options: &Options) -> Vec<String> {
    let (mut notes, groups, nodes) =
        (plan.notes.clone(), &plan.groups, plan.nodes.len() - plan.controllers.len());
    let mut note = |names: &[String], what: &str| {
        notes.extend((!names.is_empty()).then(|| format!("{what}: {}", named(names))));
    };
    note(
        &plan.unknown_topics,
        "these topics were deleted, or not yet tiered, at that time. Their records are not restored",
    );
    note(&plan.catalog.links, "links are not restored; create them again");
    note(&plan.catalog.passwords, "passwords in broker settings are not restored; set them again");
    note(
        &groups.incomplete,
        "these groups lack offsets for some partitions, and skip records unless auto.offset.reset=earliest",
    );
    let has_more =
        |topic: &&TopicImage| topic.partitions.iter().any(|p| nodes < p.replicas.len() - p.removing.len());
    let reduced: Vec<String> =
        plan.original.topics().filter(has_more).map(|topic| topic.name.to_string()).collect();
    note(&reduced, "these topics get fewer replicas than they had, one on each node");
    let [applied, others] = &plan.settings;
    if !applied.is_empty() {
        notes.push(format!(
            "these settings of the original become dynamic settings, which override the nodes' files: {}",
            applied.join(", ")
        ));
    }
    if !others.is_empty() {
        notes.push(format!(
            "the original also had these settings, which belong in the new nodes' files: {}",
            others.join(", ")
        ));
    }
    if plan.controllers.is_empty() && !plan.catalog.controllers.is_empty() {
        notes.push(format!("the original had the brokers {:?} and the dedicated controllers {:?}. Give a --dir for each to keep those roles; \
             otherwise the restored nodes must be the controllers too", plan.catalog.brokers, plan.catalog.controllers));
    }
    if 0 < groups.capped {
        notes.push(format!(
            "{} group offsets are beyond the restored records, and move back to their end",
            groups.capped
        ));
    }
    if 0 < groups.rewound {
        notes.push(format!(
            "{} group offsets are newer than the transactions, and move back to the log start",
            groups.rewound
        ));
    }
    if options.cluster.is_some() {
        notes.push("with the original's cluster id, streams applications trust their local state: stop them, and delete their state directories".into());
    }
    notes
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |names: &[String]| if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        writeln!(f, "Metadata and schemas:     as of {}", self.metadata_time)?;
        match &self.offsets_time {
            Some(time) => writeln!(f, "Transactions and offsets: as of {time}")?,
            None => writeln!(f, "Transactions and offsets: none")?,
        }
        writeln!(f, "ACLs: {}, users: {}, schema records: {}", self.acls, self.users, self.schema_records)?;
        writeln!(f, "Groups: {}", list(&self.groups))?;
        let width = self.topics.iter().map(|topic| topic.name.len()).fold("TOPIC".len(), usize::max);
        writeln!(f, "{:width$}  PARTITIONS     RESTORED  NOT UPLOADED    DISCARDED      DELETED", "TOPIC")?;
        for TopicReport { name, partitions, restored, not_uploaded, discarded, deleted } in &self.topics {
            let partitions = partitions.len();
            writeln!(
                f,
                "{name:width$}  {partitions:10} {restored:12}  {not_uploaded:12} {discarded:12} {deleted:12}"
            )?;
        }
        writeln!(
            f,
            "Not tiered, so restored without records or group offsets: {}",
            list(&self.empty_topics)
        )?;
        for note in &self.notes {
            writeln!(f, "note: {note}")?;
        }
        for loss in &self.losses {
            writeln!(f, "loss: {loss}")?;
        }
        let role = |node: &i32| if self.controllers.contains(node) { " (controller only)" } else { "" };
        let nodes: Vec<String> =
            self.nodes.iter().map(|(node, dir)| format!("{node} in {dir}{}", role(node))).collect();
        write!(f, "Nodes: {}", nodes.join(", "))
    }
}
