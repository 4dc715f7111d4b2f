//! What consumers must get: a list of the acknowledged writes. It knows nothing of manifests or restore points.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{Client, producer::ProducerRecord};
use ottla_core::collect::FromItems;
use ottla_sim::SimEnv;

use crate::{cluster::eventually, logs::read};

pub(super) type Place = (&'static str, i32);

pub(super) const TIERED: Place = ("events", 0);
pub(super) const PLAIN: Place = ("plain", 0);
pub(super) const TABLE: Place = ("table", 0);
/// The partitions without compaction. Those of `sole` and `single` have one replica, with and without tiering.
pub(super) const LOGS: [Place; 6] = [TIERED, PLAIN, ("sole", 0), ("sole", 1), ("single", 0), ("single", 1)];
/// Each transaction sets this key of the table, so the table shows which was the last.
pub(super) const LAST: u64 = 0;

/// A record. All records of a transaction have its number as their value.
#[derive(Clone, Copy)]
pub(super) struct Write {
    pub(super) place: Place,
    pub(super) number: u64,
    pub(super) key: u64,
    pub(super) is_tombstone: bool,
}

impl Write {
    pub(super) fn record(&self) -> ProducerRecord {
        let record =
            ProducerRecord::new(self.place.0, format!("{:<200}", self.number)).with_key(self.key.to_string());
        ProducerRecord {
            partition: Some(self.place.1),
            value: record.value.filter(|_| !self.is_tombstone),
            ..record
        }
    }
}

#[derive(Default)]
pub(super) struct Model {
    pub(super) writes: Vec<Write>,
}

/// The key and the value of each committed record.
async fn consume(client: &Client<SimEnv>, (topic, index): Place) -> Result<Vec<(u64, Option<u64>)>, String> {
    let number = |bytes: Option<&[u8]>| str::from_utf8(bytes?).ok()?.trim().parse().ok();
    let records = eventually(client.env(), async || read(client, topic, index, true).await).await;
    let records = records.map_err(|why| why.replace("STUCK", "BACKUP-1"))?;
    Ok(records
        .iter()
        .map(|record| (number(record.key.as_deref()).unwrap_or(u64::MAX), number(record.value.as_deref())))
        .collect())
}

fn table(records: impl IntoIterator<Item = (u64, Option<u64>)>) -> Vec<(u64, Option<u64>)> {
    BTreeMap::from_items(records).into_iter().filter(|(_, value)| value.is_some()).collect()
}

impl Model {
    fn records(&self, place: Place) -> Vec<(u64, Option<u64>)> {
        self.writes
            .iter()
            .filter(|write| write.place == place)
            .map(|write| (write.key, (!write.is_tombstone).then_some(write.number)))
            .collect()
    }

    /// BACKUP-1: consumers get exactly the acknowledged records, and the table's latest values.
    pub(super) async fn check(&self, client: &Client<SimEnv>) -> Result<(), String> {
        for place in LOGS.into_iter().chain([TABLE]) {
            let both = [consume(client, place).await?, self.records(place)];
            let [found, expected] = if place == TABLE { both.map(table) } else { both };
            if found != expected {
                let at = found.iter().zip(&expected).take_while(|(a, b)| a == b).count();
                return Err(format!(
                    "BACKUP-1: {}-{} has {} records for {}, and {:?} in place of {:?}",
                    place.0,
                    place.1,
                    found.len(),
                    expected.len(),
                    found.get(at),
                    expected.get(at)
                ));
            }
        }
        Ok(())
    }

    /// Forgets the writes that a restore lacks. BACKUP-2: none is from `safe` or earlier, and none is a part of a transaction.
    pub(super) async fn accept_restore(&mut self, client: &Client<SimEnv>, safe: u64) -> Result<(), String> {
        let mut ends = BTreeMap::new();
        for place in LOGS.into_iter().chain([TABLE]) {
            ends.insert(
                place,
                consume(client, place).await?.iter().filter_map(|(_, value)| *value).max().unwrap_or(0),
            );
        }
        let lost = BTreeSet::from_items(
            self.writes.extract_if(.., |write| write.number > ends[&write.place]).map(|write| write.number),
        );
        if let Some(number) = lost.first().filter(|number| **number <= safe) {
            return Err(format!(
                "BACKUP-2: the restore lacks write {number}, which health had called restorable"
            ));
        }
        match self.writes.iter().find(|write| lost.contains(&write.number)) {
            Some(write) => {
                Err(format!("BACKUP-2: {} shows a part of transaction {}", write.place.0, write.number))
            }
            None => Ok(()),
        }
    }
}
