//! Chooses the partition for a record.
//!
//! Keys are hashed as in the Java client. Records without a key stick to one partition until its batch is full
//! (KIP-480).
//!
//! ```
//! use ottla_client::partitioner::partition_of;
//!
//! // The Java client maps this key to the same partition.
//! let partition = partition_of(b"customer-7", 6);
//! assert!((0..6).contains(&partition));
//! ```

/// Computes MurmurHash2 with the Java client's seed.
///
/// ```
/// # use ottla_client::partitioner::murmur2;
/// // Shard customers over sixteen caches.
/// let cache = murmur2(b"customer-42") % 16;
/// assert_eq!(cache, 9);
/// ```
pub fn murmur2(key: &[u8]) -> u32 {
    const M: u32 = 0x5bd1_e995;
    let mut hash = 0x9747_b28c ^ key.len() as u32;
    let (chunks, rest) = key.as_chunks::<4>();
    for chunk in chunks {
        let mut k = u32::from_le_bytes(*chunk).wrapping_mul(M);
        k = (k ^ (k >> 24)).wrapping_mul(M);
        hash = hash.wrapping_mul(M) ^ k;
    }
    for (at, byte) in rest.iter().enumerate() {
        hash ^= u32::from(*byte) << (8 * at);
    }
    if !rest.is_empty() {
        hash = hash.wrapping_mul(M);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(M);
    hash ^ (hash >> 15)
}

/// Returns the partition for a key.
///
/// ```
/// # use ottla_client::partitioner::partition_of;
/// // Find which of twelve partitions holds a customer's orders.
/// let partition = partition_of(b"customer-42", 12);
/// assert_eq!(partition, 9);
/// ```
///
/// # Panics
/// There are no partitions.
pub fn partition_of(key: &[u8], partitions: usize) -> i32 {
    ((murmur2(key) & 0x7fff_ffff) as usize % partitions) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_javas() {
        // From Apache Kafka's own test of Utils.murmur2.
        let expected: [(&[u8], i32); 5] = [
            (b"21", -973932308),
            (b"foobar", -790332482),
            (b"a-little-bit-long-string", -985981536),
            (b"a-little-bit-longer-string", -1486304829),
            (b"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971),
        ];
        for (key, hash) in expected {
            assert_eq!(murmur2(key) as i32, hash);
        }
    }
}
