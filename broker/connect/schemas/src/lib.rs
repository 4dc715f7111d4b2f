//! Converters for Avro, Protobuf and JSON Schema, under the class names of Confluent's.
//!
//! A format translates schemas in both directions. Values pass through JSON, which `ottla-serde` encodes and decodes.

#![forbid(unsafe_code)]

mod avro;
mod converter;
mod decimals;
mod files;
mod json_schema;
mod names;
mod numbers;
mod protobuf;
#[cfg(feature = "real")]
#[doc(hidden)]
pub mod real;

use ottla_client::Env;
use ottla_connect::data::temporal as times;
use ottla_connect::{Plugins, WorkerConfig, connectors::s3_sink_with};
use ottla_schema::SchemaType;

/// The deepest schema that is translated. What is below, or recursive, is read as JSON text.
const DEPTH_MAX: usize = 32;
/// The most types of a schema that is read. Named types can be used so often that their number explodes.
const TYPES_MAX: usize = 50_000;

/// Adds the three converters.
pub fn register<E: Env>(plugins: &mut Plugins, env: &E) {
    for (class, format) in [
        ("avro.Avro", SchemaType::Avro),
        ("protobuf.Protobuf", SchemaType::Protobuf),
        ("json.JsonSchema", SchemaType::Json),
    ] {
        let env = env.clone();
        plugins.add_remote_converter(
            &format!("io.confluent.connect.{class}Converter"),
            converter::settings(),
            move |config| converter::RegistryConverter::new(&env, format, config),
        );
    }
}

/// Adds `S3SinkConnector` with `AvroFormat` and `ParquetFormat`, in place of the one without them.
pub fn register_s3_sink<E: Env>(plugins: &mut Plugins, env: &E, config: &WorkerConfig) {
    plugins.add_connector(s3_sink_with(env, &config.file_roots(), Some(files::new_file)));
}

/// The schema of a value that Connect's types cannot describe.
fn json_text() -> ottla_connect::data::Schema {
    ottla_connect::data::Schema::logical(ottla_connect::data::Kind::String, "io.debezium.data.Json")
        .optional()
}

#[cfg(test)]
mod tests;
