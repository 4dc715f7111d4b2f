//! Creates a deleted topic again (`ottla topic attach`). It keeps its id, so its empty leaders continue from their manifests.

use ottla_core::{
    controller::{
        TopicImage,
        store::{Change, Undelete},
    },
    env::Env,
    remote::Fence,
    types::{LeaderEpoch, Offset, PartitionIndex},
};

use super::{Remote, attach::Attachment};

/// The leader epochs that are skipped. A broker that has missed the deletion may know later ones than the bucket.
const SKIPPED_EPOCHS: i32 = 1_000;

impl<E: Env> Remote<E> {
    /// Creates `topic`, which comes from a catalog, as `name`. Returns what each of its partitions gets.
    pub(crate) async fn undelete(
        &self,
        topic: &TopicImage,
        name: &str,
        is_dry_run: bool,
    ) -> Result<Vec<(PartitionIndex, Attachment)>, String> {
        let bucket = self.writable().await?;
        let generation = self.generation().await?;
        self.check_undeletion(topic, name)?;
        let deleted_topics = &self.store()?.deleted_topics;
        deleted_topics.check_retained(topic.id, generation).await?;
        let mut manifests = Vec::new();
        let mut attached = Vec::new();
        for id in bucket.partitions(topic.id).await? {
            let Some(manifest) = bucket.manifest(id).await? else { continue };
            let offsets = manifest.log_start()..manifest.end();
            let listing = bucket.listing(id).await?;
            if let Some(key) = bucket
                .entries(&manifest, offsets.clone())
                .await?
                .iter()
                .find_map(|entry| listing.missing(entry))
            {
                return Err(format!(
                    "{}/{key} is missing: put it back, or use `ottla restore --until --to --accept-loss`",
                    bucket.url()
                ));
            }
            attached.push((id.index, Attachment { offsets, problem: None }));
            manifests.push(manifest);
        }
        let Some(last) = manifests.last().map(|manifest| manifest.partition().index) else {
            return Err(format!("{} has no records of {}", bucket.url(), topic.name));
        };
        let partitions = (topic.partitions.len() as i32).max(last.0 + 1);
        for index in (0..partitions).map(PartitionIndex) {
            if attached.get(index.0 as usize).is_none_or(|(found, _)| *found != index) {
                attached.insert(
                    index.0 as usize,
                    (index, Attachment { offsets: Offset(0)..Offset(0), problem: None }),
                );
            }
        }
        if is_dry_run {
            return Ok(attached);
        }
        deleted_topics.unmark(topic.id).await?;
        deleted_topics.wake();
        let epochs = topic
            .partitions
            .iter()
            .map(|partition| partition.leader_epoch)
            .chain(manifests.iter().map(|manifest| manifest.fence().epoch));
        let epoch = LeaderEpoch(epochs.max().unwrap_or_default().0 + SKIPPED_EPOCHS);
        for manifest in manifests {
            if self.common.channel.quorum.image().topic_by_id(topic.id).is_some() {
                return Err("the topic has been attached meanwhile".into());
            }
            let mut next = manifest
                .with_fence(Fence { generation, epoch })
                .ok_or("a restored cluster has taken the store over")?;
            next.annotations.is_adopted = true;
            bucket.commit(next).await?;
        }
        let first = &topic.partitions[0];
        let brokers = self.common.channel.quorum.image().brokers().count();
        let undelete = Undelete {
            topic_id: topic.id.0.to_vec(),
            name: name.to_owned(),
            partitions,
            replicas: (first.replicas.len() - first.removing.len()).min(brokers) as i32,
            configs: topic.configs.clone(),
            leader_epoch: epoch.0 + 1,
        };
        self.common.channel.change_store(&Change { undelete: Some(undelete), ..Change::default() }).await?;
        Ok(attached)
    }

    fn check_undeletion(&self, topic: &TopicImage, name: &str) -> Result<(), String> {
        let image = self.common.channel.quorum.image();
        if image.topic(name).is_some() {
            return Err(format!("the topic {name} exists: choose another name with --as"));
        }
        let config = self.common.settings.latest().config.clone();
        if config.get("schema.registry.topic") == Some(name) && !config.uploads_topic(name, &topic.configs) {
            return Err(format!(
                "only restore points have the schemas of {name}: restore a time before its deletion with `ottla restore --from URL \
                 --until TIME --to NEW-URL`, and copy the topic from that cluster with a link"
            ));
        }
        if !config.uploads_topic(name, &topic.configs) {
            return Err(format!(
                "{} was not tiered, so it can be attached only with ottla.remote.backup.all.topics=true",
                topic.name
            ));
        }
        match image.brokers().find(|broker| !broker.is_active() && name != topic.name.as_str()) {
            Some(broker) => Err(format!(
                "broker {} is down, and may still have the topic under its old name: start or unregister it",
                broker.node
            )),
            None => Ok(()),
        }
    }
}
