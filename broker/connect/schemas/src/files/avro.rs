//! An Avro object container file. Its records are encoded as `AvroConverter` encodes them.

use std::io::{self, Write as _};

use flate2::{Compression, write::DeflateEncoder};
use ottla_connect::{
    Error, Result,
    connectors::{Codec, FileWriter},
    data::{Schema, Value},
};
use ottla_schema::SchemaType;
use ottla_serde::Serializer;

use crate::{avro::write_with, converter::dialect, names::with_identifiers, times::Temporal};

const BLOCK_BYTES: usize = 64 << 10;
/// The magic byte and the schema id, which a serializer puts before each record.
const PREFIX_BYTES: usize = 5;

pub(super) struct AvroFile {
    text: String,
    schema: Schema,
    serializer: Serializer,
    codec: Codec,
    /// The number of records and the bytes of each block.
    blocks: Vec<(usize, Vec<u8>)>,
    json: Vec<u8>,
}

impl AvroFile {
    pub(super) fn new(schema: &Schema, codec: Codec) -> Result<AvroFile> {
        // A null value is a tombstone, so the outermost type is never optional.
        let schema = Schema { is_optional: false, ..with_identifiers(schema) };
        // With the logical type, the serializer would take a date after the year 9999 for a mistake.
        let plain = write_with(&schema, |_| None)?;
        let parsed = ottla_schema::Schema::parse(SchemaType::Avro, &plain, &[]).map_err(Error::record)?;
        let serializer = Serializer::new(1, &parsed).map_err(Error::record)?;
        let text = write_with(&schema, Temporal::of)?;
        Ok(AvroFile { text, schema, serializer, codec, blocks: Vec::new(), json: Vec::new() })
    }

    /// The marker between blocks. It is derived from all records, so none of them holds it by accident.
    fn sync_marker(&self) -> Vec<u8> {
        let mut crc = crc32fast::Hasher::new();
        self.blocks.iter().for_each(|(_, block)| crc.update(block));
        (0..4)
            .flat_map(|round| {
                crc.update(&[round]);
                crc.clone().finalize().to_be_bytes()
            })
            .collect()
    }
}

impl FileWriter for AvroFile {
    fn push(&mut self, value: &Value) -> Result<usize> {
        self.json.clear();
        dialect(SchemaType::Avro).write(Some(&self.schema), value, &mut self.json)?;
        let record = self.serializer.serialize_text(&self.json).map_err(Error::record)?;
        match self.blocks.last_mut().filter(|(_, block)| block.len() < BLOCK_BYTES) {
            Some((count, block)) => {
                *count += 1;
                block.extend_from_slice(&record[PREFIX_BYTES..]);
            }
            None => self.blocks.push((1, record[PREFIX_BYTES..].to_vec())),
        }
        Ok(record.len())
    }

    fn finish(self: Box<Self>) -> Result<Vec<u8>> {
        let marker = self.sync_marker();
        let codec = match self.codec {
            Codec::Deflate => "deflate",
            Codec::Snappy => "snappy",
            _ => "null",
        };
        let mut out = b"Obj\x01".to_vec();
        put_count(2, &mut out);
        for text in ["avro.schema", &self.text, "avro.codec", codec] {
            put_bytes(text.as_bytes(), &mut out);
        }
        put_count(0, &mut out);
        out.extend_from_slice(&marker);
        for (count, block) in self.blocks {
            put_count(count, &mut out);
            put_bytes(&compress(self.codec, block).map_err(Error::task)?, &mut out);
            out.extend_from_slice(&marker);
        }
        Ok(out)
    }
}

fn compress(codec: Codec, block: Vec<u8>) -> io::Result<Vec<u8>> {
    match codec {
        Codec::Deflate => {
            let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
            encoder.write_all(&block)?;
            encoder.finish()
        }
        Codec::Snappy => {
            let mut compressed = snap::raw::Encoder::new().compress_vec(&block)?;
            compressed.extend(crc32fast::hash(&block).to_be_bytes());
            Ok(compressed)
        }
        _ => Ok(block),
    }
}

/// Avro's long is a zigzag varint.
fn put_count(count: usize, out: &mut Vec<u8>) {
    prost_reflect::prost::encoding::encode_varint(2 * count as u64, out);
}

fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    put_count(bytes.len(), out);
    out.extend_from_slice(bytes);
}
