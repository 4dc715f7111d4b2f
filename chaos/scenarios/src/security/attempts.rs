//! One tenant's requests to one broker. They are sent directly, because a client would stop at the first denial of metadata.

use std::{sync::Arc, time::Duration};

use ottla_client::{
    Client, ClientError, Codec, ErrorCode,
    acl::{Operation, PatternType, Permission, ResourceType},
    check,
    connection::Connection,
    messages::{
        ApiKey,
        generated::{
            create_acls::{CreateAclsRequest, CreateAclsResponse, request::AclCreation},
            create_topics::{CreateTopicsRequest, CreateTopicsResponse, request::CreatableTopic},
            delete_records::{
                DeleteRecordsRequest, DeleteRecordsResponse,
                request::{DeleteRecordsPartition, DeleteRecordsTopic},
            },
            fetch::{
                FetchRequest, FetchResponse,
                request::{FetchPartition, FetchTopic},
            },
            init_producer_id::{InitProducerIdRequest, InitProducerIdResponse},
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
use ottla_security::sasl::test_issuer::Issuer;
use ottla_sim::SimEnv;

use super::{
    history::{Action, Ending, Outcome, TOPIC, Tenant},
    logins::{KEY, address},
};

pub(super) async fn run(client: Client<SimEnv>, tenant: Arc<Tenant>, broker: usize) {
    let (env, mut connection) = (client.env(), None::<Arc<Connection<SimEnv>>>);
    loop {
        env.sleep(Duration::from_millis(50 + env.random_u64() % 900)).await;
        if connection.as_ref().is_none_or(|connection| connection.is_closed()) {
            connection = connect(&client, &tenant, &address(broker)).await.ok();
        }
        let Some(connection) = &connection else { continue };
        let action = match env.random_u64() % 20 {
            // Each topic makes the rest of the run slower.
            0 | 1 if env.random_u64().is_multiple_of(4) => Action::CreateTopic,
            0 | 1 => Action::ValidateTopic,
            2 => Action::CreateAcl,
            3 => Action::DeleteRecords,
            4 | 5 => Action::InitTransactions,
            6..=8 => Action::Commit,
            9..=12 => Action::Fetch,
            _ => Action::Produce,
        };
        let (number, id) = tenant.begin(action, Some(broker), env.now());
        let outcome = match send(connection, action, &id).await.map(ErrorCode::from_code) {
            Ok(ErrorCode::None) => Outcome::Done,
            Ok(
                ErrorCode::TopicAuthorizationFailed
                | ErrorCode::GroupAuthorizationFailed
                | ErrorCode::TransactionalIdAuthorizationFailed
                | ErrorCode::ClusterAuthorizationFailed,
            ) => Outcome::Denied,
            Ok(_) => Outcome::Failed,
            Err(_) => continue,
        };
        tenant.end(number, outcome);
    }
}

/// A tenant with a fixed token authenticates by hand and never again, so that only the broker can end its session.
async fn connect(
    client: &Client<SimEnv>,
    tenant: &Tenant,
    address: &str,
) -> Result<Arc<Connection<SimEnv>>, ClientError> {
    if !tenant.ending.has_fixed_token() {
        return client.connection_to(address).await;
    }
    let expiry = tenant.history.lock().token_expiry.ok_or(ClientError::Timeout)?;
    let issuer = Issuer::new(if tenant.ending == Ending::Forged { KEY + 1 } else { KEY });
    let auth_bytes = format!("n,,\x01auth=Bearer {}\x01\x01", issuer.token(&tenant.name, expiry.0)).into();
    let connection = Connection::open(client.env(), address, client.config()).await?;
    connection
        .call::<_, SaslHandshakeResponse>(
            ApiKey::SaslHandshake,
            &SaslHandshakeRequest { mechanism: "OAUTHBEARER".into() },
        )
        .await?;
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
                ..Default::default()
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
        Action::InitTransactions => {
            let request = InitProducerIdRequest {
                transactional_id: Some(id.into()),
                transaction_timeout_ms: 10_000,
                ..Default::default()
            };
            connection
                .call_version::<_, InitProducerIdResponse>(ApiKey::InitProducerId, 4, &request)
                .await?
                .error_code
        }
        Action::DeleteRecords => {
            let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: -1 }];
            let topics = vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }];
            let request = DeleteRecordsRequest { topics, timeout_ms: 2_000 };
            connection.call::<_, DeleteRecordsResponse>(ApiKey::DeleteRecords, &request).await?.topics[0]
                .partitions[0]
                .error_code
        }
        Action::CreateAcl => {
            let creation = AclCreation {
                resource_type: ResourceType::Group as i8,
                resource_name: id.into(),
                resource_pattern_type: PatternType::Literal as i8,
                principal: "User:nobody".into(),
                host: "*".into(),
                operation: Operation::Read as i8,
                permission_type: Permission::Allow as i8,
            };
            let request = CreateAclsRequest { creations: vec![creation] };
            connection.call::<_, CreateAclsResponse>(ApiKey::CreateAcls, &request).await?.results[0]
                .error_code
        }
        Action::CreateTopic | Action::ValidateTopic => {
            let validate_only = action == Action::ValidateTopic;
            let topic = CreatableTopic {
                name: id.into(),
                num_partitions: 1,
                replication_factor: -1,
                ..Default::default()
            };
            let request = CreateTopicsRequest { topics: vec![topic], validate_only, ..Default::default() };
            connection.call::<_, CreateTopicsResponse>(ApiKey::CreateTopics, &request).await?.topics[0]
                .error_code
        }
    })
}
