//! Reads the SCRAM credentials in Apache Kafka's metadata log and its snapshots (KIP-900).

use std::collections::BTreeMap;

use ottla_client::{Bytes, security::Scram};
use ottla_core::record::{
    batch::{batches, records},
    retain::plain,
};
use ottla_net::wire::{DecodeError, Reader};
use ottla_security::sasl::Credential;

/// The types of Kafka's records that set and remove a credential.
const SET: u32 = 11;
const REMOVE: u32 = 22;
/// The version of the frame around each record.
const FRAME: u32 = 1;

/// The credentials after some of Kafka's metadata records.
#[derive(Default)]
pub struct KafkaUsers(BTreeMap<String, BTreeMap<Scram, Credential>>);

impl KafkaUsers {
    /// Replays a snapshot, or a segment from the offset `from` on. Returns the offset after its last whole batch, and whether
    /// the file ends there. A running Kafka may be writing its last segment.
    ///
    /// # Errors
    /// The file is corrupt, or is not Kafka's metadata.
    pub fn replay(&mut self, file: &[u8], from: i64) -> Result<(i64, bool), String> {
        let (mut next, mut length) = (from, 0);
        for (at, batch) in batches(file) {
            let first = batch.base_offset().0;
            if !batch.is_intact() {
                return Err(format!("the batch at offset {first} is corrupt"));
            }
            (next, length) = (next.max(batch.last_offset().0 + 1), at + batch.size().unwrap_or(0));
            let bytes = plain(&batch).map_err(|why| format!("the batch at offset {first}: {why}"))?;
            for record in
                records(&bytes).filter(|record| !batch.is_control() && first + record.offset_delta >= from)
            {
                let value = Bytes::copy_from_slice(record.value.unwrap_or_default());
                if !self.apply(Reader::new(value, true)).unwrap_or(false) {
                    return Err(format!(
                        "the batch at offset {first} has a record that is not Kafka's metadata"
                    ));
                }
            }
        }
        Ok((next, file[length..].iter().all(|byte| *byte == 0)))
    }

    /// Returns whether the record has the form of Kafka's.
    fn apply(&mut self, mut record: Reader) -> Result<bool, DecodeError> {
        let (frame, kind, version) = (record.uvarint()?, record.uvarint()?, record.uvarint()?);
        if frame != FRAME || ![SET, REMOVE].contains(&kind) {
            return Ok(frame == FRAME);
        }
        let name = record.string()?.to_string();
        let Some(scram) = Scram::from_code(record.i8()?).filter(|_| version == 0) else { return Ok(false) };
        if kind == REMOVE {
            self.0.entry(name).or_default().remove(&scram);
            return Ok(true);
        }
        let (salt, keys) = (record.bytes()?, [record.bytes()?, record.bytes()?].concat());
        let credential = Credential::of_keys(scram, &keys, &salt, record.i32()? as u32);
        Ok(credential.map(|credential| self.0.entry(name).or_default().insert(scram, credential)).is_some())
    }

    /// The users that have a credential.
    pub fn into_users(mut self) -> BTreeMap<String, BTreeMap<Scram, Credential>> {
        self.0.retain(|_, credentials| !credentials.is_empty());
        self.0
    }
}

#[cfg(test)]
mod tests {
    use ottla_core::record::{BatchBuilder, Codec};

    use super::*;

    fn set(name: u8, salt: u8) -> Vec<u8> {
        [&[1, SET as u8, 0, 2, name, 1, 2, salt][..], &[33; 33], &[33; 33], &4096i32.to_be_bytes(), &[0]]
            .concat()
    }

    fn file(values: &[Vec<u8>]) -> Vec<u8> {
        let mut batch = BatchBuilder::new(Codec::None);
        values.iter().for_each(|value| batch.push(0, None, Some(value), &[]));
        batch.build().to_vec()
    }

    #[test]
    fn the_last_record_of_a_user_counts() {
        let remove = vec![1, REMOVE as u8, 0, 2, b'b', 1, 0];
        let log = file(&[set(b'x', 1), set(b'a', 1), set(b'b', 1), vec![1, 20, 0, 0], set(b'a', 2), remove]);
        let mut found = KafkaUsers::default();
        assert_eq!(found.replay(&[&log[..], &log[..30]].concat(), 1), Ok((6, false)));
        let users = found.into_users();
        assert_eq!(Vec::from_iter(users.keys()), ["a"]);
        assert_eq!(users["a"][&Scram::Sha256].salt_and_keys().0, [2]);
    }

    #[test]
    fn other_records_and_corruption_are_refused() {
        let replay = |file: &[u8]| KafkaUsers::default().replay(file, 0).unwrap_err();
        assert!(replay(&file(&[b"an order".to_vec()])).contains("not Kafka's metadata"));
        let mut corrupt = file(&[set(b'a', 1)]);
        corrupt[80] ^= 1;
        assert!(replay(&corrupt).contains("corrupt"));
    }
}
