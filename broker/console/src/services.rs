//! The REST APIs of the schema registry and of Connect, called with the visitor's credentials.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use ottla_admin::{
    connectors::RestClient,
    operation::{Error, ErrorKind, Plan},
};
use ottla_base::relay;
use ottla_client::{
    Client, Env,
    acl::Operation,
    messages::{
        ApiKey,
        generated::describe_cluster::{DescribeClusterRequest, DescribeClusterResponse},
    },
};
use ottla_http::{
    Credentials, Method, StatusCode, basic_authorization,
    client::Endpoint,
    header::{self, HeaderValue},
};
use ottla_schema::json::Json;
use ottla_security::Properties;
use ottla_serde::{Definition, Deserializer, RegistryClient, SchemaType};
use serde_json::Value;

use crate::{ConsoleConfig, ServiceUrl, failure::Failure, identity::Identity, patience::within};

const PROBE_WITHIN: Duration = Duration::from_secs(2);
const RESPONSE_MAX_BYTES: usize = 32 << 20;

/// What differs between the two services.
struct Kind {
    name: &'static str,
    /// The route that reports the Kafka cluster's id, and where in its response.
    cluster_id: (&'static str, &'static str),
    /// A route that needs credentials if the service has users at all.
    guarded: &'static str,
    absent: &'static str,
}

const REGISTRY: Kind = Kind {
    name: "the schema registry",
    cluster_id: ("/v1/metadata/id", "/scope/clusters/kafka-cluster"),
    guarded: "/config",
    absent: "the console knows no schema registry. Name one with `ottla.console.registry.url`, or with `ottla console --registry`",
};

const CONNECT: Kind = Kind {
    name: "the Connect worker",
    cluster_id: ("/", "/kafka_cluster_id"),
    guarded: "/connectors",
    absent: "the console knows no Connect worker. Start one with `ottla connect`, and name it with `ottla.console.connect.url`, or with \
             `ottla console --connect-url`",
};

#[derive(Clone)]
pub(crate) struct Service {
    kind: &'static Kind,
    pub(crate) url: String,
    endpoint: Option<Endpoint>,
    authorization: Option<HeaderValue>,
    /// The visitor's address.
    relayed_for: Option<HeaderValue>,
    /// False for a guessed address, until it has reported this cluster's id.
    is_ours: Arc<AtomicBool>,
    has_signed_in: bool,
}

pub(crate) struct Services<E: Env> {
    pub(crate) registry: Service,
    pub(crate) connect: Service,
    schemas: Option<(RegistryClient<E>, Deserializer<E>)>,
}

impl Service {
    fn new(
        env: &impl Env,
        kind: &'static Kind,
        url: &ServiceUrl,
        identity: &Identity,
    ) -> Result<Service, String> {
        let (url, is_given) = match url {
            ServiceUrl::None => ("", false),
            ServiceUrl::Given(url) => (url.as_str(), true),
            ServiceUrl::Guessed(url) => (url.as_str(), false),
        };
        let properties: Properties = identity.properties.iter().collect();
        let open = |url: &str| {
            let mut endpoint = Endpoint::new(url.trim(), &properties, &|path| env.read_config_file(path))
                .map_err(|why| format!("the URL of {}: {why}", kind.name))?;
            endpoint.body_max_bytes = RESPONSE_MAX_BYTES;
            Ok::<_, String>(endpoint)
        };
        let authorization = match identity.credentials.as_ref().filter(|_| is_given) {
            Some(Credentials::Basic(user, password)) => Some(basic_authorization(user, password)),
            Some(Credentials::Bearer(token)) => format!("Bearer {}", token.expose()).parse().ok(),
            None => None,
        };
        Ok(Service {
            kind,
            url: url.into(),
            endpoint: url.split(',').next().filter(|first| !first.is_empty()).map(open).transpose()?,
            authorization,
            relayed_for: identity.address.and_then(|address| address.to_string().parse().ok()),
            is_ours: Arc::new(AtomicBool::new(is_given)),
            has_signed_in: identity.user.is_some(),
        })
    }

    fn absent(&self) -> Failure {
        Failure::new(StatusCode::NOT_IMPLEMENTED, self.kind.absent)
    }

    /// A client without the visitor's credentials.
    fn anonymous<E: Env>(&self, env: &E) -> Result<RestClient<E>, Failure> {
        let mut client = RestClient::new(env.clone(), self.endpoint.clone().ok_or_else(|| self.absent())?);
        if let Some(address) = &self.relayed_for {
            client.headers.insert(relay::HEADER, address.clone());
        }
        Ok(client)
    }

    async fn probe<E: Env>(&self, env: &E, path: &str) -> Result<(StatusCode, Value), Failure> {
        let client = self.anonymous(env)?;
        let response = client.send(Method::GET, path, None).await.map_err(|why| {
            let why = format!("{} at {} does not respond: {why}", self.kind.name, self.url);
            Failure::new(StatusCode::BAD_GATEWAY, why)
        })?;
        Ok((response.status(), serde_json::from_slice(response.body()).unwrap_or_default()))
    }

    /// Fails unless the service exists and belongs to this cluster.
    async fn find<E: Env>(&self, client: &Client<E>) -> Result<(), Failure> {
        if self.is_ours.load(Relaxed) {
            return Ok(());
        }
        let (path, pointer) = self.kind.cluster_id;
        let asked = self.probe(client.env(), path);
        let (_, about) = within(client.env(), PROBE_WITHIN, "", asked).await.map_err(|_| self.absent())?;
        let own = client.describe_topics(Some(&[])).await?.cluster_id;
        let is_ours = own.is_some() && about.pointer(pointer).and_then(Value::as_str) == own.as_deref();
        self.is_ours.store(is_ours, Relaxed);
        if is_ours { Ok(()) } else { Err(self.absent()) }
    }

    /// A service without users of its own would let every user of the console do anything. Then an ACL on the cluster decides.
    pub(crate) async fn authorize<E: Env>(
        &self,
        client: &Client<E>,
        operation: Operation,
    ) -> Result<(), Failure> {
        self.find(client).await?;
        if !self.has_signed_in {
            return Ok(());
        }
        let (status, _) = self.probe(client.env(), self.kind.guarded).await?;
        if status == StatusCode::UNAUTHORIZED {
            return Ok(());
        }
        let request =
            DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
        let cluster: DescribeClusterResponse = client.call(ApiKey::DescribeCluster, &request).await?;
        match cluster.cluster_authorized_operations {
            bits if 0 < bits && bits & (1 << operation as i32) != 0 => Ok(()),
            _ => {
                let why = format!(
                    "{} has no users of its own, so this needs {operation} on the cluster",
                    self.kind.name
                );
                Err(Failure::new(StatusCode::FORBIDDEN, why))
            }
        }
    }

    /// Authorizes a plan again when it is applied, because the ACL may be revoked while its confirmation is shown.
    pub(crate) fn guard<E: Env>(&self, client: &Client<E>, plan: Plan) -> Plan {
        let service = self.clone();
        let client = client.clone();
        let consequence = plan.consequence.clone();
        let is_irreversible = plan.is_irreversible;
        let risks = plan.risks.clone();
        let notes = plan.notes.clone();
        let mut guarded = Plan::new(plan.resource.clone(), async move {
            if let Err(Failure { status, message }) = service.authorize(&client, Operation::Alter).await {
                let kind =
                    if status == StatusCode::FORBIDDEN { ErrorKind::Denied } else { ErrorKind::Unavailable };
                return Err(Error::new(kind, message));
            }
            plan.apply().await
        });
        guarded.consequence = consequence;
        guarded.is_irreversible = is_irreversible;
        guarded.with_risks(risks).with_notes(notes)
    }
}

impl<E: Env> Services<E> {
    pub(crate) fn new(env: &E, config: &ConsoleConfig, identity: &Identity) -> Result<Services<E>, String> {
        let registry = Service::new(env, &REGISTRY, &config.registry, identity)?;
        let mut properties = identity.properties.clone();
        properties.insert("schema.registry.url".into(), registry.url.clone());
        let has_own = |key: &String| key.contains("basic.auth.user") || key.contains("bearer.auth.token");
        if registry.authorization.is_some() && !properties.keys().any(has_own) {
            properties.extend(identity.credentials.as_ref().map(|credentials| match credentials {
                Credentials::Basic(user, password) => {
                    ("basic.auth.user.info".into(), format!("{user}:{}", password.expose()))
                }
                Credentials::Bearer(token) => ("bearer.auth.token".into(), token.expose().clone()),
            }));
        }
        let client = registry.endpoint.as_ref().map(|_| RegistryClient::new(env.clone(), &properties));
        let client = client.transpose().map_err(|why| why.to_string())?;
        Ok(Services {
            registry,
            connect: Service::new(env, &CONNECT, &config.connect, identity)?,
            schemas: client.map(|client| (client.clone(), Deserializer::new(client))),
        })
    }

    pub(crate) async fn schemas(
        &self,
        client: &Client<E>,
    ) -> Result<&(RegistryClient<E>, Deserializer<E>), Failure> {
        self.registry.find(client).await?;
        self.schemas.as_ref().ok_or_else(|| self.registry.absent())
    }

    /// The Connect worker, if the visitor may use it for this operation.
    pub(crate) async fn worker(
        &self,
        client: &Client<E>,
        operation: Operation,
    ) -> Result<RestClient<E>, Failure> {
        self.connect.authorize(client, operation).await?;
        let mut worker = self.connect.anonymous(client.env())?;
        worker.headers.extend(self.connect.authorization.clone().map(|value| (header::AUTHORIZATION, value)));
        Ok(worker)
    }
}

/// The text of a schema, indented if it is JSON.
pub(crate) fn indented(definition: &Definition) -> String {
    let json =
        definition.schema.parse::<Json>().ok().filter(|_| definition.schema_type != SchemaType::Protobuf);
    json.map_or_else(|| definition.schema.clone(), |json| format!("{json:#}\n"))
}

/// The statuses of a connector's tasks.
pub(crate) fn tasks(status: &Value) -> &[Value] {
    status["tasks"].as_array().map_or(&[], Vec::as_slice)
}

/// Whether a connector or any of its tasks has failed.
pub(crate) fn has_failed(status: &Value) -> bool {
    tasks(status).iter().chain([&status["connector"]]).any(|unit| unit["state"] == "FAILED")
}
