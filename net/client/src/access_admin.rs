//! Administration of ACLs, SCRAM users and quotas.
//!
//! ```no_run
//! use ottla_client::{Client, ClientError, acl::{Acl, Operation, ResourceType}, security::Scram};
//!
//! # async fn onboard(client: &Client, password: &str) -> Result<(), ClientError> {
//! client.set_password("billing", Scram::Sha512, &password.into(), 4096).await?;
//! client.create_acls(&[Acl::allow("User:billing", Operation::Write, ResourceType::Topic, "invoices")]).await?;
//! # Ok(())
//! # }
//! ```

use std::collections::BTreeMap;

use ottla_base::{
    acl::{ANY, Acl, AclFilter},
    collect::CollectTree,
    env::Env,
    quota::{Entity, QuotaKind},
    secret::Secret,
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            alter_client_quotas::{
                AlterClientQuotasRequest, AlterClientQuotasResponse,
                request::{EntityData, EntryData, OpData},
            },
            alter_user_scram_credentials::{
                AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
                request::{ScramCredentialDeletion, ScramCredentialUpsertion},
            },
            create_acls::{CreateAclsRequest, CreateAclsResponse, request::AclCreation},
            delete_acls::{DeleteAclsRequest, DeleteAclsResponse, request::DeleteAclsFilter},
            describe_acls::{DescribeAclsRequest, DescribeAclsResponse},
            describe_client_quotas::{DescribeClientQuotasRequest, DescribeClientQuotasResponse},
            describe_user_scram_credentials::{
                DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
            },
        },
    },
    wire::Str,
};
use ottla_security::sasl::{self, ITERATIONS, Scram};

use crate::{Client, ClientError, check};

fn wire_filter(filter: &AclFilter) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: filter.resource_type.map_or(ANY, |kind| kind as i8),
        resource_name_filter: filter.name.as_deref().map(Str::from),
        pattern_type_filter: filter.pattern.code(),
        principal_filter: filter.principal.as_deref().map(Str::from),
        host_filter: filter.host.as_deref().map(Str::from),
        operation: filter.operation.map_or(ANY, |operation| operation as i8),
        permission_type: filter.permission.map_or(ANY, |permission| permission as i8),
    }
}

impl<E: Env> Client<E> {
    /// Creates ACLs. One that exists already is not an error.
    ///
    /// # Errors
    /// The first refusal. The other ACLs may have been created.
    pub async fn create_acls(&self, acls: &[Acl]) -> Result<(), ClientError> {
        let creation = |acl: &Acl| AclCreation {
            resource_type: acl.resource_type as i8,
            resource_name: acl.name.as_str().into(),
            resource_pattern_type: acl.pattern_type as i8,
            principal: acl.principal.as_str().into(),
            host: acl.host.as_str().into(),
            operation: acl.operation as i8,
            permission_type: acl.permission as i8,
        };
        let response: CreateAclsResponse = self
            .call(ApiKey::CreateAcls, &CreateAclsRequest { creations: acls.iter().map(creation).collect() })
            .await?;
        response.results.iter().try_for_each(|result| check(result.error_code, result.error_message.as_ref()))
    }

    /// Whether the cluster has an authorizer, and so applies ACLs.
    ///
    /// # Errors
    /// No broker responds.
    ///
    /// ```no_run
    /// # async fn check(client: &ottla_client::Client) -> Result<(), ottla_client::ClientError> {
    /// if !client.has_authorizer().await? {
    ///     println!("every user may do everything");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn has_authorizer(&self) -> Result<bool, ClientError> {
        use crate::ErrorCode::{ClusterAuthorizationFailed, SecurityDisabled};
        match self
            .describe_acls(&AclFilter { principal: Some("User:*".into()), ..AclFilter::default() })
            .await
        {
            Ok(_) | Err(ClientError::Broker(ClusterAuthorizationFailed, _)) => Ok(true),
            Err(ClientError::Broker(SecurityDisabled, _)) => Ok(false),
            Err(e) => Err(e),
        }
    }

    /// Returns the ACLs that a filter selects.
    ///
    /// # Errors
    /// The broker has no authorizer, or the client may not describe the cluster.
    pub async fn describe_acls(&self, filter: &AclFilter) -> Result<Vec<Acl>, ClientError> {
        let DeleteAclsFilter {
            resource_type_filter,
            resource_name_filter,
            pattern_type_filter,
            principal_filter,
            host_filter,
            operation,
            permission_type,
        } = wire_filter(filter);
        let request = DescribeAclsRequest {
            resource_type_filter,
            resource_name_filter,
            pattern_type_filter,
            principal_filter,
            host_filter,
            operation,
            permission_type,
        };
        let response: DescribeAclsResponse = self.call(ApiKey::DescribeAcls, &request).await?;
        check(response.error_code, response.error_message.as_ref())?;
        let acls = response.resources.iter().flat_map(|on| {
            on.acls.iter().map(|acl| {
                Acl::from_wire(
                    (on.resource_type, &on.resource_name, on.pattern_type),
                    (&acl.principal, &acl.host),
                    acl.operation,
                    acl.permission_type,
                )
            })
        });
        acls.collect::<Option<_>>().ok_or(ClientError::Decode)
    }

    /// Deletes the ACLs that any of the filters selects, and returns them.
    ///
    /// # Errors
    /// The first refusal. The other filters may have been applied.
    pub async fn delete_acls(&self, filters: &[AclFilter]) -> Result<Vec<Acl>, ClientError> {
        let response: DeleteAclsResponse = self
            .call(
                ApiKey::DeleteAcls,
                &DeleteAclsRequest { filters: filters.iter().map(wire_filter).collect() },
            )
            .await?;
        let mut deleted = Vec::new();
        for result in &response.filter_results {
            check(result.error_code, result.error_message.as_ref())?;
            for acl in &result.matching_acls {
                check(acl.error_code, acl.error_message.as_ref())?;
                deleted.extend(Acl::from_wire(
                    (acl.resource_type, &acl.resource_name, acl.pattern_type),
                    (&acl.principal, &acl.host),
                    acl.operation,
                    acl.permission_type,
                ));
            }
        }
        Ok(deleted)
    }

    /// Creates a user's credential for one variant of SCRAM, or replaces it.
    ///
    /// # Errors
    /// The password is empty, `iterations` is not between 4096 and 16384, or the client may not alter the cluster.
    pub async fn set_password(
        &self,
        user: &str,
        scram: Scram,
        password: &Secret,
        iterations: u32,
    ) -> Result<(), ClientError> {
        if password.expose().is_empty() || !ITERATIONS.contains(&iterations) {
            return Err(ClientError::Misuse(
                "a credential needs a password that is not empty, and 4096 to 16384 iterations".into(),
            ));
        }
        let salt = sasl::random_text(|| self.env().random_u64());
        let salted_password =
            scram.salted_password(password, salt.as_bytes(), iterations).expose().clone().into();
        let upsertion = ScramCredentialUpsertion {
            name: user.into(),
            mechanism: scram as i8,
            iterations: iterations as i32,
            salt: salt.into(),
            salted_password,
            ..Default::default()
        };
        self.alter_credentials(AlterUserScramCredentialsRequest {
            upsertions: vec![upsertion],
            deletions: Vec::new(),
        })
        .await
    }

    /// Stores a credential of another server, without its password.
    ///
    /// # Errors
    /// The cluster is not Ottla 0.4.0 or later, or the client may not alter it.
    pub async fn import_credential(
        &self,
        user: &str,
        scram: Scram,
        credential: &sasl::Credential,
    ) -> Result<(), ClientError> {
        // Kafka would ignore the keys, and take the empty salted password.
        self.any().await?.version(ApiKey::ProbeLink)?;
        let (salt, keys) = credential.salt_and_keys();
        let upsertion = ScramCredentialUpsertion {
            name: user.into(),
            mechanism: scram as i8,
            iterations: credential.iterations as i32,
            salt: salt.to_vec().into(),
            keys: keys.expose().clone().into(),
            ..Default::default()
        };
        self.alter_credentials(AlterUserScramCredentialsRequest {
            upsertions: vec![upsertion],
            deletions: Vec::new(),
        })
        .await
    }

    /// Deletes a user's credential for one variant of SCRAM.
    ///
    /// # Errors
    /// There is none, or the client may not alter the cluster.
    pub async fn delete_password(&self, user: &str, scram: Scram) -> Result<(), ClientError> {
        let deletions = vec![ScramCredentialDeletion { name: user.into(), mechanism: scram as i8 }];
        self.alter_credentials(AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() }).await
    }

    async fn alter_credentials(&self, request: AlterUserScramCredentialsRequest) -> Result<(), ClientError> {
        let response: AlterUserScramCredentialsResponse =
            self.call(ApiKey::AlterUserScramCredentials, &request).await?;
        response.results.iter().try_for_each(|result| check(result.error_code, result.error_message.as_ref()))
    }

    /// Returns each SCRAM user with the iteration count of each of its credentials.
    ///
    /// # Errors
    /// The client may not describe the cluster.
    pub async fn list_users(&self) -> Result<BTreeMap<String, BTreeMap<Scram, i32>>, ClientError> {
        let request = DescribeUserScramCredentialsRequest { users: None };
        let response: DescribeUserScramCredentialsResponse =
            self.call(ApiKey::DescribeUserScramCredentials, &request).await?;
        check(response.error_code, response.error_message.as_ref())?;
        Ok(response
            .results
            .iter()
            .map(|result| {
                let credentials = result
                    .credential_infos
                    .iter()
                    .filter_map(|info| Some((Scram::from_code(info.mechanism)?, info.iterations)));
                (result.user.to_string(), credentials.collect_tree())
            })
            .collect_tree())
    }

    /// Sets quotas of an entity, and removes those whose rate is `None`.
    ///
    /// # Errors
    /// A quota does not fit the entity, or the client may not alter the cluster's configuration.
    pub async fn alter_quotas(
        &self,
        entity: &Entity,
        changes: &[(QuotaKind, Option<f64>)],
    ) -> Result<(), ClientError> {
        self.send_quotas(entity, changes, false).await
    }

    /// The same as [`alter_quotas`](Self::alter_quotas), or only its checks.
    ///
    /// # Errors
    /// The same.
    #[doc(hidden)]
    pub async fn send_quotas(
        &self,
        entity: &Entity,
        changes: &[(QuotaKind, Option<f64>)],
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let entity = entity
            .components()
            .map(|(kind, name)| EntityData { entity_type: kind.into(), entity_name: name.map(Str::from) })
            .collect();
        let ops = changes
            .iter()
            .map(|(kind, rate)| OpData {
                key: kind.key().into(),
                value: rate.unwrap_or_default(),
                remove: rate.is_none(),
            })
            .collect();
        let request = AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only };
        let response: AlterClientQuotasResponse = self.call(ApiKey::AlterClientQuotas, &request).await?;
        response.entries.iter().try_for_each(|entry| check(entry.error_code, entry.error_message.as_ref()))
    }

    /// Returns all quotas.
    ///
    /// # Errors
    /// The client may not describe the cluster's configuration.
    pub async fn list_quotas(&self) -> Result<BTreeMap<Entity, BTreeMap<QuotaKind, f64>>, ClientError> {
        let response: DescribeClientQuotasResponse =
            self.call(ApiKey::DescribeClientQuotas, &DescribeClientQuotasRequest::default()).await?;
        check(response.error_code, response.error_message.as_ref())?;
        response
            .entries
            .iter()
            .flatten()
            .map(|entry| {
                let entity = Entity::from_components(
                    entry.entity.iter().map(|part| (&*part.entity_type, part.entity_name.as_deref())),
                );
                let rates = entry
                    .values
                    .iter()
                    .filter_map(|value| Some((QuotaKind::from_key(&value.key)?, value.value)));
                Ok((entity.map_err(|_| ClientError::Decode)?, rates.collect_tree()))
            })
            .collect()
    }
}
