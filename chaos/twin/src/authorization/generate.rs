//! ACLs and requests over a few names. The requests are well-formed, so that authorization decides, and change little.

use ottla_codegen::schema::{Api, Field, Struct, Type};
use ottla_core::acl::{Acl, CLUSTER, EVERYONE, Operation, PatternType, Permission, ResourceType};

use crate::{
    codec::{self, Codec},
    draw::Draw,
    shares::is_share_api,
    value::{Value, parse},
};

pub(super) const USERS: usize = 20;
/// The first so many users are denied `ClusterAction`.
pub(super) const WITHOUT_CLUSTER_ACTION: usize = 3;
/// The topics, groups and transactional ids that exist.
pub(super) const NAMES: [&str; 5] = ["a", "ab", "abc", "b", "c"];
/// A share group is named by one of `NAMES` and this.
pub(super) const SHARE_SUFFIX: &str = "-queue";

pub(super) struct Requests {
    draw: Draw,
    /// The names that the current request has not used. Repeated names are errors of their own.
    unused: Vec<&'static str>,
    /// Makes each missing name new, because a request may create it.
    serial: usize,
}

impl Requests {
    pub(super) fn new(draw: Draw) -> Requests {
        Requests { draw, unused: Vec::new(), serial: 0 }
    }

    /// A CreateAcls request.
    pub(super) fn acls(&mut self) -> Value {
        let has_wildcards = self.draw.one_in(2);
        let mut acls: Vec<Acl> =
            (0..USERS * 16).map(|n| self.acl(&format!("User:u{}", n % USERS), has_wildcards)).collect();
        acls.extend(
            (0..3)
                .map(|_| self.acl(EVERYONE, false))
                .filter(|acl| acl.resource_type != ResourceType::Cluster),
        );
        acls.extend((0..WITHOUT_CLUSTER_ACTION).map(|n| Acl {
            permission: Permission::Deny,
            ..Acl::allow(&format!("User:u{n}"), Operation::ClusterAction, ResourceType::Cluster, CLUSTER)
        }));
        let creations = acls.iter().map(|acl| parse(&format!(
            "{{resource_type: {}, resource_name: {:?}, resource_pattern_type: {}, principal: {:?}, host: {:?}, operation: {}, \
             permission_type: {}}}",
            acl.resource_type as i8, acl.name, acl.pattern_type as i8, acl.principal, acl.host, acl.operation as i8, acl.permission as i8)));
        Value::Struct(vec![("creations".into(), Value::List(creations.collect()))])
    }

    /// Without wildcards, `c` has no ACLs.
    fn acl(&mut self, principal: &str, has_wildcards: bool) -> Acl {
        use ResourceType::*;
        let draw = &mut self.draw;
        let kind = draw.pick(&[Topic, Topic, Topic, Group, Group, TransactionalId, Cluster]);
        let name = if kind == Cluster {
            CLUSTER
        } else if has_wildcards && draw.one_in(4) {
            "*"
        } else {
            draw.pick(&NAMES[..4])
        };
        let operation = if draw.one_in(5) { Operation::All } else { draw.pick(kind.operations()) };
        Acl {
            pattern_type: if NAMES.contains(&name) {
                draw.pick(PatternType::VALUES)
            } else {
                PatternType::Literal
            },
            permission: if draw.one_in(6) { Permission::Deny } else { Permission::Allow },
            host: draw.pick(&["*", "*", "*", "*", "127.0.0.1", "192.0.2.1"]).into(),
            ..Acl::allow(principal, operation, kind, name)
        }
    }

    pub(super) fn request(&mut self, api: &Api, version: i16) -> Value {
        let codec = Codec::new(api, &api.request, version);
        self.unused = NAMES.into();
        let by_id = self.draw.one_in(2) && (api.name != "Metadata" || 12 <= version);
        self.body(&Context { api: &api.name, codec: &codec, by_id }, codec.top(), 0)
    }

    fn name(&mut self) -> String {
        if self.draw.one_in(4) || self.unused.len() < 2 {
            self.serial += 1;
            return format!("{}-missing-{}", self.draw.pick(&NAMES), self.serial);
        }
        self.existing()
    }

    fn existing(&mut self) -> String {
        if self.unused.is_empty() {
            self.unused = NAMES.into();
        }
        self.unused.swap_remove(self.draw.below(self.unused.len())).into()
    }

    fn body(&mut self, context: &Context<'_>, definition: &Struct, depth: usize) -> Value {
        let fields = definition
            .fields
            .iter()
            .filter(|field| context.codec.has(field) && field.tag.is_none_or(|(tag, _)| tag < 1_000));
        let mut body = Value::Struct(
            fields.map(|field| (field.name.clone(), self.field(context, field, depth))).collect(),
        );
        let is_of_broker =
            context.api.contains("Configs") && matches!(body.get("resource_type"), Some(Value::Int(4 | 8)));
        let replaced = match (body.get("name"), body.get("topic_id")) {
            _ if is_of_broker => ("resource_name", Value::Text("1".into())),
            (Some(_), Some(_)) if context.by_id => ("name", Value::Null),
            (Some(_), Some(_)) => ("topic_id", Value::Uuid([0; 16])),
            _ => return body,
        };
        *body.get_mut(replaced.0).expect("the structure has the field") = replaced.1;
        body
    }

    fn field(&mut self, context: &Context<'_>, field: &Field, depth: usize) -> Value {
        let (api, name) = (context.api, field.name.as_str());
        if let Some(choices) = fixed(api, name) {
            return parse(self.draw.pick(choices));
        }
        if name.starts_with("group_id") && is_share_api(api) && self.draw.one_in(2) {
            let group = Value::Text(format!("{}{SHARE_SUFFIX}", self.existing()));
            return if name == "group_ids" { Value::List(vec![group]) } else { group };
        }
        if context.codec.may_be_null(field)
            && matches!(name, "topics" | "transactional_id")
            && self.draw.one_in(4)
        {
            return Value::Null;
        }
        let Type::Array(inner) = &field.ty else { return self.item(context, field, &field.ty, depth) };
        // Kafka does not answer some requests that alter several resources.
        let may_have_several = depth == 0
            && !api.contains("AlterConfigs")
            && !matches!(name, "dirs" | "markers" | "transactions");
        let count = if may_have_several { 1 + self.draw.below(3) } else { 1 };
        Value::List((0..count).map(|_| self.item(context, field, inner, depth)).collect())
    }

    fn item(&mut self, context: &Context<'_>, field: &Field, ty: &Type, depth: usize) -> Value {
        match (ty, context.codec.inner(ty)) {
            (_, Some(definition)) => self.body(context, definition, depth + 1),
            _ if field.name == "topic_id" => Value::Variable(self.existing()),
            (Type::Primitive(kind), _) if kind == "string" => Value::Text(self.name()),
            _ if matches!(field.ty, Type::Array(_)) => Value::Int(0),
            _ => codec::default(field),
        }
    }
}

struct Context<'a> {
    api: &'a str,
    codec: &'a Codec<'a>,
    /// Where a topic can be named in both ways.
    by_id: bool,
}

/// The values of the fields that do not name a resource, where the default will not do.
fn fixed(api: &str, field: &str) -> Option<&'static [&'static str]> {
    Some(match field {
        "validate_only" => &["true"],
        "allow_auto_topic_creation" | "verify_only" => &["true", "false"],
        _ if field.ends_with("authorized_operations") => &["true"],
        "timeout_ms" | "transaction_timeout_ms" | "rebalance_timeout_ms" => &["30000"],
        "acks" | "num_partitions" | "replication_factor" | "mechanism" => &["1"],
        "count" => &["2"],
        "key_type" => &["0", "1"],
        "broker_id" | "voter_id" => &["77"],
        "replica_id" => &["-1", "-1", "-1", "77"],
        "producer_id" if api != "InitProducerId" => &["424242"],
        "records" => &["batch()", "batch()", "batch(pid=424242, epoch=0, seq=0, bits=16)"],
        // Nobody joins a group, so no request waits for another.
        "member_epoch" if api.ends_with("GroupHeartbeat") => &["7"],
        // A fetch opens a session, and an acknowledgement follows such a fetch.
        "share_session_epoch" if api == "ShareAcknowledge" => &["1"],
        "acknowledgement_batches" if api == "ShareFetch" => &["[]"],
        "max_records" | "batch_size" => &["1"],
        "task_offsets" | "task_end_offsets" | "active_tasks" | "standby_tasks" | "warmup_tasks" => &["null"],
        "member_id" if api == "OffsetFetch" => &["null"],
        "member_id" | "metadata" | "committed_metadata" if api != "JoinGroup" => &["\"m\""],
        "assignments" if api == "CreatePartitions" => &["null"],
        "assignments"
        | "configs"
        | "forgotten_topics_data"
        | "states_filter"
        | "types_filter"
        | "state_filters"
        | "producer_id_filters"
        | "resource_types"
        | "components"
        | "upsertions" => &["[]"],
        "cursor"
        | "cluster_id"
        | "group_instance_id"
        | "instance_id"
        | "transactional_id_pattern"
        | "subscribed_topic_regex"
        | "server_assignor"
        | "replicas"
        | "host_filter" => &["null"],
        "entity_type" => &["\"user\""],
        "resource_type" if api == "CreateAcls" => &["6"],
        "resource_type" if api == "AlterConfigs" => &["2", "2", "4", "16", "32"],
        "resource_type" => &["2", "2", "4", "8", "16", "32"],
        "principal" => &["\"User:other\""],
        "operation" | "permission_type" if api == "CreateAcls" => &["3"],
        "operation" | "permission_type" => &["1", "1", "3"],
        "resource_type_filter" if api == "DeleteAcls" => &["6"],
        "resource_type_filter" => &["2", "3", "5"],
        "pattern_type_filter" => &["1", "2", "3", "4"],
        "principal_filter" => &["null", "null", "\"User:u1\""],
        _ => return None,
    })
}
