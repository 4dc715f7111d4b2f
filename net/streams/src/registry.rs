//! Keys and values whose schemas are in a schema registry.

use std::{marker::PhantomData, sync::Arc, time::Duration};

use futures_util::FutureExt;
use ottla_client::{Env, Str, TokioEnv};
use ottla_serde::{Deserializer, Part, RegistryClient, Serializer};
use serde::{Serialize, de::DeserializeOwned};

use crate::{BoxError, DecodeError, Format};

/// The [`Format`] of Avro, Protobuf and JSON Schema records in Confluent's framing.
///
/// It fetches each schema once. While the registry is unreachable, the task that needs a new schema waits.
pub struct Registered<T, E: Env = TokioEnv> {
    env: E,
    topic: Str,
    part: Part,
    deserializer: Arc<Deserializer<E>>,
    serializer: Option<Serializer>,
    of: PhantomData<fn() -> T>,
}

impl<T, E: Env> Registered<T, E> {
    /// Reads the keys or values of a topic, whichever schemas they name.
    pub fn new(registry: &RegistryClient<E>, topic: &str, part: Part) -> Registered<T, E> {
        let deserializer = Arc::new(Deserializer::new(registry.clone()));
        Registered {
            env: registry.env().clone(),
            topic: topic.into(),
            part,
            deserializer,
            serializer: None,
            of: PhantomData,
        }
    }

    /// Also writes them, with this serializer's schema.
    pub fn writing(self, serializer: Serializer) -> Registered<T, E> {
        Registered { serializer: Some(serializer), ..self }
    }
}

impl<T: Serialize + DeserializeOwned + 'static, E: Env> Format<T> for Registered<T, E> {
    fn decode(&self, bytes: Option<&[u8]>) -> Result<T, DecodeError> {
        let Some(bytes) = bytes else {
            return serde_json::from_value(serde_json::Value::Null)
                .map_err(|error| DecodeError::Invalid(error.into()));
        };
        match self.deserializer.bytes(&self.topic, self.part, bytes).now_or_never() {
            Some(Ok(value)) => return Ok(value),
            Some(Err(error)) if !error.is_retriable() => return Err(DecodeError::Invalid(error.into())),
            Some(Err(_)) | None => {}
        }
        let (env, deserializer, topic, part, bytes) =
            (self.env.clone(), self.deserializer.clone(), self.topic.clone(), self.part, bytes.to_vec());
        Err(DecodeError::Pending(Box::pin(async move {
            loop {
                match deserializer.bytes::<serde::de::IgnoredAny>(&topic, part, &bytes).await {
                    Err(error) if error.is_retriable() => {
                        tracing::warn!("a record of {topic} waits for its schema: {error}")
                    }
                    fetched => return Ok(fetched.map(drop)?),
                }
                env.sleep(Duration::from_secs(1)).await;
            }
        })))
    }

    fn encode(&self, value: &T, out: &mut Vec<u8>) -> Result<bool, BoxError> {
        let serializer = self
            .serializer
            .as_ref()
            .ok_or("its format has no schema to write with: call Registered::writing")?;
        out.extend_from_slice(&serializer.serialize(value)?);
        Ok(true)
    }
}
