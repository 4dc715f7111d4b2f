//! Commands that an operator gives to a source. They run in the worker that gets the request, which has the passwords.

use futures_util::future::BoxFuture;
use serde_json::Value as Json;

use crate::{Context, Result, transforms::Chain};

pub(crate) type Handler = Box<dyn Fn(Command) -> BoxFuture<'static, Result<Outcome>> + Send + Sync>;

/// A configured connector, as a command sees it.
#[non_exhaustive]
pub struct Instance {
    /// The full name of its class.
    pub class: String,
    /// What its first task would be started with. Warnings go nowhere.
    pub context: Context,
    /// Its transforms.
    pub transforms: Chain,
}

impl Instance {
    /// Whether this is a sink that reads the topic.
    pub fn reads(&self, topic: &str) -> bool {
        self.context.reads(topic)
    }
}

/// A request to `/connectors/NAME/COMMAND`.
#[non_exhaustive]
pub struct Command {
    /// The connector in the path.
    pub source: Instance,

    /// The worker's sinks, as far as their configurations can be used.
    pub sinks: Vec<Instance>,
    /// The body.
    pub body: Json,
}

/// The result of a command. If it has offsets or additions, the worker stores them and restarts the source's tasks.
#[derive(Default)]
#[non_exhaustive]
pub struct Outcome {
    /// The body of the response.
    pub response: Json,
    /// Partitions with their offsets, which pass a request on to the tasks. Tasks may be running, so the partitions must be new.
    pub offsets: Vec<(Json, Json)>,
    /// Items to add to list settings, each with the name of its setting.
    pub additions: Vec<(&'static str, String)>,
}
