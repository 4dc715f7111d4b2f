//! Makes sure that only one cluster writes to a prefix.

use bytes::Bytes;
use ottla_core::{
    env::Env,
    remote::{Owner, keys},
    types::{ClusterId, Uuid},
};

use super::{Bucket, BucketError, BucketErrorKind};

impl<E: Env> Bucket<E> {
    /// Checks that the store refuses to create a key twice. The object stays, so later probes write only once.
    pub(crate) async fn probe(&self) -> Result<(), BucketError> {
        // Some stores deny a write to a missing bucket, or create the bucket. Only a read shows the real cause.
        self.list(keys::OWNER).await?;
        let body = [Bytes::from_static(b"Ottla tests conditional writes with this object.\n")];
        for _ in 0..2 {
            if !self.create_if_absent(keys::PROBE, &body).await? {
                return Ok(());
            }
        }
        Err(BucketError::unconditional(&self.url))
    }

    /// The prefix's owner; `None` if no cluster has claimed it.
    pub(crate) async fn owner(&self) -> Result<Option<Owner>, BucketError> {
        self.load_document(keys::OWNER, Owner::decode).await
    }

    /// Returns the store's ids and the owner's generation, with one request. Brokers that start together may each add an id.
    pub(crate) async fn identity(&self) -> Result<(Vec<Uuid>, Option<u64>), BucketError> {
        let objects = self.list(keys::OWNER).await?;
        let ids = objects.iter().filter_map(|object| keys::parse_store_id(&object.key)).collect();
        Ok((ids, objects.iter().filter_map(|object| keys::parse_version(keys::OWNER, &object.key)).max()))
    }

    /// Returns an id of the store, after giving it one if it has none.
    pub(crate) async fn ensure_id(&self) -> Result<Uuid, BucketError> {
        if let Some(id) = self.identity().await?.0.first() {
            return Ok(*id);
        }
        let id = Uuid::from_random(|| self.env.random_u64());
        self.create(&keys::store_id(id), Vec::new()).await?;
        Ok(id)
    }

    /// Checks that this cluster owns the prefix, and returns its generation. Claims a prefix without an owner, so
    /// [`Bucket::probe`] must have succeeded before.
    pub(crate) async fn claim(&self, cluster: &ClusterId, founder: Option<Uuid>) -> Result<u32, BucketError> {
        let owner = match self.owner().await? {
            Some(owner) => owner,
            None => {
                let first = Owner::new(cluster.clone(), founder, 1);
                match self.commit_owner(&first).await {
                    Ok(()) => first,
                    Err(error) if error.kind() == BucketErrorKind::Conflict => {
                        self.owner().await?.ok_or(error)?
                    }
                    Err(error) => return Err(error),
                }
            }
        };
        if owner.cluster == *cluster && owner.founder == founder {
            return Ok(owner.generation);
        }
        Err(BucketError::other_owner(&self.url, &owner, owner.cluster == *cluster))
    }

    /// Makes `owner` the owner. Its generation must follow the current one's.
    pub(crate) async fn commit_owner(&self, owner: &Owner) -> Result<(), BucketError> {
        self.commit_document(keys::OWNER, owner.generation.into(), owner.encode()).await
    }
}
