//! The converters and transforms between a connector and its topics.

use std::sync::Arc;

use ottla_base::env::Env;
use ottla_client::{consumer::ConsumerRecord, producer::ProducerRecord};

use super::{Attempt, Report};
use crate::{
    Error, Result,
    common_settings::converter_of,
    converters::{AnyConverter, CLUSTER_ID, Converter, Part},
    data::{Data, Record, Str},
    transforms::Chain,
};

/// An error, and where it has occurred in the terms of Kafka Connect's dead letters.
pub(super) struct Fault {
    pub(super) stage: &'static str,
    pub(super) class: String,
    pub(super) error: Error,
}

pub(super) struct Pipeline {
    key: AnyConverter,
    value: AnyConverter,
    header: Box<dyn Converter>,
    /// Those of the three converters.
    classes: [String; 3],
    chain: Chain,
    report: Arc<Report>,
    /// Values are JSON without schemas. For a sink, it also means that their text can be passed through.
    is_plain_json: bool,
}

const KEY: usize = 0;
const VALUE: usize = 1;
const HEADER: usize = 2;

fn fault(classes: &[String; 3], part: usize) -> impl FnOnce(Error) -> Fault {
    move |error| {
        let (stage, name) =
            [("KEY_CONVERTER", "key"), ("VALUE_CONVERTER", "value"), ("HEADER_CONVERTER", "header")][part];
        let short = classes[part].rsplit('.').next().unwrap_or_default();
        Fault {
            stage,
            class: classes[part].clone(),
            error: error.within(format_args!("{name}.converter ({short})")),
        }
    }
}

impl Pipeline {
    pub(super) fn new<E: Env>(attempt: &Attempt<'_, E>) -> Result<Pipeline> {
        let plugins = &attempt.worker.plugins;
        let [key, value, header] = ["key", "value", "header"].map(|part| {
            let (class, mut settings) = converter_of(&attempt.worker.config, &attempt.config, part);
            settings.0.extend(attempt.worker.cluster_id.get().map(|id| (CLUSTER_ID.into(), id.clone())));
            (class, settings)
        });
        Ok(Pipeline {
            key: plugins.converters.make(&key.0, &key.1)?,
            value: plugins.converters.make(&value.0, &value.1)?,
            header: plugins.converter(&header.0, &header.1)?,
            is_plain_json: plugins
                .converters
                .find(&value.0)
                .is_some_and(|(class, _)| class.ends_with(".JsonConverter"))
                && value.1.is("schemas.enable", "false"),
            classes: [key.0, value.0, header.0],
            chain: Chain::new(plugins, &attempt.config)?,
            report: attempt.report.clone(),
        })
    }

    pub(super) fn for_sink(self, sink: &dyn crate::Sink) -> Pipeline {
        Pipeline {
            is_plain_json: self.is_plain_json && self.chain.is_empty() && sink.keeps_exact_json(),
            ..self
        }
    }

    pub(super) fn transform(&mut self, record: Record) -> Result<Option<Record>, Fault> {
        let is_truncate = !self.chain.is_empty()
            && record.value.name().ends_with("Envelope")
            && record.value.field("op").is_some_and(|op| op.value.as_str() == Some("t"));
        let truncated = is_truncate.then(|| record.topic.clone());
        let outcome = self.chain.apply(record);
        if let (Some(topic), Ok(None)) = (truncated, &outcome) {
            let warning =
                format!("a transform has dropped a truncate event of {topic}, so copies keep its old rows");
            self.report.warn(&format!("truncate {topic}"), Some(warning));
        }
        outcome.map_err(|error| Fault {
            stage: "TRANSFORMATION",
            class: self.chain.failed_class().into(),
            error,
        })
    }

    pub(super) async fn encode(&mut self, record: &Record) -> Result<ProducerRecord, Fault> {
        let header = |(name, data): &(Str, Data)| Ok((name.as_bytes().clone(), self.header.encode(data)?));
        Ok(ProducerRecord {
            headers: record
                .headers
                .iter()
                .map(header)
                .collect::<Result<_>>()
                .map_err(fault(&self.classes, HEADER))?,
            key: self.key.encode(&record.topic, &record.key).await.map_err(fault(&self.classes, KEY))?,
            value: self
                .value
                .encode(&record.topic, &record.value)
                .await
                .map_err(fault(&self.classes, VALUE))?,
            topic: String::from(&*record.topic),
            partition: record.partition,
            timestamp: record.timestamp,
        })
    }

    pub(super) async fn decode(&mut self, record: &ConsumerRecord) -> Result<Record, Fault> {
        let mut headers = Vec::with_capacity(record.headers.len());
        for (name, value) in &record.headers {
            let value = value
                .as_ref()
                .map(|value| self.header.decode(value))
                .transpose()
                .map_err(fault(&self.classes, HEADER))?;
            let name = name.clone().try_into().unwrap_or_else(|_| Str::from(&*String::from_utf8_lossy(name)));
            headers.push((name, value.unwrap_or_default()));
        }
        let key = self.key.decode(record, Part::Key).await.map_err(fault(&self.classes, KEY))?;
        let (value, exact_json) = match self.value.decode(record, Part::Value).await {
            Ok(data) if self.is_plain_json && crate::json::has_float(&data.value) => {
                (data, record.value.clone())
            }
            Ok(data) => (data, None),
            Err(_)
                if self.is_plain_json
                    && let Some(value) =
                        record.value.as_deref().and_then(crate::json::read_with_long_numbers) =>
            {
                (Data::schemaless(value), record.value.clone())
            }
            Err(error) => return Err(fault(&self.classes, VALUE)(error)),
        };
        Ok(Record {
            key,
            value,
            exact_json,
            topic: record.topic.clone(),
            partition: Some(record.partition),
            offset: Some(record.offset),
            timestamp: Some(record.timestamp).filter(|time| 0 <= *time),
            headers,
        })
    }
}
