//! A client's knowledge of topics, their leaders and the brokers' addresses, and how it asks for that.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_base::{
    collect::CollectTree,
    env::Env,
    errors::ErrorCode,
    types::{Mono, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::metadata::{MetadataRequest, MetadataResponse, request::MetadataRequestTopic},
    },
    wire::Str,
};

use crate::{Client, ClientError, api::UpTo, check, outlined::outlined};

/// The cached metadata of a topic.
///
/// ```
/// # use ottla_client::TopicInfo;
/// // Count the offline partitions, whose leader is -1.
/// let leaderless = |topic: &TopicInfo| topic.leaders.iter().filter(|(leader, _)| *leader < 0).count();
/// let orders = TopicInfo { leaders: vec![(1, 7), (-1, 8), (3, 7)], ..TopicInfo::default() };
/// assert_eq!(leaderless(&orders), 1);
/// ```
#[derive(Clone, Debug, Default)]
pub struct TopicInfo {
    /// The topic's id.
    pub id: Uuid,
    /// Leader and leader epoch of each partition.
    pub leaders: Vec<(i32, i32)>,
}

#[derive(Default)]
pub(crate) struct Cluster {
    pub(crate) brokers: BTreeMap<i32, String>,
    /// The address at which each broker was listed before it was fenced, stopped or moved.
    former: BTreeMap<i32, String>,
    /// When a watch may ask for the brokers again.
    pub(crate) next_look: Mono,
    topics: BTreeMap<String, TopicInfo>,
    /// Topics of which something is not so any more: they are asked for before they are used, and what is known of
    /// them is what an answer must not go back behind.
    doubtful: BTreeSet<String>,
    /// When brokers told of each topic last.
    heard_at: BTreeMap<String, Mono>,
    /// The address that was chosen last when any broker would do.
    pub(crate) last_asked: String,
    /// That broker was asked about a doubtful topic, and knew nothing new. It may be cut off from the controller.
    pub(crate) wants_other: bool,
}

impl Cluster {
    fn partition_count(&mut self, topic: &str, now: Mono) -> Option<usize> {
        let count = self.topics.get(topic).map(|info| info.leaders.len()).filter(|count| 0 < *count);
        // The topic may have more by now: the next look for a leader asks again.
        if self.heard_at.get(topic).is_some_and(|at| METADATA_MAX_AGE <= now.since(*at)) {
            self.doubtful.insert(topic.to_owned());
        }
        count
    }

    /// Whether a broker was listed at this address, and none is now.
    pub(crate) fn has_given_up(&self, address: &str) -> bool {
        let lists = |brokers: &BTreeMap<i32, String>| brokers.values().any(|listed| listed == address);
        lists(&self.former) && !lists(&self.brokers)
    }
}

/// Metadata of a topic is asked for again after so long (`metadata.max.age.ms`).
const METADATA_MAX_AGE: Duration = Duration::from_secs(300);

/// Asks about topics by their names.
pub(crate) fn about<'a>(topics: impl Iterator<Item = &'a str>, creates: bool) -> MetadataRequest {
    let topic = |name| MetadataRequestTopic { name: Some(Str::from(name)), ..Default::default() };
    MetadataRequest {
        topics: Some(topics.map(topic).collect()),
        allow_auto_topic_creation: creates,
        ..Default::default()
    }
}

impl<E: Env> Client<E> {
    /// The leader of a partition; it is asked for if none is known, or only one of an epoch before `since`, which counts
    /// for the topic of that id alone, or for any if that is zero.
    pub(crate) async fn leader_of(
        &self,
        topic: &str,
        partition: i32,
        since: (Uuid, i32),
    ) -> Result<i32, ClientError> {
        let find = |client: &Self| {
            let cluster = client.cluster();
            let info = cluster.topics.get(topic).filter(|_| !cluster.doubtful.contains(topic))?;
            let (leader, epoch) = *info.leaders.get(usize::try_from(partition).ok()?)?;
            let is_of = since.0 == Uuid::ZERO || since.0 == info.id;
            // Brokers before Kafka 2.1 tell no epochs.
            let is_earlier = is_of && (0..since.1).contains(&epoch);
            Some((0 <= leader && !is_earlier).then_some(leader))
        };
        if find(self).flatten().is_none() {
            self.ask_for(&[topic], false).await?;
        }
        let failed = |code| ClientError::Broker(code, format!("{topic}-{partition}"));
        // Another task may doubt the topic again by now: its partitions are still there.
        find(self).flatten().ok_or_else(|| match self.leadership(topic, partition) {
            Some(_) => failed(ErrorCode::LeaderNotAvailable),
            None => failed(ErrorCode::UnknownTopicOrPartition),
        })
    }

    /// Marks the metadata of a topic as outdated: a leader has refused or is gone, or the topic was changed.
    pub(crate) fn forget(&self, topic: &str) {
        self.cluster().doubtful.insert(topic.to_owned());
        self.0.metadata.forget();
    }

    /// The leader and the leader epoch of a partition, as far as they are known.
    pub(crate) fn leadership(&self, topic: &str, partition: i32) -> Option<(i32, i32)> {
        let cluster = self.cluster();
        cluster.topics.get(topic)?.leaders.get(usize::try_from(partition).ok()?).copied()
    }

    /// A broker that does not lead a partition told who does, and where that one listens (KIP-951).
    pub(crate) fn told_leader(&self, topic: &str, partition: i32, leader: i32, epoch: i32, address: String) {
        let mut cluster = self.cluster();
        let index = usize::try_from(partition).unwrap_or(usize::MAX);
        let known = cluster.topics.get_mut(topic).and_then(|topic| topic.leaders.get_mut(index));
        if let Some(known) = known.filter(|known| 0 <= leader && known.1 < epoch) {
            *known = (leader, epoch);
            cluster.brokers.insert(leader, address);
        }
    }

    /// The leader of a partition, which was the one of `before`, has refused or is gone: says whether another is known by
    /// now, or is once somebody is asked. Then there is nothing to wait for.
    pub(crate) async fn has_new_leader(
        &self,
        topic: &str,
        partition: i32,
        before: Option<(i32, i32)>,
    ) -> bool {
        let is_new = || {
            let now = self.leadership(topic, partition);
            now.is_some_and(|(leader, epoch)| 0 <= leader && before.is_some_and(|known| known.1 < epoch))
        };
        if is_new() {
            return true;
        }
        self.forget(topic);
        self.ask_for(&[topic], false).await.is_ok() && is_new()
    }

    /// After a failure that another try may fix, the leaders are looked up again.
    pub(crate) fn doubt<T>(&self, topic: &str, result: Result<T, ClientError>) -> Result<T, ClientError> {
        if result.as_ref().is_err_and(ClientError::is_retriable) {
            self.forget(topic);
        }
        result
    }

    /// The leader epoch of a partition in the cached metadata.
    pub fn leader_epoch(&self, topic: &str, partition: i32) -> Option<i32> {
        self.leadership(topic, partition).map(|(_, epoch)| epoch)
    }

    /// The id of a topic in the cached metadata.
    pub fn topic_id(&self, topic: &str) -> Option<Uuid> {
        self.cluster().topics.get(topic).map(|info| info.id)
    }

    /// How many partitions a topic has, as far as that is known: it never has fewer later.
    pub(crate) fn partition_count(&self, topic: &str) -> Option<usize> {
        let now = self.0.env.now();
        self.cluster().partition_count(topic, now)
    }

    /// Returns the metadata of a topic, if it is known and not doubtful.
    pub(crate) fn known(&self, topic: &str) -> Option<TopicInfo> {
        let cluster = self.cluster();
        cluster.topics.get(topic).filter(|_| !cluster.doubtful.contains(topic)).cloned()
    }

    /// Returns a topic's metadata, fetching it if it is not cached. The broker may auto-create the topic.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use ottla_client::{Client, ClientError};
    /// # async fn start(client: &Client) -> Result<(), ClientError> {
    /// // Auto-creation is asynchronous, so retry until the topic exists.
    /// let wait = Duration::from_secs(10);
    /// let readings = client.retry_for(wait, || client.topic("readings-of-pump-12")).await?;
    /// println!("the topic has {} partitions", readings.leaders.len());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// No broker can be reached, or the topic does not exist.
    pub async fn topic(&self, topic: &str) -> Result<TopicInfo, ClientError> {
        self.find_topic(topic, true).await
    }

    /// Returns a topic's partition count. Unlike [`Client::topic`], this never auto-creates the topic.
    ///
    /// # Errors
    /// No broker can be reached, or the topic does not exist.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, consumer::{Consumer, Position}};
    /// # async fn read_all(client: &Client, consumer: &mut Consumer) -> Result<(), ClientError> {
    /// for partition in 0..client.partitions("orders").await? {
    ///     consumer.assign("orders", partition, Position::Earliest).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn partitions(&self, topic: &str) -> Result<i32, ClientError> {
        Ok(self.look_up(topic).await?.leaders.len() as i32)
    }

    /// The same for somebody who reads: a topic that was deleted must not come back by that.
    pub(crate) async fn look_up(&self, topic: &str) -> Result<TopicInfo, ClientError> {
        self.find_topic(topic, false).await
    }

    async fn find_topic(&self, topic: &str, creates: bool) -> Result<TopicInfo, ClientError> {
        if self.known(topic).is_none() {
            self.ask_for(&[topic], creates).await?;
        }
        self.known(topic)
            .ok_or_else(|| ClientError::Broker(ErrorCode::UnknownTopicOrPartition, topic.to_owned()))
    }

    /// Refreshes the metadata of the given topics. The broker may auto-create missing ones.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, consumer::{Consumer, Position}};
    /// # async fn widen(client: &Client, consumer: &mut Consumer, known: i32) -> Result<(), ClientError> {
    /// // Call this periodically to pick up new partitions.
    /// let described = client.refresh(&["readings"]).await?;
    /// for partition in known..described.topics[0].partitions.len() as i32 {
    ///     consumer.assign("readings", partition, Position::Earliest).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// No broker can be reached, or a topic does not exist.
    pub async fn refresh(&self, topics: &[&str]) -> Result<MetadataResponse, ClientError> {
        self.ask_for(topics, true).await
    }

    pub(crate) async fn ask_for(
        &self,
        topics: &[&str],
        creates: bool,
    ) -> Result<MetadataResponse, ClientError> {
        outlined(async move {
            let response = self.ask_metadata(about(topics.iter().copied(), creates)).await?;
            match response.topics.iter().find(|t| t.error_code != 0) {
                Some(topic) => check(topic.error_code, topic.name.as_ref()).map(|()| response.clone()),
                None => Ok(response),
            }
        })
        .await
    }

    /// Returns the name of the topic with this id, or `None` if there is none. Fetches metadata if the id is not
    /// cached.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, TopicInfo};
    /// # async fn start(client: &Client, noted: &TopicInfo) -> Result<(), ClientError> {
    /// // Saved offsets are valid only if the topic has not been deleted or recreated.
    /// match client.topic_name(noted.id).await? {
    ///     Some(name) => println!("resuming {name} from the saved offsets"),
    ///     None => println!("the topic was deleted: the saved offsets are invalid"),
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// No broker can be reached.
    pub async fn topic_name(&self, id: Uuid) -> Result<Option<String>, ClientError> {
        let find = |client: &Self| {
            let cluster = client.cluster();
            let found = cluster.topics.iter().find(|(_, topic)| topic.id == id);
            found.map(|(name, _)| name.clone())
        };
        if let Some(name) = find(self) {
            return Ok(Some(name));
        }
        let topics = Some(vec![MetadataRequestTopic { name: None, topic_id: id }]);
        let request = MetadataRequest { topics, ..Default::default() };
        self.ask_metadata(request).await?;
        Ok(find(self))
    }

    /// Asks any broker, and applies what it tells, also if the caller is dropped meanwhile.
    pub(crate) async fn ask_metadata(
        &self,
        request: MetadataRequest,
    ) -> Result<MetadataResponse, ClientError> {
        outlined(async move {
            let (client, asked) = (self.clone(), request.clone());
            self.0.metadata.ask(&self.0.env, request, || async move { client.ask_now(&asked).await }).await
        })
        .await
    }

    /// The same within the caller's own task.
    pub(crate) async fn ask_now(&self, request: &MetadataRequest) -> Result<MetadataResponse, ClientError> {
        outlined(async move {
            let response = self.ask_any(UpTo::latest(ApiKey::Metadata), request).await?;
            if self.take_in(&response) {
                self.ask_elsewhere_next();
            }
            Ok(response)
        })
        .await
    }

    fn take_in(&self, response: &MetadataResponse) -> bool {
        let (now, mut cluster, mut is_unchanged) = (self.0.env.now(), self.cluster(), false);
        let listed =
            response.brokers.iter().map(|b| (b.node_id, format!("{}:{}", b.host, b.port))).collect_tree();
        for (broker, address) in std::mem::replace(&mut cluster.brokers, listed) {
            if cluster.brokers.get(&broker) != Some(&address) {
                cluster.former.insert(broker, address);
            }
        }
        for topic in &response.topics {
            let Some(name) = &topic.name else { continue };
            let was_doubtful = cluster.doubtful.remove(&**name);
            cluster.heard_at.insert(name.to_string(), now);
            // A topic that is there keeps its partitions: producers take records meanwhile.
            if topic.error_code == ErrorCode::LeaderNotAvailable.code() {
                cluster.doubtful.insert(name.to_string());
                continue;
            }
            if topic.error_code != 0 {
                cluster.topics.remove(&**name);
                continue;
            }
            let mut leaders = vec![(-1, -1); topic.partitions.len()];
            for p in &topic.partitions {
                if let Some(slot) = usize::try_from(p.partition_index).ok().and_then(|i| leaders.get_mut(i)) {
                    *slot = (p.leader_id, p.leader_epoch);
                }
            }
            // A broker that is behind must not bring an earlier leader back.
            if let Some(known) = cluster.topics.get(&**name).filter(|known| known.id == topic.topic_id) {
                for (slot, known) in leaders.iter_mut().zip(&known.leaders) {
                    if slot.1 < known.1 {
                        *slot = *known;
                    }
                }
                is_unchanged |= was_doubtful && leaders == known.leaders;
            }
            cluster.topics.insert(name.to_string(), TopicInfo { id: topic.topic_id, leaders });
        }
        is_unchanged
    }
}
