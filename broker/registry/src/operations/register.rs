//! Registration. The order of the checks is Confluent's, since it decides which error a client sees.

use ottla_client::acl::Operation;

use super::{Call, Outcome, compatibility, draft::Draft, settings, tags, versions, views};
use crate::{
    error::{Code, Result, refuse},
    model::{content::Content, metadata, rules::RuleSet, subject},
    rest::{
        body::{Retagging, Submission},
        route::Wanted,
    },
    store::{State, catalog::Version, records},
};

pub(super) fn register(call: &Call<'_>, subject: &str, mut submission: Submission) -> Result<Outcome> {
    subject::check(subject)?;
    submission.id.take_if(|id| *id < 0);
    let (state, config, is_import) =
        (call.state, settings::config(call, subject), settings::mode(call.state, subject).is_import());
    let latest = state.catalog.live(subject).next_back();
    if submission.schema.trim().is_empty() {
        let Some(latest) = latest else {
            refuse!(InvalidSchema, "the schema is empty: send its text as the string \"schema\"")
        };
        submission = with_schema(&latest.content, submission);
    }
    let mut draft = Draft::new(call, subject, &submission)?;
    tags::apply(call, &mut draft, &submission, latest)?;
    if !is_import {
        draft.normalize_if_asked(call, &config)?;
    }
    let existing = |draft: &Draft| {
        let number = if submission.version == -1 {
            latest.map_or(0, |latest| latest.number)
        } else {
            submission.version
        };
        let is_meant = |version: &Version| {
            !version.is_deleted
                && submission.id.is_none_or(|id| id == version.id)
                && [0, version.number].contains(&number)
        };
        draft
            .find(call, subject, is_meant)
            .map(|found| views::registered(call, found, &submission.schema, *found.content == draft.content))
    };
    if (is_import || !config.adds_to_schemas())
        && let Some(outcome) = existing(&draft)
    {
        return outcome;
    }
    settings::check_writable(state, subject)?;
    let new = if is_import {
        imported(call, subject, &submission, draft.content)?
    } else {
        if submission.id.is_some() {
            refuse!(
                NotPermitted,
                "the subject '{subject}' is not in IMPORT mode: leave out the id, or set that mode"
            );
        }
        draft.inherit(state, subject, &config);
        if let Some(outcome) = existing(&draft) {
            return outcome;
        }
        draft.validate(state, subject, &config)?;
        if call.query.flag("force") {
            call.require(Operation::AlterConfigs, subject)?;
        } else if let messages @ [_, ..] =
            &compatibility::messages(call, &draft, &config, state.catalog.live(subject).rev())?[..]
        {
            refuse!(
                Incompatible,
                "the schema is incompatible with an earlier schema for subject \"{subject}\", details: [{}]",
                messages.join(", ")
            );
        }
        numbered(state, subject, &submission, draft.content)?
    };
    Ok(views::registered(call, &new, &submission.schema, true)?.after(changes(state, &new, is_import)))
}

fn with_schema(of: &Content, rest: Submission) -> Submission {
    Submission {
        schema: of.schema.to_string(),
        schema_type: Some(of.schema_type.to_string()),
        references: of.references.clone(),
        ..rest
    }
}

fn after(highest: i32) -> Result<i32> {
    highest.checked_add(1).ok_or_else(|| {
        Code::NotPermitted
            .because("the highest possible id or version has been imported: use another context")
    })
}

/// Gives new content the next version, and the id that it has elsewhere in the context or else the next.
fn numbered(state: &State, subject: &str, submission: &Submission, mut content: Content) -> Result<Version> {
    let (context, number) = (subject::context(subject), after(state.highest_version(subject))?);
    if 0 < submission.version && submission.version != number {
        refuse!(InvalidSchema, "the next version of '{subject}' is {number}, not {}", submission.version);
    }
    let inherited = state.catalog.live(subject).next_back().filter(|_| submission.metadata.is_none());
    if submission.version != 0
        || inherited.map_or(&content, |latest| &latest.content).property(metadata::VERSION).is_some()
    {
        content
            .metadata
            .get_or_insert_default()
            .properties
            .insert(metadata::VERSION.into(), number.to_string());
    }
    let known = state
        .catalog
        .with_guid(content.guid())
        .find(|other| other.context() == context && *other.content == content);
    let id = known.map_or_else(|| after(state.highest_id(context)), |other| Ok(other.id))?;
    Ok(Version::new(subject, number, id, content))
}

fn imported(call: &Call<'_>, subject: &str, submission: &Submission, content: Content) -> Result<Version> {
    let Some(id) = submission.id else {
        refuse!(
            NotPermitted,
            "the subject '{subject}' is in IMPORT mode: give an id, or set the mode READWRITE"
        )
    };
    // Ids belong to all subjects of a context. Choosing one could use them up, or give a deleted one a new meaning.
    call.require(Operation::AlterConfigs, "")?;
    let number =
        if 0 < submission.version { submission.version } else { after(call.state.highest_version(subject))? };
    if call
        .state
        .catalog
        .with_id(subject::context(subject), id)
        .next()
        .is_some_and(|other| *other.content != content)
    {
        refuse!(NotPermitted, "the id {id} already names another schema: import into another context");
    }
    if let Some(other) = call.state.catalog.get(subject, number).filter(|other| other.id != id) {
        refuse!(
            NotPermitted,
            "version {number} of '{subject}' already has the id {}: delete it permanently first",
            other.id
        );
    }
    Ok(Version::new(subject, number, id, content))
}

fn changes(state: &State, new: &Version, is_import: bool) -> Vec<ottla_client::table::Change> {
    let (context, mut changes) = (new.context(), Vec::new());
    if context != subject::DEFAULT_CONTEXT && !state.contexts.contains(context) {
        changes.push(records::context(context, true));
    }
    let is_highest = state.highest_id(context) < new.id;
    ottla_base::planted!("registry/stores-no-highest-id": is_highest = false);
    if is_highest {
        changes.push(records::highest_id(context, new.id));
    }
    let is_replaced = |old: &&Version| {
        !is_import && old.is_deleted && old.id == new.id && state.catalog.referrers(old).next().is_none()
    };
    changes.extend(state.catalog.versions(&new.subject).iter().filter(is_replaced).map(records::tombstone));
    changes.push(records::schema(new, false));
    changes
}

pub(super) fn retag(call: &Call<'_>, subject: &str, wanted: Wanted) -> Result<Outcome> {
    let request: Retagging = call.body()?;
    let base = &versions::find(call.state, subject, wanted, false)?.content;
    let mut rule_set =
        RuleSet::merged([&request.rule_set.or(base.rule_set.clone()), &request.rules_to_merge]);
    rule_set.iter_mut().for_each(|rules| rules.remove(&request.rules_to_remove));
    let submission = Submission {
        metadata: request.metadata.or(base.metadata.clone()),
        rule_set,
        version: request.new_version.map_or_else(|| after(call.state.highest_version(subject)), Ok)?,
        schema_tags_to_add: request.tags_to_add,
        schema_tags_to_remove: request.tags_to_remove,
        ..Submission::default()
    };
    register(call, subject, with_schema(base, submission))
}
