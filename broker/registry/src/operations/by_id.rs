//! Schemas by the id or the guid that a record carries.

use std::collections::BTreeSet;

use ottla_base::collect::CollectTree;
use ottla_client::acl::Operation;
use serde_json::json;
use uuid::Uuid;

use super::{Call, Outcome, views};
use crate::{
    access::permission_on,
    error::{Code, Error, Result, refuse},
    model::subject,
    rest::route::Shape,
    store::catalog::Version,
};

/// A version that the user may see: a live one if possible, and the first by subject.
fn representative<'a>(
    call: &Call<'_>,
    mut versions: impl Iterator<Item = &'a Version> + Clone,
) -> Result<&'a Version> {
    let mut visible = versions.clone().filter(|version| call.sees(&version.subject));
    if let Some(found) = visible.clone().find(|version| !version.is_deleted).or_else(|| visible.next()) {
        return Ok(found);
    }
    let Some(hidden) = versions.next() else {
        refuse!(
            SchemaNotFound,
            "schema not found: check that its records were written with this registry and context"
        )
    };
    let denied = Some(permission_on(Operation::Describe, &hidden.subject));
    Err(Error {
        denied,
        ..Code::Denied
            .because("this request needs an ACL that allows Describe on a topic that uses the schema")
    })
}

/// The parameter `subject` selects the context.
fn find<'a>(call: &Call<'a>, id: i32) -> Result<&'a Version> {
    let catalog = &call.state.catalog;
    let hint = subject::qualified(
        subject::context(&call.route.subject),
        call.query.get("subject").unwrap_or_default(),
    );
    let hint = call.unaliased(&hint);
    let (context, name) = subject::split(&hint);
    if name.is_empty() {
        return representative(call, catalog.with_id(context, id));
    }
    let own = |name: String| {
        catalog
            .versions(&name)
            .iter()
            .filter(|version| version.id == id)
            .min_by_key(|version| version.is_deleted)
    };
    let is_settled = !catalog.versions(&hint).is_empty() && catalog.with_id(context, id).next().is_some();
    match call
        .sees(&hint)
        .then(|| call.namesakes(&hint).take(if is_settled { 1 } else { usize::MAX }).find_map(own))
        .flatten()
    {
        Some(found) => Ok(found),
        None => representative(
            call,
            catalog.with_id(context, id).take_while(|_| context == subject::DEFAULT_CONTEXT),
        ),
    }
}

fn uses<'a>(call: &'a Call<'_>, id: i32) -> Result<impl Iterator<Item = &'a Version>> {
    let is_listed = call.listed();
    Ok(call
        .state
        .catalog
        .with_id(find(call, id)?.context(), id)
        .filter(move |version| is_listed(version.is_deleted) && call.sees(&version.subject)))
}

pub(super) fn schema(call: &Call<'_>, id: i32, shape: Shape) -> Result<Outcome> {
    let found = find(call, id)?;
    // The named subject may just have got this id in another context.
    let is_lasting = call.query.get("subject").is_none_or(|hint| hint.is_empty() || *found.subject == *hint);
    Ok(Outcome { is_lasting, ..views::by_id(call, found, shape, true)? })
}

pub(super) fn subjects(call: &Call<'_>, id: i32) -> Result<Outcome> {
    call.page(uses(call, id)?.map(|version| &version.subject).collect_tree::<BTreeSet<_>>())
}

pub(super) fn versions(call: &Call<'_>, id: i32) -> Result<Outcome> {
    call.page(uses(call, id)?.map(|version| json!({ "subject": version.subject, "version": version.number })))
}

fn with_guid<'a>(call: &Call<'a>, guid: Option<Uuid>) -> impl Iterator<Item = &'a Version> + Clone {
    guid.map(|guid| call.state.catalog.with_guid(guid)).into_iter().flatten()
}

pub(super) fn schema_of_guid(call: &Call<'_>, guid: Option<Uuid>) -> Result<Outcome> {
    // Anyone can compute a guid, so a denial would reveal that a guessed schema exists.
    let found = representative(call, with_guid(call, guid).filter(|version| call.sees(&version.subject)))?;
    Ok(Outcome { is_lasting: true, ..views::by_id(call, found, Shape::Object, false)? })
}

pub(super) fn ids_of_guid(call: &Call<'_>, guid: Option<Uuid>) -> Outcome {
    let ids: BTreeSet<_> = with_guid(call, guid)
        .filter(|version| call.sees(&version.subject))
        .map(|version| (version.context(), version.id))
        .collect_tree();
    Outcome::json(
        &ids.iter().map(|(context, id)| json!({ "context": context, "id": id })).collect::<Vec<_>>(),
    )
}
