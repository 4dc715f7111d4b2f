//! CreateAcls, DescribeAcls and DeleteAcls.

use std::collections::BTreeSet;

use ottla_core::{
    acl::{ANY, Acl, AclFilter, Operation, PatternFilter, Permission, ResourceType},
    controller::{self, Image, Refusal, access::acl_record, refuse},
    env::Env,
    errors::ErrorCode,
};
use ottla_net::messages::generated::{
    create_acls::{CreateAclsRequest, CreateAclsResponse, response::AclCreationResult},
    delete_acls::{
        DeleteAclsRequest, DeleteAclsResponse,
        request::DeleteAclsFilter,
        response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl},
    },
    describe_acls::{
        DescribeAclsRequest, DescribeAclsResponse,
        response::{AclDescription, DescribeAclsResource},
    },
};

use super::{AccessApis, check_count};
use crate::handlers::rules::{Error, Refusable, error_of};

/// The most ACLs that the filters of one request may look at, together.
const SCANNED_MAX: usize = 10_000_000;

fn invalid() -> Refusal {
    Refusal {
        code: ErrorCode::InvalidRequest,
        message: "The resource type, pattern type, operation or permission is invalid here.".into(),
    }
}

fn filter(wire: &DeleteAclsFilter) -> Result<AclFilter, Refusal> {
    fn field<T>(code: i8, from_code: fn(i8) -> Option<T>) -> Result<Option<T>, Refusal> {
        (code != ANY).then(|| from_code(code).ok_or_else(invalid)).transpose()
    }
    Ok(AclFilter {
        resource_type: field(wire.resource_type_filter, ResourceType::from_code)?,
        name: wire.resource_name_filter.as_deref().map(str::to_owned),
        pattern: PatternFilter::from_code(wire.pattern_type_filter).ok_or_else(invalid)?,
        principal: wire.principal_filter.as_deref().map(str::to_owned),
        host: wire.host_filter.as_deref().map(str::to_owned),
        operation: field(wire.operation, Operation::from_code)?,
        permission: field(wire.permission_type, Permission::from_code)?,
    })
}

/// The ACLs that each filter selects.
fn select(image: &Image, filters: &[DeleteAclsFilter]) -> Result<Vec<Result<Vec<Acl>, Refusal>>, Refusal> {
    let acls = image.access().acls();
    let mut selected = Vec::new();
    let mut count = 0;
    let mut scanned = 0;
    for wire in filters {
        let matching = filter(wire).map(|filter| {
            let (matching, steps) = acls.select(&filter);
            scanned += steps;
            matching.into_iter().cloned().collect::<Vec<Acl>>()
        });
        if scanned > SCANNED_MAX {
            return refuse(
                ErrorCode::PolicyViolation,
                format!(
                    "The filters search more than {SCANNED_MAX} ACLs: name their resources, or send fewer."
                ),
            );
        }
        count += matching.as_ref().map_or(0, Vec::len);
        check_count(count)?;
        selected.push(matching);
    }
    Ok(selected)
}

impl<E: Env> AccessApis<'_, E> {
    fn check_authorizer(&self) -> Result<(), Refusal> {
        if self.caller.origin.has_authorizer {
            Ok(())
        } else {
            refuse(
                ErrorCode::SecurityDisabled,
                "No authorizer is configured: set authorizer.class.name on all nodes.",
            )
        }
    }

    pub(in crate::handlers) async fn create_acls(&self, request: &CreateAclsRequest) -> CreateAclsResponse {
        if let Err(refusal) = self.check_authorizer().and(check_count(request.creations.len())) {
            return request.refused(&refusal.into());
        }
        let acls: Vec<Option<Acl>> = request
            .creations
            .iter()
            .map(|new| {
                Acl::from_wire(
                    (new.resource_type, &new.resource_name, new.resource_pattern_type),
                    (&new.principal, &new.host),
                    new.operation,
                    new.permission_type,
                )
            })
            .collect();
        let outcomes = self
            .controller
            .configure(&acls, false, |image, acl| {
                controller::create_acl(image, acl.as_ref().ok_or_else(invalid)?)
            })
            .await;
        let results =
            acls.iter().zip(outcomes.into_iter().map(error_of)).map(|(acl, Error { code, message })| {
                acl.iter().for_each(|acl| {
                    self.caller.changed(acl.resource_type, &acl.name, &acl.to_string(), code)
                });
                AclCreationResult { error_code: code, error_message: Some(message.unwrap_or_default()) }
            });
        CreateAclsResponse { results: results.collect(), ..Default::default() }
    }

    pub(in crate::handlers) fn describe_acls(&self, request: &DescribeAclsRequest) -> DescribeAclsResponse {
        let wire = DeleteAclsFilter {
            resource_type_filter: request.resource_type_filter,
            resource_name_filter: request.resource_name_filter.clone(),
            pattern_type_filter: request.pattern_type_filter,
            principal_filter: request.principal_filter.clone(),
            host_filter: request.host_filter.clone(),
            operation: request.operation,
            permission_type: request.permission_type,
        };
        let filter = match self.check_authorizer().and(filter(&wire)) {
            Ok(filter) => filter,
            Err(refusal) => return request.refused(&refusal.into()),
        };
        let image = self.caller.image();
        let (matching, _) = image.access().acls().select(&filter);
        let resources = matching
            .chunk_by(|a, b| {
                (a.resource_type, a.pattern_type, &a.name) == (b.resource_type, b.pattern_type, &b.name)
            })
            .map(|acls| DescribeAclsResource {
                resource_type: acls[0].resource_type as i8,
                resource_name: acls[0].name.as_str().into(),
                pattern_type: acls[0].pattern_type as i8,
                acls: acls
                    .iter()
                    .map(|acl| AclDescription {
                        principal: acl.principal.as_str().into(),
                        host: acl.host.as_str().into(),
                        operation: acl.operation as i8,
                        permission_type: acl.permission as i8,
                    })
                    .collect(),
            });
        DescribeAclsResponse { resources: resources.collect(), ..Default::default() }
    }

    pub(in crate::handlers) async fn delete_acls(&self, request: &DeleteAclsRequest) -> DeleteAclsResponse {
        if let Err(refusal) = self.check_authorizer().and(check_count(request.filters.len())) {
            return request.refused(&refusal.into());
        }
        let mut deleted = BTreeSet::new();
        let decided = self
            .controller
            .decide(|image| {
                let selected = select(image, &request.filters)?;
                deleted.extend(selected.iter().flatten().flatten().cloned());
                Ok((deleted.iter().map(|acl| acl_record(acl, false)).collect(), selected))
            })
            .await;
        let code = decided.as_ref().map_or_else(|refusal| refusal.code.code(), |_| 0);
        deleted
            .iter()
            .for_each(|acl| self.caller.changed(acl.resource_type, &acl.name, &acl.to_string(), code));
        let result = |selected: Result<Vec<Acl>, Refusal>| {
            let matching_acls = selected
                .iter()
                .flatten()
                .map(|acl| DeleteAclsMatchingAcl {
                    error_code: 0,
                    error_message: None,
                    resource_type: acl.resource_type as i8,
                    resource_name: acl.name.as_str().into(),
                    pattern_type: acl.pattern_type as i8,
                    principal: acl.principal.as_str().into(),
                    host: acl.host.as_str().into(),
                    operation: acl.operation as i8,
                    permission_type: acl.permission as i8,
                })
                .collect();
            let Error { code, message } = error_of(selected.map(drop));
            DeleteAclsFilterResult { error_code: code, error_message: message, matching_acls }
        };
        match decided {
            Ok(selected) => DeleteAclsResponse {
                filter_results: selected.into_iter().map(result).collect(),
                ..Default::default()
            },
            Err(refusal) => request.refused(&refusal.into()),
        }
    }
}
