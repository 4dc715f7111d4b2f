//! Further questions to a broker about links, and their responses.
//!
//! They travel in `ProbeLink`, as a setting named `inquiry`, because that is what clients and brokers of 0.3.0 understand.
//! The request names the topic `""`, so that a broker of 0.2.0 refuses it without contacting the source.

use std::collections::BTreeSet;
use std::{ops::Range, str::FromStr, time::Duration};

use bytes::Bytes;
use ottla_base::{collect::FromItems, env::Env, errors::ErrorCode, types::Uuid};
use ottla_net::messages::{
    ApiKey,
    generated::probe_link::{
        ProbeLinkRequest, ProbeLinkResponse,
        request::ProbeSetting,
        response::{ProbedConfig, ProbedTopic},
    },
};

use super::{origin::Origin, source_epochs::SourceEpochs};
use crate::{Client, ClientError, Str, batches::Place, check};

const INQUIRY: &str = "inquiry";

/// A question to a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Inquiry {
    /// The [`Details`] of a link.
    Details,
    /// A [`KeyReport`] of a partition, from its leader. The caller repeats the request, with the same random number, until the
    /// report is complete.
    Keys(Place, i64),
    /// A [`Survey`](super::survey::Survey) of the link's source.
    Survey,
    /// The [`Origin`] of a topic.
    Origin(Str),
    /// A share group's [progress](PartitionProgress) in a topic.
    Progress {
        /// The share group.
        group: Str,
        /// The topic.
        topic: Str,
    },
}

impl Inquiry {
    /// The inquiry in a request, if it has one.
    pub fn of(request: &ProbeLinkRequest) -> Option<Inquiry> {
        let setting = request.settings.iter().find(|setting| setting.name == INQUIRY)?;
        match str::from_utf8(&setting.value).ok()?.split_once(' ')? {
            ("details", _) => Some(Inquiry::Details),
            ("survey", _) => Some(Inquiry::Survey),
            ("keys", topic) => Some(Inquiry::Keys((topic.into(), request.index), request.offset)),
            ("origin", topic) => Some(Inquiry::Origin(topic.into())),
            ("progress", rest) => rest
                .split_once(' ')
                .map(|(topic, group)| Inquiry::Progress { group: group.into(), topic: topic.into() }),
            _ => None,
        }
    }

    pub(super) fn request(&self, link: &str) -> ProbeLinkRequest {
        let (text, index, offset) = match self {
            Inquiry::Details => ("details ".into(), 0, 0),
            Inquiry::Survey => ("survey ".into(), 0, 0),
            Inquiry::Keys((topic, index), number) => (format!("keys {topic}"), *index, *number),
            Inquiry::Origin(topic) => (format!("origin {topic}"), 0, 0),
            Inquiry::Progress { group, topic } => (format!("progress {topic} {group}"), 0, 0),
        };
        let settings = vec![ProbeSetting { name: INQUIRY.into(), value: Bytes::from(text) }];
        ProbeLinkRequest { link: link.into(), settings, topic: Some(Str::new()), index, offset, max_bytes: 0 }
    }
}

fn respond(topic: Option<ProbedTopic>) -> ProbeLinkResponse {
    ProbeLinkResponse { topics: Vec::from_iter(topic), error_message: None, ..Default::default() }
}

fn field(name: &str, value: impl ToString) -> ProbedConfig {
    ProbedConfig { name: name.into(), value: value.to_string().into() }
}

fn values<'a, T: FromStr>(fields: &'a ProbedTopic, name: &'a str) -> impl Iterator<Item = T> {
    fields.configs.iter().filter(move |field| field.name == name).filter_map(|field| field.value.parse().ok())
}

/// What one broker knows of a link, beside the state of its partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Details {
    /// The time since the offsets of all its groups were last read from the source and stored here.
    pub offsets_age: Option<Duration>,
    /// The offsets have not been copied since a broker restarted or the link was altered, and their age counts from then.
    pub may_be_older: bool,
    /// If the link copies ACLs or quotas: the users of the source that this cluster lacks.
    pub missing_users: Option<Vec<String>>,
    /// If the link copies ACLs or quotas: up to 100 of them that differ from the source's, and that it leaves alone.
    pub access_differences: Vec<String>,
    /// The grants and users that only this cluster still has, if the link fails back. A refresh finds them.
    pub revived: Vec<String>,
    /// What the applications of its topics use in the source, and the link does not copy: up to 100 sentences.
    pub uncopied: Vec<String>,
    /// Whether its credentials are stored encrypted, if it has any.
    pub is_encrypted: Option<bool>,
    /// Whether the source has received records after their topic's promotion.
    pub has_late_writes: bool,
    /// The users whose passwords have been set since the first promotion.
    pub changed_passwords: Vec<String>,
    /// Its [settings](super::settings::SHOWN). Brokers before 0.4.0 report none.
    pub settings: std::collections::BTreeMap<String, String>,
}

impl Details {
    /// Writes the response.
    pub fn response(&self) -> ProbeLinkResponse {
        let mut configs =
            Vec::from_iter(self.offsets_age.map(|age| field("offsets.age.ms", age.as_millis())));
        configs.push(field("may.be.older", self.may_be_older));
        configs.extend(self.is_encrypted.map(|is_encrypted| field("encrypted", is_encrypted)));
        configs.extend(self.missing_users.as_ref().map(|users| field("missing.users", users.len())));
        configs.extend(self.missing_users.iter().flatten().map(|user| field("missing.user", user)));
        configs.extend(self.access_differences.iter().map(|one| field("access.difference", one)));
        configs.extend(self.revived.iter().map(|one| field("revived", one)));
        configs.extend(self.uncopied.iter().map(|one| field("uncopied", one)));
        configs.push(field("late.writes", self.has_late_writes));
        configs.extend(self.changed_passwords.iter().map(|user| field("changed.password", user)));
        configs.extend(
            self.settings.iter().map(|(name, value)| field("setting", format_args!("{name}={value}"))),
        );
        respond(Some(ProbedTopic { configs, ..Default::default() }))
    }

    pub(super) fn of(fields: &ProbedTopic) -> Details {
        let has_users = values::<usize>(fields, "missing.users").next().is_some();
        Details {
            offsets_age: values(fields, "offsets.age.ms").next().map(Duration::from_millis),
            may_be_older: values(fields, "may.be.older").next() == Some(true),
            missing_users: has_users.then(|| values(fields, "missing.user").collect()),
            access_differences: values(fields, "access.difference").collect(),
            revived: values(fields, "revived").collect(),
            uncopied: values(fields, "uncopied").collect(),
            is_encrypted: values(fields, "encrypted").next(),
            has_late_writes: values(fields, "late.writes").next() == Some(true),
            changed_passwords: values(fields, "changed.password").collect(),
            settings: FromItems::from_items(values::<String>(fields, "setting").filter_map(|setting| {
                setting.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()))
            })),
        }
    }
}

/// How the table that a consumer builds from a linked partition compares with the source's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyReport {
    /// The offsets that the source has.
    pub source: Range<i64>,
    /// The offsets that the target has.
    pub target: Range<i64>,
    /// The partition is compacted, or may have been. Otherwise no keys were compared.
    pub is_compacted: bool,
    /// The number of keys that have the same latest record on both sides, or are deleted on both.
    pub equal: i64,
    /// The number of keys whose latest record is later than what was copied.
    pub skipped: i64,
    /// The number of keys that have a value only in the source.
    pub only_in_source: i64,
    /// The number of keys that have a value only in the target.
    pub only_in_target: i64,
    /// The number of keys whose latest records differ.
    pub changed: i64,
    /// The lowest offset of a record that makes a difference, and its key, shortened and escaped.
    pub first_difference: Option<(i64, String)>,
}

impl KeyReport {
    /// Writes the response. Without a report, it says that the comparison is still running.
    pub fn response(report: Option<&KeyReport>) -> ProbeLinkResponse {
        respond(report.map(|report| {
            let KeyReport { source, target, first_difference: first, .. } = report;
            let mut configs = vec![
                field("compacted", report.is_compacted),
                field("equal", report.equal),
                field("skipped", report.skipped),
                field("only.in.source", report.only_in_source),
                field("only.in.target", report.only_in_target),
                field("changed", report.changed),
            ];
            configs
                .extend(first.iter().flat_map(|(offset, key)| [field("offset", offset), field("key", key)]));
            let end_offsets = vec![source.start, source.end, target.start, target.end];
            ProbedTopic { configs, end_offsets, ..Default::default() }
        }))
    }

    pub(super) fn of(fields: &ProbedTopic) -> Option<KeyReport> {
        let (count, offsets) = (|name| values(fields, name).next(), fields.end_offsets.first_chunk::<4>()?);
        Some(KeyReport {
            source: offsets[0]..offsets[1],
            target: offsets[2]..offsets[3],
            is_compacted: values(fields, "compacted").next()?,
            equal: count("equal")?,
            skipped: count("skipped")?,
            only_in_source: count("only.in.source")?,
            only_in_target: count("only.in.target")?,
            changed: count("changed")?,
            first_difference: count("offset").zip(values(fields, "key").next()),
        })
    }

    /// Describes the differences, if there are any.
    pub fn differences(&self) -> Option<String> {
        let (offset, key) = self.first_difference.as_ref()?;
        let counts = [
            (self.only_in_source, "only in the source"),
            (self.only_in_target, "only here"),
            (self.changed, "with another latest record"),
        ];
        let counts =
            counts.into_iter().filter(|(count, _)| 0 < *count).map(|(count, how)| format!("{count} {how}"));
        Some(format!(
            "keys differ: {}, such as \"{key}\" at offset {offset}",
            Vec::from_iter(counts).join(", ")
        ))
    }
}

/// The stored state of a share group in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionProgress {
    /// The partition.
    pub index: i32,
    /// The first unfinished offset.
    pub start: i64,
    /// Later ranges: the first and the last offset, the delivery state as KIP-932 numbers it, and the delivery count.
    pub ranges: Vec<[i64; 4]>,
}

impl PartitionProgress {
    /// Writes the response.
    pub fn response(all: Vec<PartitionProgress>) -> ProbeLinkResponse {
        let flat = |one: PartitionProgress| ProbedTopic {
            end_offsets: [&[one.index.into(), one.start], one.ranges.as_flattened()].concat(),
            ..Default::default()
        };
        ProbeLinkResponse { topics: all.into_iter().map(flat).collect(), ..respond(None) }
    }

    fn of(fields: &ProbedTopic) -> Option<PartitionProgress> {
        let (&[index, start], ranges) = fields.end_offsets.split_first_chunk()?;
        Some(PartitionProgress {
            index: index.try_into().ok()?,
            start,
            ranges: ranges.as_chunks().0.to_vec(),
        })
    }
}

impl Origin {
    /// Writes the response. A topic that never followed a link has no origin.
    pub fn response(origin: Option<Origin>) -> ProbeLinkResponse {
        respond(origin.map(|origin| {
            let mut configs =
                Vec::from_iter(origin.copied_epochs.iter().map(|epoch| field("copied.epoch", epoch)));
            configs.extend(origin.source_epochs.iter().map(|epochs| field("source.epochs", epochs)));
            configs.extend([field("forced", origin.is_forced), field("lineage", origin.source_lineage)]);
            ProbedTopic {
                id: origin.source_id,
                end_offsets: origin.copied_ends,
                configs,
                ..Default::default()
            }
        }))
    }

    fn of(fields: &ProbedTopic) -> Origin {
        let source_epochs = values::<String>(fields, "source.epochs").map(|text| SourceEpochs::parse(&text));
        Origin {
            source_id: fields.id,
            copied_ends: fields.end_offsets.clone(),
            copied_epochs: values(fields, "copied.epoch").collect(),
            source_epochs: source_epochs.collect(),
            is_forced: values(fields, "forced").next() == Some(true),
            source_lineage: values(fields, "lineage").next().unwrap_or_default(),
        }
    }
}

impl<E: Env> Client<E> {
    /// Whether the cluster is Ottla 0.2.0, whose responses to fetches can leave out the markers of transactions.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn may_omit_markers(&self, topic: &str) -> Result<bool, ClientError> {
        match self.call(ApiKey::ProbeLink, &Inquiry::Origin(topic.into()).request("")).await {
            Err(ClientError::Unsupported(_)) => Ok(false),
            response => response.map(|response: ProbeLinkResponse| response.error_code != 0),
        }
    }

    /// Returns this cluster's topics that follow a link from the cluster whose topics have these ids. One
    /// topic's origin tells where its link leads.
    ///
    /// # Errors
    /// The cluster is unavailable, or has no links.
    #[doc(hidden)]
    pub async fn topics_linked_from(
        &self,
        ids: &std::collections::BTreeMap<&str, Uuid>,
    ) -> Result<BTreeSet<crate::Str>, ClientError> {
        let mut linked = BTreeSet::new();
        for link in self.links().await? {
            let topics = BTreeSet::from_items(link.partitions.into_keys().map(|(topic, _)| topic));
            let Some((topic, id)) = topics.iter().find_map(|topic| Some((topic, *ids.get(&**topic)?))) else {
                continue;
            };
            if self
                .topic_origin(topic)
                .await?
                .is_some_and(|origin| origin.source_id == id && id != Uuid::ZERO)
            {
                linked.extend(topics);
            }
        }
        Ok(linked)
    }

    /// Returns where a topic was copied from, if it was promoted from a link of Ottla 0.3.0 or later.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn topic_origin(&self, topic: &str) -> Result<Option<Origin>, ClientError> {
        Ok(self.ask_any_cluster(Inquiry::Origin(topic.into())).await?.iter().flatten().next().map(Origin::of))
    }

    /// Returns a share group's state in the partitions of a topic, unless the cluster is Kafka, or an Ottla before 0.4.0.
    ///
    /// # Errors
    /// The cluster is unavailable, or the user may not describe the group or the topic.
    pub async fn share_progress(
        &self,
        group: &str,
        topic: &str,
    ) -> Result<Option<Vec<PartitionProgress>>, ClientError> {
        let found =
            self.ask_any_cluster(Inquiry::Progress { group: group.into(), topic: topic.into() }).await?;
        found
            .map(|all| all.iter().map(|one| PartitionProgress::of(one).ok_or(ClientError::Decode)).collect())
            .transpose()
    }

    /// Returns `None` if the cluster does not know the inquiry.
    async fn ask_any_cluster(&self, inquiry: Inquiry) -> Result<Option<Vec<ProbedTopic>>, ClientError> {
        let response: ProbeLinkResponse = match self.call(ApiKey::ProbeLink, &inquiry.request("")).await {
            Err(ClientError::Unsupported(_)) => return Ok(None),
            response => response?,
        };
        match check(response.error_code, None) {
            // An older release takes the request for the probe of a link.
            Err(ClientError::Broker(ErrorCode::InvalidConfig | ErrorCode::ClusterAuthorizationFailed, _)) => {
                Ok(None)
            }
            checked => checked.map(|()| Some(response.topics)),
        }
    }
}
