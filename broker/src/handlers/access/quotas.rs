//! AlterClientQuotas and DescribeClientQuotas.

use ottla_core::{
    controller::{self, Refusal, refuse},
    env::Env,
    errors::ErrorCode,
    quota::Entity,
};
use ottla_net::{
    messages::generated::{
        alter_client_quotas::{AlterClientQuotasRequest, AlterClientQuotasResponse},
        describe_client_quotas::{
            DescribeClientQuotasRequest, DescribeClientQuotasResponse,
            request::ComponentData,
            response::{EntityData, EntryData, ValueData},
        },
    },
    wire::Str,
};

use super::{AccessApis, check_count};
use crate::handlers::rules::{Refusable, error_of};

/// How a component of a filter matches.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const SPECIFIED: i8 = 2;

fn check_filter(components: &[ComponentData]) -> Result<(), Refusal> {
    for ComponentData { entity_type, match_type, match_value } in components {
        if let Err(why) = Entity::from_components([(&**entity_type, None)]) {
            return refuse(
                if entity_type.is_empty() {
                    ErrorCode::InvalidRequest
                } else {
                    ErrorCode::UnsupportedVersion
                },
                why,
            );
        }
        if !matches!((*match_type, match_value), (EXACT, Some(_)) | (DEFAULT | SPECIFIED, None)) {
            return refuse(
                ErrorCode::InvalidRequest,
                "Match type 0 needs a name, and the types 1 and 2 must have none.",
            );
        }
    }
    Entity::from_components(components.iter().map(|part| (&*part.entity_type, None)))
        .map(drop)
        .or_else(|why| refuse(ErrorCode::InvalidRequest, why))
}

impl<E: Env> AccessApis<'_, E> {
    pub(in crate::handlers) async fn alter_quotas(
        &self,
        request: &AlterClientQuotasRequest,
    ) -> AlterClientQuotasResponse {
        if let Err(refusal) = check_count(request.entries.len()) {
            return request.refused(&refusal.into());
        }
        let entries: Vec<_> = request
            .entries
            .iter()
            .map(|entry| {
                let entity = Entity::from_components(
                    entry.entity.iter().map(|part| (&*part.entity_type, part.entity_name.as_deref())),
                );
                (
                    entity,
                    entry
                        .ops
                        .iter()
                        .map(|op| (&*op.key, (!op.remove).then_some(op.value)))
                        .collect::<Vec<_>>(),
                )
            })
            .collect();
        let outcomes = self
            .controller
            .configure(&entries, request.validate_only, |image, (entity, changes)| {
                controller::alter_quotas(
                    image,
                    entity.clone().or_else(|why| refuse(ErrorCode::InvalidRequest, why))?,
                    changes,
                )
            })
            .await;
        let mut response = request.refused(&ErrorCode::None.into());
        for ((result, error), (entity, changes)) in
            response.entries.iter_mut().zip(outcomes.into_iter().map(error_of)).zip(entries)
        {
            (result.error_code, result.error_message) = (error.code, error.message);
            if let (Ok(entity), false) = (entity, request.validate_only) {
                let changes: Vec<String> = changes
                    .iter()
                    .map(|(key, rate)| rate.map_or(format!("delete {key}"), |rate| format!("{key}={rate}")))
                    .collect();
                self.caller.changed("Quota", &entity.to_string(), &changes.join(" "), error.code);
            }
        }
        response
    }

    pub(in crate::handlers) fn describe_quotas(
        &self,
        request: &DescribeClientQuotasRequest,
    ) -> DescribeClientQuotasResponse {
        if let Err(refusal) = check_filter(&request.components) {
            return request.refused(&refusal.into());
        }
        let is_selected = |entity: &Entity| {
            let has = |wanted: &ComponentData| {
                entity.components().any(|(kind, name)| {
                    wanted.entity_type == kind
                        && (wanted.match_type == SPECIFIED || wanted.match_value.as_deref() == name)
                })
            };
            request.components.iter().all(has)
                && (!request.strict || entity.components().count() == request.components.len())
        };
        let image = self.caller.image();
        let entries =
            image.access().quotas().entities().iter().filter(|(entity, _)| is_selected(entity)).map(
                |(entity, rates)| EntryData {
                    entity: entity
                        .components()
                        .map(|(kind, name)| EntityData {
                            entity_type: kind.into(),
                            entity_name: name.map(Str::from),
                        })
                        .collect(),
                    values: rates
                        .iter()
                        .map(|(kind, rate)| ValueData { key: kind.key().into(), value: *rate })
                        .collect(),
                },
            );
        DescribeClientQuotasResponse { entries: Some(entries.collect()), ..Default::default() }
    }
}
