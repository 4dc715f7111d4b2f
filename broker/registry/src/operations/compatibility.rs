//! Applies a subject's compatibility level, and words the refusal.

use std::collections::BTreeSet;

use ottla_base::collect::CollectTree;
use ottla_schema::{Policy, Problem, SchemaType, abridged};
use serde_json::json;

use super::{
    Call, Outcome,
    draft::{self, Draft},
    settings, versions,
};
use crate::{
    error::{Code, Error, Result},
    model::{content::Content, settings::Config, word},
    rest::route::Wanted,
    store::catalog::Version,
};

/// How much of the old schema a refusal quotes.
const QUOTED_MAX_BYTES: usize = 2_000;

/// In Confluent's form, whose words people search for.
fn message(problem: &Problem, kind: SchemaType) -> String {
    let quote = if kind == SchemaType::Avro { '\'' } else { '"' };
    format!("{{errorType:{quote}{}{quote}, description:{quote}{problem}{quote}}}", problem.code)
}

fn reserved(content: &Content) -> BTreeSet<&str> {
    content
        .property("confluent:reserved")
        .unwrap_or_default()
        .split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty())
        .collect_tree()
}

/// The checks of `validateFields`.
fn field_messages(draft: &Draft, previous: Option<&Version>) -> Vec<String> {
    let own = reserved(&draft.content);
    let released = previous
        .into_iter()
        .flat_map(|version| reserved(&version.content))
        .filter(|name| !own.contains(name));
    let used = draft.schema.field_names().into_iter().filter(|name| own.contains(name));
    let used =
        used.map(|name| format!("the field '{name}' is listed in confluent:reserved. To pass, rename it"));
    used.chain(
        released.map(|name| format!("'{name}' is removed from confluent:reserved. To pass, keep it there")),
    )
    .collect()
}

/// Why a draft cannot follow the given versions, of which the newest comes first. Empty if it can.
pub(super) fn messages<'a>(
    call: &Call<'_>,
    draft: &Draft,
    config: &Config,
    earlier: impl Iterator<Item = &'a Version>,
) -> Result<Vec<String>> {
    let (level, validates_fields) =
        (config.compatibility_level.unwrap_or_default(), config.validate_fields == Some(true));
    let policy = if config.compatibility_policy.as_deref() == Some("LENIENT") {
        Policy::Lenient
    } else {
        Policy::Strict
    };
    let in_group = |version: &&Version| {
        config
            .compatibility_group
            .as_ref()
            .is_none_or(|key| version.content.property(key) == draft.content.property(key))
    };
    let mut earlier =
        earlier.filter(in_group).take(if level.is_transitive() { usize::MAX } else { 1 }).peekable();
    let mut messages = Vec::new();
    if validates_fields {
        if let Some(name) = draft.schema.field_names().iter().find(|name| name.starts_with("$$")) {
            return Err(Code::InvalidSchema.because(format_args!(
                "the property '{name}' begins with $$, which validateFields forbids"
            )));
        }
        messages = field_messages(draft, earlier.peek().copied());
    }
    for version in earlier.filter(|_| !level.directions().is_empty()) {
        let old = draft::parse_stored(call, version)?;
        let mut problems: Vec<Problem> = level
            .directions()
            .iter()
            .flat_map(|direction| draft.schema.check(&old, *direction, policy))
            .collect();
        problems.dedup();
        if !problems.is_empty() {
            messages.extend(problems.iter().map(|problem| message(problem, old.kind())));
            messages.push(format!("{{oldSchemaVersion: {}}}", version.number));
            messages.push(format!("{{oldSchema: '{}'}}", abridged(old.text(), QUOTED_MAX_BYTES)));
            break;
        }
    }
    messages.extend(
        (!messages.is_empty())
            .then(|| format!("{{validateFields: '{validates_fields}', compatibility: '{}'}}", word(&level))),
    );
    Ok(messages)
}

/// Tests against one version, or against all that the level names.
pub(super) fn test(call: &Call<'_>, subject: &str, only: Option<Wanted>) -> Result<Outcome> {
    let (submission, config, is_verbose) =
        (call.body()?, settings::config(call, subject), call.query.flag("verbose"));
    let earlier = match only {
        Some(wanted @ Some(_)) => vec![
            versions::find(call.state, subject, wanted, false)
                .map_err(|e| Error { code: Code::VersionNotFound, ..e })?,
        ],
        Some(None) => call.state.catalog.live(subject).rev().take(1).collect(),
        None => call.state.catalog.live(subject).rev().collect(),
    };
    let checked = Draft::new(call, subject, &submission).and_then(|mut draft| {
        draft.normalize_if_asked(call, &config)?;
        draft.validate(call.state, subject, &config)?;
        draft.inherit(call.state, subject, &config);
        messages(call, &draft, &config, earlier.into_iter())
    });
    let messages = match checked {
        Err(e) if is_verbose && e.code == Code::InvalidSchema => vec![e.message],
        checked => checked?,
    };
    let mut response = json!({ "is_compatible": messages.is_empty() });
    if is_verbose {
        response["messages"] = messages.into();
    }
    Ok(Outcome::json(&response))
}
