//! Rules for ACLs, users and quotas. Their handlers audit the changes, because only they know what a filter has deleted.

use std::collections::BTreeSet;

use ottla_core::{acl::Operation::*, collect::CollectTree, errors::ErrorCode};
use ottla_net::{
    messages::generated::{
        self as m,
        alter_client_quotas::{AlterClientQuotasRequest, AlterClientQuotasResponse, response::EntityData},
        alter_user_scram_credentials::{
            AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
            response::AlterUserScramCredentialsResult,
        },
        create_acls::{
            CreateAclsRequest, CreateAclsResponse, request::AclCreation, response::AclCreationResult,
        },
        delete_acls::{
            DeleteAclsRequest, DeleteAclsResponse, request::DeleteAclsFilter,
            response::DeleteAclsFilterResult,
        },
        describe_user_scram_credentials::{
            DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
            response::DescribeUserScramCredentialsResult,
        },
    },
    wire::Str,
};

use super::{Error, Refusable};
use crate::handlers::caller::Caller;

refusable! {
    create_delegation_token: CreateDelegationTokenRequest => CreateDelegationTokenResponse {
        ; issue_timestamp_ms: -1, expiry_timestamp_ms: -1, max_timestamp_ms: -1
    },
    renew_delegation_token: RenewDelegationTokenRequest => RenewDelegationTokenResponse { ; expiry_timestamp_ms: -1 },
    expire_delegation_token: ExpireDelegationTokenRequest => ExpireDelegationTokenResponse { ; expiry_timestamp_ms: -1 },
    describe_delegation_token: DescribeDelegationTokenRequest => DescribeDelegationTokenResponse {},
    describe_acls: DescribeAclsRequest => DescribeAclsResponse { error_message },
    describe_client_quotas: DescribeClientQuotasRequest => DescribeClientQuotasResponse { error_message; entries: None },
    sasl_authenticate: SaslAuthenticateRequest => SaslAuthenticateResponse { error_message },
    sasl_handshake: SaslHandshakeRequest => SaslHandshakeResponse {},
}

refusable_entries! {
    CreateAclsRequest.creations => CreateAclsResponse.results: create_acls_error,
    DeleteAclsRequest.filters => DeleteAclsResponse.filter_results: delete_acls_error,
    AlterClientQuotasRequest.entries => AlterClientQuotasResponse.entries: alter_client_quotas_error,
}

whole! {
    alter_client_quotas: AlterClientQuotasRequest => |_, caller| caller.require_on_cluster(AlterConfigs),
    alter_user_scram_credentials: AlterUserScramCredentialsRequest => |_, caller| caller.require_on_cluster(Alter),
    create_acls: CreateAclsRequest => |_, caller| caller.require_on_cluster(Alter),
    delete_acls: DeleteAclsRequest => |_, caller| caller.require_on_cluster(Alter),
    describe_acls: DescribeAclsRequest => |_, caller| caller.require_on_cluster(Describe),
    describe_client_quotas: DescribeClientQuotasRequest => |_, caller| caller.require_on_cluster(DescribeConfigs),
    describe_user_scram_credentials: DescribeUserScramCredentialsRequest => |_, caller| caller.require_on_cluster(Describe),
}

fn create_acls_error(_: &AclCreation, error: &Error) -> AclCreationResult {
    AclCreationResult { error_code: error.code, error_message: error.message.clone() }
}

fn delete_acls_error(_: &DeleteAclsFilter, error: &Error) -> DeleteAclsFilterResult {
    DeleteAclsFilterResult {
        error_code: error.code,
        error_message: error.message.clone(),
        ..Default::default()
    }
}

fn alter_client_quotas_error(
    entry: &m::alter_client_quotas::request::EntryData,
    error: &Error,
) -> m::alter_client_quotas::response::EntryData {
    let entity = entry
        .entity
        .iter()
        .map(|part| EntityData {
            entity_type: part.entity_type.clone(),
            entity_name: part.entity_name.clone(),
        })
        .collect();
    m::alter_client_quotas::response::EntryData {
        error_code: error.code,
        error_message: error.message.clone(),
        entity,
    }
}

impl Refusable for DescribeUserScramCredentialsRequest {
    type Response = DescribeUserScramCredentialsResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        let results = self
            .users
            .iter()
            .flatten()
            .map(|_| DescribeUserScramCredentialsResult {
                error_code: error.code,
                error_message: error.message.clone(),
                ..Default::default()
            })
            .collect();
        Self::Response {
            error_code: error.code,
            error_message: error.message.clone(),
            results,
            ..Default::default()
        }
    }
}

impl Refusable for AlterUserScramCredentialsRequest {
    type Response = AlterUserScramCredentialsResponse;

    fn refused(&self, error: &Error) -> Self::Response {
        let users: BTreeSet<&Str> = self
            .deletions
            .iter()
            .map(|one| &one.name)
            .chain(self.upsertions.iter().map(|one| &one.name))
            .collect_tree();
        let results = users
            .into_iter()
            .map(|user| AlterUserScramCredentialsResult {
                user: user.clone(),
                error_code: error.code,
                error_message: error.message.clone(),
            })
            .collect();
        Self::Response { results, ..Default::default() }
    }
}
