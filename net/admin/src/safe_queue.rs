//! Sets up a share group and its topics so that a job leaves only by being accepted, or as a dead letter.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_client::{
    Client, ClientError, Env, ErrorCode, Str, check,
    group_admin::Offsets,
    messages::{
        ApiKey,
        generated::incremental_alter_configs::{
            IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
            request::{AlterConfigsResource, AlterableConfig},
        },
    },
    offsets::EARLIEST,
    share::{ShareConfig, ShareConsumer},
    table::NewTopic,
};
use ottla_core::{
    collect::{CollectTree, FromItems},
    config::share::DEAD_LETTER_PREFIX,
    share::config::{
        ACCEPTS_DEAD_LETTERS, ASSIGNS_ALL, MEMBER_RECORDS_MAX, RETAINED_TOPICS, default_dead_letter_topic,
        retained_topics,
    },
};

use crate::{
    configuration::{Entry, of_broker, origin, value_of},
    groups::await_known,
    operation::{Error, Plan},
    queues::{Queue, SHARE},
    settings::Values,
};

/// The group's setting that names its dead-letter topic.
pub const LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
const MESSAGE_MAX: &str = "max.message.bytes";
/// The numbers of a resource type and of two operations in IncrementalAlterConfigs.
const GROUP: i8 = 32;
const SET: i8 = 0;
const APPEND: i8 = 2;
const WITHIN: Duration = Duration::from_secs(30);
/// Room for a letter's headers, and for a record that compresses worse the second time.
const LETTER_MARGIN_BYTES: i32 = 1 << 20;
/// These replace what the group has.
const REQUIRED: [(&str, &str); 2] =
    [("share.auto.offset.reset", "earliest"), ("errors.deadletterqueue.copy.record.enable", "true")];
/// These apply unless the group has its own.
const DEFAULTS: [(&str, &str); 4] = [
    ("share.isolation.level", "read_committed"),
    ("share.release.backoff.mode", "exponential"),
    (ASSIGNS_ALL, "true"),
    (MEMBER_RECORDS_MAX, "50"),
];

/// A queue to create.
pub struct SafeQueue<'a> {
    /// The share group.
    pub group: &'a str,
    /// The topic of the jobs.
    pub topic: &'a str,
    /// How that is created if it is missing.
    pub new_topic: NewTopic,
    /// Further settings of the group.
    pub settings: Vec<(String, String)>,
}

impl SafeQueue<'_> {
    /// Plans [`create`](SafeQueue::create). The plan's result is the group's settings.
    ///
    /// # Errors
    /// The name belongs to another kind of group, a setting would let jobs be lost, or the topic has another partition count.
    pub async fn plan<E: Env>(self, client: &Client<E>) -> Result<Plan<BTreeMap<String, String>>, Error> {
        if self.new_topic.partitions > 0
            && let Ok(count) = client.partitions(self.topic).await
            && count != self.new_topic.partitions
        {
            return Err(Error::invalid(format!(
                "{} exists with a partition count of {count}: leave --partitions out, or use `ottla topic alter`",
                self.topic
            )));
        }
        self.inspect(client).await?;
        let client = client.clone();
        let group = self.group.to_owned();
        let topic = self.topic.to_owned();
        let SafeQueue { new_topic, settings, .. } = self;
        Ok(Plan::new(format!("Group:{group}"), async move {
            let queue = SafeQueue { group: &group, topic: &topic, new_topic, settings };
            let settings = queue.create(&client).await?;
            let values: Values =
                settings.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect_tree();
            await_known(&client, &group, &values).await;
            Ok(settings)
        }))
    }

    /// Checks the queue. Returns whether its group has members, the group's present settings, and its new ones.
    async fn inspect<E: Env>(
        &self,
        client: &Client<E>,
    ) -> Result<(bool, Vec<Entry>, BTreeMap<String, String>), ClientError> {
        let group = self.group;
        ottla_core::types::TopicName::new(self.topic).map_err(|why| ClientError::Misuse(why.to_string()))?;
        let has_members = match client.retry_for(WITHIN, || client.describe_group(group)).await {
            Ok(found) if found.kind == SHARE => !found.members.is_empty(),
            Ok(found) => {
                return Err(ClientError::Misuse(format!(
                    "{group} is a {} group: choose another name with --group",
                    found.kind
                )));
            }
            Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => false,
            Err(e) => return Err(e),
        };
        let present = client.group_configs(group).await?;
        // The user may not be allowed to read the brokers' settings.
        let prefix =
            of_broker(client, None, DEAD_LETTER_PREFIX).await.ok().flatten().and_then(|entry| entry.value);
        let settings = self.all_settings(present.clone(), &prefix.unwrap_or_default())?;
        if settings[LETTER_TOPIC] == self.topic {
            return Err(ClientError::Misuse(format!(
                "{} has the dead letters of {group}: choose another group with --group",
                self.topic
            )));
        }
        Ok((has_members, present, settings))
    }

    /// Creates what is missing, and returns the group's settings. A group that exists keeps its progress, so this can be repeated.
    ///
    /// # Errors
    /// The name belongs to another kind of group, a setting would let jobs be lost, or a request fails.
    pub async fn create<E: Env>(&self, client: &Client<E>) -> Result<BTreeMap<String, String>, ClientError> {
        let (has_members, present, settings) = self.inspect(client).await?;
        client.retry_for(WITHIN, || client.ensure_topic(self.topic, &self.new_topic)).await?;
        self.ensure_letter_topic(client, &settings[LETTER_TOPIC]).await?;
        self.configure(client, &settings, &present).await?;
        if has_members {
            self.subscribe(client).await?;
        } else {
            client.retry_for(WITHIN, || self.start(client)).await?;
        }
        Ok(settings)
    }

    fn all_settings(
        &self,
        mut present: Vec<Entry>,
        letter_prefix: &str,
    ) -> Result<BTreeMap<String, String>, ClientError> {
        present.retain(|entry| origin(entry) == "group");
        let letters = default_dead_letter_topic(letter_prefix, self.group);
        let defaults =
            DEFAULTS.into_iter().chain([(LETTER_TOPIC, letters.as_str())]).map(|(name, default)| {
                (name, Some(value_of(&present, name)).filter(|own| !own.is_empty()).unwrap_or(default))
            });
        let topics = Vec::from_iter(BTreeSet::from_items(
            retained_topics(value_of(&present, RETAINED_TOPICS)).chain([self.topic]),
        ))
        .join(",");
        let required = Vec::from_iter(REQUIRED.into_iter().chain([(RETAINED_TOPICS, topics.as_str())]));
        let given = self.settings.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let is_unsafe = |(name, value): &(&str, &str)| {
            required.iter().any(|own| own.0 == *name && own.1 != *value)
                || *name == LETTER_TOPIC && value.is_empty()
        };
        if let Some((name, value)) = given.clone().find(is_unsafe) {
            return Err(ClientError::Misuse(format!(
                "with {name}={value} the queue could lose jobs: if you want that, set it afterwards with `ottla group alter`"
            )));
        }
        Ok(defaults
            .chain(required)
            .chain(given)
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect_tree())
    }

    /// Appends the topic, because another command may add one meanwhile. A dead-letter topic that somebody else has chosen is not named
    /// again: its letters would be written with this user's rights from then on.
    async fn configure<E: Env>(
        &self,
        client: &Client<E>,
        settings: &BTreeMap<String, String>,
        present: &[Entry],
    ) -> Result<(), ClientError> {
        let keeps_letters = !value_of(present, LETTER_TOPIC).is_empty()
            && self.settings.iter().all(|(name, _)| name != LETTER_TOPIC);
        let mut configs = Vec::new();
        for (name, value) in settings {
            let (config_operation, value) = match name.as_str() {
                LETTER_TOPIC if keeps_letters => continue,
                RETAINED_TOPICS => (APPEND, self.topic),
                _ => (SET, value.as_str()),
            };
            configs.push(AlterableConfig {
                name: name.as_str().into(),
                config_operation,
                value: Some(value.into()),
            });
        }
        let resources =
            vec![AlterConfigsResource { resource_type: GROUP, resource_name: self.group.into(), configs }];
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        let response: IncrementalAlterConfigsResponse =
            client.call(ApiKey::IncrementalAlterConfigs, &request).await?;
        let result = response.responses.first().ok_or(ClientError::Decode)?;
        check(result.error_code, result.error_message.as_ref())
    }

    /// Gives a group with members its start in the topic, by joining it without fetching.
    async fn subscribe<E: Env>(&self, client: &Client<E>) -> Result<(), ClientError> {
        // A coordinator that lacks the new settings would start at the end.
        let coordinator = crate::nodes::client_at(client, &client.find_coordinator(self.group).await?);
        client
            .retry_for(WITHIN, || async {
                let known = coordinator.group_configs(self.group).await?;
                retained_topics(value_of(&known, RETAINED_TOPICS))
                    .any(|topic| topic == self.topic)
                    .then_some(())
                    .ok_or(ClientError::Timeout)
            })
            .await?;
        let member = ShareConsumer::join(client.clone(), ShareConfig::new(self.group, &[self.topic]))?;
        let count = client.partitions(self.topic).await? as usize;
        let started = client
            .retry_for(WITHIN, || async {
                let queue = Queue::ask(client, self.group).await?;
                (queue.partitions.iter().filter(|p| p.place.0 == self.topic && p.start().is_some()).count()
                    >= count)
                    .then_some(())
                    .ok_or(ClientError::Timeout)
            })
            .await;
        drop(member.close().await);
        started
    }

    async fn ensure_letter_topic<E: Env>(&self, client: &Client<E>, name: &str) -> Result<(), ClientError> {
        let size = |entries: &[Entry]| value_of(entries, MESSAGE_MAX).parse::<i32>().unwrap_or_default();
        let needed_bytes = size(&client.retry_for(WITHIN, || client.topic_configs(self.topic)).await?)
            .saturating_add(LETTER_MARGIN_BYTES);
        let needed_text = needed_bytes.to_string();
        let wanted = [
            (ACCEPTS_DEAD_LETTERS, "true"),
            ("cleanup.policy", "delete"),
            ("retention.ms", "-1"),
            ("retention.bytes", "-1"),
            (MESSAGE_MAX, &needed_text),
        ];
        let mut topic = NewTopic::new(1, self.new_topic.replication_factor);
        topic.configs.extend(wanted.map(|(name, value)| (name.to_owned(), value.to_owned())));
        client.retry_for(WITHIN, || client.ensure_topic(name, &topic)).await?;
        let found = client.retry_for(WITHIN, || client.topic_configs(name)).await?;
        let differs = |(name, value): &&(&str, &str)| {
            if *name == MESSAGE_MAX { size(&found) < needed_bytes } else { value_of(&found, name) != *value }
        };
        let changes =
            Vec::from_iter(wanted.iter().filter(differs).map(|(name, value)| (*name, Some(*value))));
        if changes.is_empty() {
            return Ok(());
        }
        if value_of(&found, ACCEPTS_DEAD_LETTERS) != "true" {
            return Err(ClientError::Misuse(format!(
                "the topic {name} exists, and is not for dead letters: set \
                 {ACCEPTS_DEAD_LETTERS}=true on it, or name another with -c \
                 {LETTER_TOPIC}=NAME"
            )));
        }
        client.alter_topic_configs(name, &changes).await
    }

    /// Gives the group a start where it has none, so that its backlog is reported before any worker runs.
    async fn start<E: Env>(&self, client: &Client<E>) -> Result<(), ClientError> {
        let known = match client.share_offsets(self.group).await {
            Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => BTreeMap::new(),
            known => known?,
        };
        if known.keys().any(|(topic, _)| topic == self.topic) {
            return Ok(());
        }
        let count = client.partitions(self.topic).await?;
        let places: Vec<(Str, i32)> = (0..count).map(|index| (Str::from(self.topic), index)).collect();
        let mut starts = Offsets::new();
        for ((_, index), start) in client.list_offsets(&places, EARLIEST).await? {
            starts.insert((self.topic.to_owned(), index), start);
        }
        client.alter_share_offsets(self.group, &starts).await
    }
}
