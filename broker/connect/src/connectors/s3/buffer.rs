//! The records of one partition that are not in the store yet.

use std::{collections::BTreeMap, io::Write};

use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use ottla_base::env::Env;

use super::container::FileWriter;
use super::format::{Format, Lines};
use crate::Result;
use crate::{Error, data::Data};

/// What an object counts besides its lines, so that many small ones fill the buffer too.
const OBJECT_OVERHEAD_BYTES: usize = 256;
/// The bytes that are compressed before other tasks get a turn.
const COMPRESSED_AT_ONCE: usize = 128 << 10;

pub(super) struct Buffer {
    pub(super) first_offset: i64,
    /// The time of the first record.
    pub(super) first_time_ms: i64,
    /// When that record came.
    pub(super) began_ms: i64,
    /// The period of the schedule in which that record came.
    pub(super) period: Option<i64>,
    pub(super) records: usize,
    pub(super) bytes: usize,
    /// By folder and by header, since the rows of one CSV object need the same columns.
    objects: BTreeMap<String, BTreeMap<Vec<u8>, Object>>,
}

struct Object {
    /// The key without its extension.
    stem: String,
    values: Vec<u8>,

    /// Takes the values instead, if the format is a container.
    file: Option<Box<dyn FileWriter>>,
    keys: Vec<u8>,
}

impl Object {
    /// Returns the size of what was added.
    fn push(&mut self, lines: &Lines, data: &Data) -> Result<usize> {
        let bytes = match &mut self.file {
            Some(file) => file.push(&data.value)?,
            None => {
                self.values.extend_from_slice(&lines.value);
                lines.value.len()
            }
        };
        self.keys.extend_from_slice(&lines.key);
        Ok(bytes + lines.key.len())
    }
}

impl Buffer {
    pub(super) fn new(first_offset: i64, first_time_ms: i64, began_ms: i64, period: Option<i64>) -> Buffer {
        Buffer {
            first_offset,
            first_time_ms,
            began_ms,
            period,
            records: 0,
            bytes: 0,
            objects: BTreeMap::new(),
        }
    }

    /// Adds a record. `stem` is called if it starts an object. After an error, nothing has changed.
    pub(super) fn add(
        &mut self,
        folder: &str,
        lines: &Lines,
        data: &Data,
        format: &Format,
        stem: impl FnOnce() -> Result<String>,
    ) -> Result<()> {
        match self.objects.get_mut(folder).and_then(|objects| objects.get_mut(&lines.header)) {
            Some(object) => self.bytes += object.push(lines, data)?,
            None => {
                let mut object = Object {
                    stem: stem()?,
                    values: lines.header.clone(),
                    file: format.new_file(data)?,
                    keys: Vec::new(),
                };
                self.bytes += object.push(lines, data)?
                    + OBJECT_OVERHEAD_BYTES
                    + 2 * (object.stem.len() + lines.header.len());
                self.objects.entry(folder.to_owned()).or_default().insert(lines.header.clone(), object);
            }
        }
        self.records += 1;
        Ok(())
    }

    /// Returns the keys and the contents of the objects.
    pub(super) async fn finish(self, env: &impl Env, format: &Format) -> Result<Vec<(String, Bytes)>> {
        let [of_values, of_keys] = format.extensions();
        let mut plain = Vec::new();
        let mut finished = Vec::new();
        for Object { stem, values, file, keys } in self.objects.into_values().flat_map(BTreeMap::into_values)
        {
            let key = format!("{stem}{of_values}");
            match file {
                Some(file) => {
                    let body =
                        tokio::task::spawn_blocking(move || file.finish()).await.map_err(Error::task)??;
                    finished.push((key, Bytes::from(body)));
                }
                None => plain.push((key, values)),
            }
            plain.extend(format.has_keys.then(|| (format!("{stem}{of_keys}"), keys)));
        }

        for (key, body) in plain {
            let body = if format.is_compressed { compress(env, &body).await } else { body };
            finished.push((key, Bytes::from(body)));
        }
        Ok(finished)
    }
}

async fn compress(env: &impl Env, plain: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    for chunk in plain.chunks(COMPRESSED_AT_ONCE) {
        encoder.write_all(chunk).expect("memory accepts any bytes");
        env.yield_now().await;
    }
    encoder.finish().expect("memory accepts any bytes")
}
