//! The groups in a token's claim. An ACL may deny a group, so a token is refused if its groups are uncertain.

use serde_json::Value;

/// Each group costs a lookup in every authorization.
const GROUPS_MAX: usize = 1_000;

/// Reads the claim `name`, which may be a path such as `realm_access.roles`.
pub(super) fn read(claims: &Value, name: &str) -> Result<Vec<String>, &'static str> {
    const MALFORMED: &str =
        "the claim in sasl.oauthbearer.groups.claim.name is neither a string nor a list of strings";
    // Microsoft Entra ID does this for users with many groups.
    if claims["_claim_names"].get(name).is_some() || name == "groups" && claims.get("hasgroups").is_some() {
        return Err("the token only refers to its groups: have the issuer include those of this application");
    }
    let groups: Vec<&str> = match find(claims, name) {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::String(scopes)) if matches!(name, "scope" | "scp") => scopes.split_whitespace().collect(),
        Some(Value::String(group)) => vec![group],
        Some(Value::Array(groups)) => {
            groups.iter().map(Value::as_str).collect::<Option<_>>().ok_or(MALFORMED)?
        }
        Some(_) => return Err(MALFORMED),
    };
    if groups.len() > GROUPS_MAX {
        return Err("the token has more than 1000 groups");
    }
    Ok(groups.into_iter().map(str::to_owned).collect())
}

/// A key may itself contain dots, as a URL or a client id does.
fn find<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    value.get(path).or_else(|| {
        path.match_indices('.').find_map(|(at, _)| find(value.get(&path[..at])?, &path[at + 1..]))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn groups_are_read_or_the_token_is_refused() {
        let claims = json!({
            "access": { "my.app": { "roles": ["a", "b"] } }, "scope": "a b", "team": "a b", "ids": ["a", 7],
            "_claim_names": { "groups": "source" }, "many": vec!["a"; 1_001],
        });
        assert_eq!(read(&claims, "access.my.app.roles").unwrap(), ["a", "b"]);
        assert_eq!(read(&claims, "scope").unwrap(), ["a", "b"]);
        assert_eq!(read(&claims, "team").unwrap(), ["a b"]);
        assert!(read(&claims, "absent").unwrap().is_empty());
        for name in ["access", "ids", "groups", "many"] {
            assert!(read(&claims, name).is_err(), "{name}");
        }
    }
}
