//! `ottla consume --schema`: turns keys and values into JSON by the schemas that they name.

use clap::Args;
use ottla_cli_common::{Connect, Failure, locate::Locate};
use ottla_client::{TokioEnv, consumer::ConsumerRecord};
use ottla_serde::{Deserializer, Error, Part};

#[derive(Args)]
pub(super) struct DecoderArguments {
    /// Prints each value as JSON, decoded by the schema that it was written with.
    #[arg(long)]
    schema: bool,
    /// Does the same for each key.
    #[arg(long)]
    key_schema: bool,
    /// Prints a key or value that cannot be decoded as it is, instead of stopping.
    #[arg(long)]
    keep_undecoded: bool,
    #[command(flatten)]
    locate: Locate,
}

pub(super) struct Decoder {
    deserializer: Deserializer,
    parts: Vec<Part>,
    keeps_undecoded: bool,
}

impl Decoder {
    /// Returns `None` if no schema is asked for.
    pub(super) async fn of(
        env: &TokioEnv,
        connect: &Connect,
        arguments: &DecoderArguments,
    ) -> Result<Option<Decoder>, Failure> {
        let parts: Vec<Part> = arguments
            .key_schema
            .then_some(Part::Key)
            .into_iter()
            .chain(arguments.schema.then_some(Part::Value))
            .collect();
        if parts.is_empty() {
            return Ok(None);
        }
        Ok(Some(Decoder {
            deserializer: Deserializer::new(arguments.locate.client(env, connect).await?),
            parts,
            keeps_undecoded: arguments.keep_undecoded,
        }))
    }

    pub(super) async fn decode(&self, record: &ConsumerRecord) -> Result<ConsumerRecord, Failure> {
        let mut decoded = record.clone();
        for part in &self.parts {
            let (name, bytes) =
                if *part == Part::Key { ("key", &mut decoded.key) } else { ("value", &mut decoded.value) };
            match self.deserializer.json(record, *part).await {
                Err(e @ (Error::Data(_) | Error::Schema(_) | Error::Registry(40403, _)))
                    if !self.keeps_undecoded =>
                {
                    let ConsumerRecord { topic, partition, offset, .. } = record;
                    return Err(format!("the {name} at offset {offset} of {topic}-{partition} cannot be decoded: {e}. --keep-undecoded prints it as it is").into());
                }
                Err(Error::Data(_) | Error::Schema(_) | Error::Registry(40403, _)) => {}
                json => {
                    *bytes = json?.map(Into::into);
                    decoded.headers.retain(|(name, _)| name != part.header());
                }
            }
        }
        Ok(decoded)
    }
}
