//! The document that says which cluster may write to a prefix.

use bytes::Bytes;

use super::envelope::{self, Damage, Kind};
use crate::types::{ClusterId, Uuid};

/// The cluster that may write to a prefix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// The cluster's founder, which tells clusters with the same id apart. Clusters of early releases have none.
    pub founder: Option<Uuid>,
    /// 1 for the first owner, and one more for each restore that took the prefix over. It is also the document's version.
    pub generation: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StoredOwner {
    #[prost(string, tag = "1")]
    cluster: String,
    #[prost(bytes = "vec", tag = "2")]
    founder: Vec<u8>,
    #[prost(uint32, tag = "3")]
    generation: u32,
}

impl Owner {
    /// The owner of this generation.
    pub fn new(cluster: ClusterId, founder: Option<Uuid>, generation: u32) -> Owner {
        Owner { cluster, founder, generation }
    }

    /// Encodes the document.
    pub fn encode(&self) -> Bytes {
        let founder = self.founder.map_or(Vec::new(), |id| id.0.to_vec());
        let stored = StoredOwner { cluster: self.cluster.to_string(), founder, generation: self.generation };
        envelope::seal(Kind::Owner, &stored)
    }

    /// Decodes this version of the document.
    ///
    /// # Errors
    /// The object is damaged, or is another one.
    pub fn decode(version: u64, object: &[u8]) -> Result<Owner, Damage> {
        let stored: StoredOwner = envelope::open(Kind::Owner, object)?;
        if u64::from(stored.generation) != version {
            return Err(Damage::Misplaced);
        }
        let founder = stored.founder[..].try_into().ok().map(Uuid);
        Ok(Owner::new(stored.cluster.as_str().into(), founder, stored.generation))
    }
}
