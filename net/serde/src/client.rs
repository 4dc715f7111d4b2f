//! The calls of a registry's REST API.

use std::{collections::BTreeSet, fmt, sync::Arc};

use ottla_client::{Env, TokioEnv};
use ottla_http::Method;
use ottla_schema::{Import, Reference, Schema, SchemaType, limits::REFERENCES_MAX};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::{Error, Result, connection::Connection, wire::SchemaId};

/// A schema as it is sent to a registry.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct Definition {
    /// Its language.
    pub schema_type: SchemaType,
    /// Its text.
    pub schema: String,
    /// The registered schemas that it uses.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    /// Properties and tags.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Value>,
    /// Rules for Confluent's clients.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Value>,
}

impl Definition {
    /// A schema without references.
    pub fn new(schema_type: SchemaType, schema: &str) -> Definition {
        Definition { schema_type, schema: schema.into(), ..Definition::default() }
    }

    /// Adds a reference. The version -1 stands for the latest.
    #[must_use]
    pub fn with_reference(mut self, name: &str, subject: &str, version: i32) -> Definition {
        self.references.push(Reference { name: name.into(), subject: subject.into(), version });
        self
    }
}

/// A version of a subject. What a registry leaves out of a response is zero or empty.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Registered {
    /// The subject, with its context.
    pub subject: String,
    /// The version within the subject.
    pub version: i32,
    /// The id that records carry.
    pub id: i32,
    /// The schema.
    #[serde(flatten)]
    pub definition: Definition,
    /// Whether the version is soft-deleted.
    pub deleted: bool,
}

impl Registered {
    /// The context's prefix in the subject, such as `:.staging:`. It is empty for the default context.
    pub fn context(&self) -> &str {
        &self.subject
            [..self.subject.strip_prefix(":.").and_then(|rest| rest.find(':')).map_or(0, |end| end + 3)]
    }

    /// The references, each with the context in its subject.
    pub fn references(&self) -> impl DoubleEndedIterator<Item = Reference> {
        self.definition.references.iter().map(|reference| {
            let context = if reference.subject.starts_with(":.") { "" } else { self.context() };
            Reference {
                subject: format!("{context}{}", reference.subject.trim_start_matches(":.:")),
                ..reference.clone()
            }
        })
    }
}

/// A subject as it stands in a path or a query.
pub fn escaped(subject: &str) -> impl fmt::Display {
    const SPECIAL: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    utf8_percent_encode(subject, SPECIAL)
}

/// A handle to a schema registry. Clones are cheap.
///
/// Each call tries every configured instance once, and returns [`Error::Unreachable`] or the registry's refusal if it fails.
#[derive(Clone)]
pub struct RegistryClient<E: Env = TokioEnv> {
    env: E,
    connection: Arc<Connection>,
}

impl RegistryClient {
    /// Creates a client on the current tokio runtime from a comma-separated list of URLs.
    pub fn to(urls: &str) -> Result<RegistryClient> {
        RegistryClient::with([("schema.registry.url", urls)])
    }

    /// The same with the properties of [`new`](Self::new).
    pub fn with(
        properties: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
    ) -> Result<RegistryClient> {
        let env = TokioEnv::current().ok_or_else(|| {
            Error::Config("a client needs tokio's runtime: call it inside #[tokio::main]".into())
        })?;
        RegistryClient::new(env, properties)
    }
}

impl<E: Env> RegistryClient<E> {
    /// Reads `schema.registry.url`, `basic.auth.user.info` or `bearer.auth.token`, and `schema.registry.ssl.*`. Without the
    /// latter, `ssl.*` applies.
    pub fn new(
        env: E,
        properties: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
    ) -> Result<RegistryClient<E>> {
        let all: Vec<_> = properties.into_iter().collect();
        let all = all.iter().map(|(key, value)| (key.as_ref(), value.as_ref()));
        let own = all.clone().filter_map(|(key, value)| Some((key.strip_prefix("schema.registry.")?, value)));
        let has_own_tls = own.clone().any(|(key, _)| key.starts_with("ssl."));
        let properties =
            all.filter(|(key, _)| !(has_own_tls && key.starts_with("ssl."))).chain(own).collect();
        Ok(RegistryClient {
            connection: Connection::new(&env, &properties).map_err(Error::Config)?.into(),
            env,
        })
    }

    /// The environment that provides its clock and network.
    pub fn env(&self) -> &E {
        &self.env
    }

    /// Makes any call of the API. Subjects in `path` have to be [`escaped`].
    pub async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<T> {
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let response = Box::pin(self.connection.send(&self.env, method, path, body.into())).await?;
        serde_json::from_slice(if response.is_empty() { b"null" } else { &response })
            .map_err(|e| Error::Config(format!("the response is not that of a schema registry: {e}")))
    }

    /// Registers a schema, or finds that the subject has it already.
    pub async fn register(&self, subject: &str, definition: &Definition) -> Result<Registered> {
        let stored: Registered = self
            .call(Method::POST, &format!("/subjects/{}/versions", escaped(subject)), Some(json!(definition)))
            .await?;
        // Older registries respond with the id alone.
        if stored.definition.schema.is_empty() {
            self.look_up(subject, definition).await
        } else {
            Ok(Registered { subject: subject.into(), ..stored })
        }
    }

    /// Finds a schema in a subject, without registering it.
    pub async fn look_up(&self, subject: &str, definition: &Definition) -> Result<Registered> {
        self.call(Method::POST, &format!("/subjects/{}", escaped(subject)), Some(json!(definition))).await
    }

    /// The reasons why a subject would refuse a schema. Empty if it would accept it.
    pub async fn check(&self, subject: &str, definition: &Definition) -> Result<Vec<String>> {
        let path = format!("/compatibility/subjects/{}/versions?verbose=true", escaped(subject));
        let verdict: Value = self.call(Method::POST, &path, Some(json!(definition))).await?;
        let messages = Vec::deserialize(&verdict["messages"]).ok().filter(|messages| !messages.is_empty());
        Ok(if verdict["is_compatible"] == true {
            Vec::new()
        } else {
            messages.unwrap_or_else(|| vec!["the registry gives no reason".into()])
        })
    }

    /// The latest live version of a subject.
    pub async fn latest(&self, subject: &str) -> Result<Registered> {
        self.call(Method::GET, &format!("/subjects/{}/versions/latest", escaped(subject)), None).await
    }

    /// A version of a subject, even if it is soft-deleted.
    pub async fn version(&self, subject: &str, version: i32) -> Result<Registered> {
        self.call(
            Method::GET,
            &format!("/subjects/{}/versions/{version}?deleted=true", escaped(subject)),
            None,
        )
        .await
    }

    /// The schema that a record names. `subject` selects the context, and may be empty.
    pub async fn by_id(&self, id: SchemaId, subject: &str) -> Result<Registered> {
        match id {
            SchemaId::Id(id) => Ok(Registered {
                id,
                ..self
                    .call(Method::GET, &format!("/schemas/ids/{id}?subject={}", escaped(subject)), None)
                    .await?
            }),
            SchemaId::Guid(guid) => {
                self.call(Method::GET, &format!("/schemas/guids/{guid}?referenceFormat=qualified"), None)
                    .await
            }
        }
    }

    /// Fetches all that a schema refers to, and parses it.
    pub async fn resolve(&self, root: &Registered) -> Result<Schema> {
        let (mut imports, mut names) = (Vec::new(), BTreeSet::new());
        // A reference comes up twice: to be fetched, and with its text after those that it needs.
        let mut stack: Vec<(Reference, Option<Arc<str>>)> =
            root.references().rev().map(|reference| (reference, None)).collect();
        while let Some((reference, text)) = stack.pop() {
            if let Some(text) = text {
                imports.push(Import { name: reference.name, text });
            } else if REFERENCES_MAX < names.len() {
                return Err(Error::schema(format_args!("it has more than {REFERENCES_MAX} references")));
            } else if names.insert(reference.name.clone()) {
                let target = self.version(&reference.subject, reference.version).await?;
                stack.push((reference, Some(target.definition.schema.as_str().into())));
                stack.extend(target.references().rev().map(|reference| (reference, None)));
            }
        }
        Schema::parse(root.definition.schema_type, &root.definition.schema, &imports).map_err(Error::schema)
    }
}
