//! Generated requests about ACLs, SCRAM credentials and quotas. Their fields depend on each other, so values drawn one by one
//! would hardly ever make a valid request.

use crate::draw::Draw;

const NAMES: &[&str] = &["\"~a\"", "\"~a\"", "\"~b\"", "\"~c\""];
const QUOTAS: &[&str] = &[
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
    "connection_creation_rate",
    "nonsense",
];

/// The body of a request, if the API is one of these.
pub(crate) fn request(api: &str, draw: &mut Draw) -> Option<String> {
    let name = draw.pick(NAMES);
    // Kafka closes the connection over an unknown enum value.
    let access = format!("operation: {}, permission_type: {}", draw.pick(&[2, 3, 4, 8]), draw.pick(&[2, 3]));
    let (kind, pattern) = (draw.pick(&[2, 3, 5]), draw.pick(&[3, 4]));
    let filter = format!(
        "{{resource_type_filter: {kind}, resource_name_filter: {name}, pattern_type_filter: {pattern}, {access}}}"
    );
    let mechanism = draw.pick(&[1, 1, 1, 2, 2, 0]);
    Some(match api {
        "CreateAcls" => format!(
            "{{creations: [{{resource_type: {kind}, resource_name: {name}, resource_pattern_type: {pattern}, \
             principal: \"User:a\", host: \"*\", {access}}}]}}"
        ),
        "DescribeAcls" => filter,
        "DeleteAcls" => format!("{{filters: [{filter}]}}"),
        "AlterUserScramCredentials" if draw.one_in(3) => {
            format!("{{deletions: [{{name: {name}, mechanism: {mechanism}}}]}}")
        }
        "AlterUserScramCredentials" => format!(
            "{{upsertions: [{{name: {name}, mechanism: {mechanism}, iterations: {}, salt: x\"0102\", salted_password: x\"{}\"}}]}}",
            draw.pick(&[4_096, 4_096, 16_384, 4_095, 16_385]),
            "ab".repeat(32 * mechanism.max(1))
        ),
        "DescribeUserScramCredentials" => format!("{{users: [{{name: {name}}}]}}"),
        // No default quota is set: it would throttle later cases.
        "AlterClientQuotas" => format!(
            "{{entries: [{{entity: [{{entity_type: {:?}, entity_name: {name}}}], \
             ops: [{{key: {:?}, value: {}, remove: {}}}]}}], validate_only: {}}}",
            draw.pick(&["user", "user", "client-id", "nonsense"]),
            draw.pick(QUOTAS),
            draw.pick(&["100.0", "100.0", "7.0", "1.5", "0.0", "-1.0"]),
            draw.one_in(5),
            draw.one_in(5)
        ),
        "DescribeClientQuotas" => format!(
            "{{components: [{{entity_type: {:?}, match_type: 0, match: {name}}}], strict: {}}}",
            draw.pick(&["user", "user", "client-id", "nonsense"]),
            draw.one_in(2)
        ),
        _ => return None,
    })
}

/// A step that changes what the API describes.
pub(crate) fn change(api: &str, draw: &mut Draw) -> Option<String> {
    let alter = match api {
        "DescribeClientQuotas" => "AlterClientQuotas",
        "DescribeUserScramCredentials" => "AlterUserScramCredentials",
        _ => return None,
    };
    Some(format!("s {alter} 0 {}", request(alter, draw)?))
}
