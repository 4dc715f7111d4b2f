//! The S3 sink's objects in Avro and Parquet.

mod avro;
mod columns;
mod conversion;
mod parquet;

use ottla_connect::{
    Result,
    connectors::{Container, FileWriter},
    data::{Schema, Value},
};

use self::conversion::{file_schema, file_value};

pub(crate) fn new_file(container: Container, schema: &Schema) -> Result<Box<dyn FileWriter>> {
    let converted = file_schema(schema)?;
    let file: Box<dyn FileWriter> = match container {
        Container::Avro(codec) => Box::new(avro::AvroFile::new(&converted, codec)?),
        Container::Parquet(codec) => Box::new(parquet::ParquetFile::new(&converted, codec)?),
    };
    Ok(Box::new(Converting { schema: schema.clone(), file }))
}

/// Takes values of `schema`, and converts them to the types that `file` has.
struct Converting {
    schema: Schema,
    file: Box<dyn FileWriter>,
}

impl FileWriter for Converting {
    fn push(&mut self, value: &Value) -> Result<usize> {
        self.file.push(&file_value(&self.schema, value)?)
    }

    fn finish(self: Box<Self>) -> Result<Vec<u8>> {
        self.file.finish()
    }
}
