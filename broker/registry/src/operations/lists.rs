//! Listings across subjects. They leave out what the user may not see.

use std::collections::BTreeMap;

use super::{Call, Outcome, views::Full};
use crate::{
    error::{Result, refuse},
    model::subject::{self, ANY_CONTEXT, DEFAULT_CONTEXT},
};

const SCHEMAS_MAX: usize = 1_000;
const PAGE_MAX_BYTES: usize = 32 << 20;

fn prefix(call: &Call<'_>, default: &str) -> String {
    let given = call.query.get("subjectPrefix").unwrap_or(default);
    match &call.route.context {
        Some(context) => subject::qualified(context, given.trim_start_matches(ANY_CONTEXT)),
        None => subject::qualified(DEFAULT_CONTEXT, given),
    }
}

pub(super) fn subjects(call: &Call<'_>) -> Result<Outcome> {
    let (prefix, is_listed) = (prefix(call, ANY_CONTEXT), call.listed());
    let all = call
        .state
        .catalog
        .subjects(&prefix)
        .filter(|(_, versions)| is_listed(versions.iter().all(|version| version.is_deleted)));
    call.page(all.map(|(name, _)| name).filter(|name| call.sees(name)))
}

pub(super) fn schemas(call: &Call<'_>) -> Result<Outcome> {
    let (prefix, is_listed, is_latest_only) =
        (prefix(call, ""), call.listed(), call.query.flag("latestOnly"));
    let mut aliases: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    if call.query.flag("aliases") {
        for (name, _) in call.state.configs.iter().filter(|(name, config)| {
            config.alias.is_some() && subject::has_prefix(name, &prefix) && call.sees(name)
        }) {
            aliases.entry(call.unaliased(name)).or_default().push(name);
        }
    }
    let subjects = call.state.catalog.subjects(if aliases.is_empty() { &prefix } else { ANY_CONTEXT });
    let versions = subjects
        .filter(|(name, _)| {
            (subject::has_prefix(name, &prefix) || aliases.contains_key(*name)) && call.sees(name)
        })
        .flat_map(|(_, versions)| {
            let first =
                versions.iter().rposition(|version| is_listed(version.is_deleted)).filter(|_| is_latest_only);
            versions[first.unwrap_or(0)..].iter().filter(move |version| is_listed(version.is_deleted))
        });
    let mut body = Vec::from("[");
    for (at, version) in call.query.page(versions, SCHEMAS_MAX)?.into_iter().enumerate() {
        if PAGE_MAX_BYTES < body.len() {
            refuse!(Unprocessable, "this page exceeds {PAGE_MAX_BYTES} bytes: ask with limit={at} or less");
        }
        body.extend((0 < at).then_some(b','));
        body.extend_from_slice(
            &Outcome::json(&Full::new(version, aliases.get(&*version.subject).map_or(&[], Vec::as_slice)))
                .body,
        );
    }
    body.push(b']');
    Ok(Outcome { body: body.into(), ..Outcome::default() })
}

pub(super) fn contexts(call: &Call<'_>) -> Result<Outcome> {
    let prefix = call.query.get("contextPrefix").unwrap_or_default();
    call.page(
        [DEFAULT_CONTEXT]
            .into_iter()
            .chain(call.state.contexts.iter().map(String::as_str))
            .filter(|name| name.starts_with(prefix)),
    )
}
