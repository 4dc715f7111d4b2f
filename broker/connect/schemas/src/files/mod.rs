//! The S3 sink's objects in Avro and Parquet.

mod avro;
mod columns;
mod parquet;

use ottla_connect::{
    Result,
    connectors::{Container, FileWriter},
    data::Schema,
};

pub(crate) fn new_file(container: Container, schema: &Schema) -> Result<Box<dyn FileWriter>> {
    Ok(match container {
        Container::Avro(codec) => Box::new(avro::AvroFile::new(schema, codec)?),
        Container::Parquet(codec) => Box::new(parquet::ParquetFile::new(schema, codec)?),
    })
}
