//! One tenant's requests to one broker. They are sent directly, because a client would stop at the first denial of metadata.

use std::{sync::Arc, time::Duration};

use ottla_client::{
    Client, ClientError, Codec, ErrorCode, check,
    connection::Connection,
    messages::{
        ApiKey,
        generated::{
            create_topics::{CreateTopicsRequest, CreateTopicsResponse, request::CreatableTopic},
            fetch::{
                FetchRequest, FetchResponse,
                request::{FetchPartition, FetchTopic},
            },
            offset_commit::{OffsetCommitRequest, OffsetCommitResponse, request::OffsetCommitRequestTopic},
            produce::{
                ProduceRequest, ProduceResponse,
                request::{PartitionProduceData, TopicProduceData},
            },
            sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse},
            sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse},
        },
    },
};
use ottla_core::{env::Env, record::BatchBuilder};
use ottla_harness::tokens::Issuer;
use ottla_sim::SimEnv;

use super::history::{Action, Attempt, TOPIC, Tenant};

pub(super) async fn run(client: Client<SimEnv>, tenant: Arc<Tenant>, broker: usize) {
    let (env, mut connection) = (client.env(), None::<Arc<Connection<SimEnv>>>);
    loop {
        env.sleep(Duration::from_millis(50 + env.random_u64() % 700)).await;
        if connection.as_ref().is_none_or(|connection| connection.is_closed()) {
            connection = connect(&client, &tenant, &format!("b{}:9092", broker + 1)).await.ok();
        }
        let Some(connection) = &connection else { continue };
        let action = match env.random_u64() % 16 {
            0 => Action::CreateTopic,
            1..=4 => Action::Commit,
            5..=8 => Action::Fetch,
            _ => Action::Produce,
        };
        let at = tenant.history.lock().attempts.len();
        let id = format!("{}-{at}", tenant.name);
        tenant.history.lock().attempts.push(Attempt {
            action,
            id: id.clone(),
            broker,
            began: env.now(),
            response: None,
            is_denied: false,
        });
        if let Ok(code) = send(connection, action, &id).await.map(ErrorCode::from_code) {
            env.remark(format_args!("attempt: {action:?} {id} at b{}: {code}", broker + 1));
            let attempt = &mut tenant.history.lock().attempts[at];
            attempt.response = Some((env.now(), code.is_none()));
            attempt.is_denied =
                matches!(code, ErrorCode::TopicAuthorizationFailed | ErrorCode::GroupAuthorizationFailed);
        }
    }
}

/// The tenant with a token authenticates by hand and never again, so that only the broker can end its session.
async fn connect(
    client: &Client<SimEnv>,
    tenant: &Tenant,
    address: &str,
) -> Result<Arc<Connection<SimEnv>>, ClientError> {
    let Some(expiry) = tenant.history.lock().token_expiry else { return client.connection_to(address).await };
    let connection = Connection::open(client.env(), address, client.config()).await?;
    connection
        .call::<_, SaslHandshakeResponse>(
            ApiKey::SaslHandshake,
            &SaslHandshakeRequest { mechanism: "OAUTHBEARER".into() },
        )
        .await?;
    let auth_bytes =
        format!("n,,\x01auth=Bearer {}\x01\x01", Issuer::new(1).token(&tenant.name, expiry.0)).into();
    let response: SaslAuthenticateResponse =
        connection.call(ApiKey::SaslAuthenticate, &SaslAuthenticateRequest { auth_bytes }).await?;
    check(response.error_code, None).map(|()| connection)
}

async fn send(connection: &Connection<SimEnv>, action: Action, id: &str) -> Result<i16, ClientError> {
    Ok(match action {
        Action::Produce => {
            let mut batch = BatchBuilder::new(Codec::None);
            batch.push(-1, None, Some(id.as_bytes()), &[]);
            let topic = TopicProduceData {
                name: TOPIC.into(),
                partition_data: vec![PartitionProduceData { index: 0, records: Some(batch.build()) }],
                ..Default::default()
            };
            let request = ProduceRequest {
                transactional_id: None,
                acks: -1,
                timeout_ms: 2_000,
                topic_data: vec![topic],
            };
            connection.call_version::<_, ProduceResponse>(ApiKey::Produce, 9, &request).await?.responses[0]
                .partition_responses[0]
                .error_code
        }
        Action::Fetch => {
            let topic = FetchTopic {
                topic: TOPIC.into(),
                partitions: vec![FetchPartition { partition_max_bytes: 100, ..Default::default() }],
                ..Default::default()
            };
            let request = FetchRequest { topics: vec![topic], ..Default::default() };
            connection.call_version::<_, FetchResponse>(ApiKey::Fetch, 12, &request).await?.responses[0]
                .partitions[0]
                .error_code
        }
        Action::Commit => {
            let topic = OffsetCommitRequestTopic {
                name: TOPIC.into(),
                partitions: vec![Default::default()],
                ..Default::default()
            };
            let request =
                OffsetCommitRequest { group_id: id.into(), topics: vec![topic], ..Default::default() };
            connection
                .call_version::<_, OffsetCommitResponse>(ApiKey::OffsetCommit, 8, &request)
                .await?
                .topics[0]
                .partitions[0]
                .error_code
        }
        Action::CreateTopic => {
            let topic = CreatableTopic {
                name: id.into(),
                num_partitions: 1,
                replication_factor: 1,
                ..Default::default()
            };
            let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
            connection.call::<_, CreateTopicsResponse>(ApiKey::CreateTopics, &request).await?.topics[0]
                .error_code
        }
    })
}
