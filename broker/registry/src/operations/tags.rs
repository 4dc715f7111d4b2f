//! Finds and changes the tags inside a schema.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::collect::CollectTree;
use ottla_schema::{
    Schema,
    tags::{Entity, EntityType},
};

use super::{
    Call,
    draft::{self, Draft},
};
use crate::{
    error::{Result, refuse},
    rest::body::{Submission, Tags},
    store::catalog::Version,
};

fn find(call: &Call<'_>, version: &Version, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<Tags>> {
    let mut found = Vec::new();
    draft::parse_stored(call, version)?.retagged(&mut |schema_entity, tags| {
        let tags: Vec<String> = tags.iter().filter(|tag| is_wanted(tag)).cloned().collect();
        found.extend((!tags.is_empty()).then_some(Tags { schema_entity, tags }));
    })?;
    Ok(found)
}

/// The tags that the parameter `findTags` asks for.
pub(super) fn requested(call: &Call<'_>, version: &Version) -> Result<Vec<Tags>> {
    let wanted: BTreeSet<&str> = call.query.all("findTags").collect_tree();
    if wanted.is_empty() {
        Ok(Vec::new())
    } else {
        find(call, version, |tag| wanted.contains(tag) || wanted.contains("*"))
    }
}

fn key(entity: &Entity) -> (EntityType, String) {
    (entity.entity_type, entity.entity_path.trim_start_matches('.').into())
}

fn by_entity(all: &[Tags]) -> BTreeMap<(EntityType, String), Vec<String>> {
    let mut map = BTreeMap::<_, Vec<_>>::new();
    all.iter().for_each(|one| map.entry(key(&one.schema_entity)).or_default().extend_from_slice(&one.tags));
    map
}

pub(super) fn apply(
    call: &Call<'_>,
    draft: &mut Draft,
    submission: &Submission,
    latest: Option<&Version>,
) -> Result<()> {
    let inherited = latest
        .filter(|_| submission.propagate_schema_tags)
        .map(|latest| find(call, latest, |_| true))
        .transpose()?
        .unwrap_or_default();
    let [mut inherited, mut added, mut removed] =
        [&inherited, &submission.schema_tags_to_add, &submission.schema_tags_to_remove]
            .map(|all| by_entity(all));
    if inherited.is_empty() && added.is_empty() && removed.is_empty() {
        return Ok(());
    }
    let text = draft.schema.retagged(&mut |entity, tags| {
        let key = key(&entity);
        tags.extend(inherited.remove(&key).into_iter().chain(added.remove(&key)).flatten());
        let mut excluded: BTreeSet<String> = removed.remove(&key).into_iter().flatten().collect_tree();
        tags.retain(|tag| excluded.insert(tag.clone()));
    })?;
    if let Some((_, path)) = added.keys().chain(removed.keys()).next() {
        refuse!(InvalidSchema, "the schema has no such record or field to tag: '{path}'");
    }
    draft.replace(Schema::parse(draft.schema.kind(), &text, draft.schema.imports())?);
    Ok(())
}
