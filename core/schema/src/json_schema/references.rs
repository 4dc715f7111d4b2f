//! Finds the target of a `$ref` among the documents at hand. Nothing is ever fetched.

use std::{collections::BTreeMap, rc::Rc};

use percent_encoding::percent_decode_str;

use crate::{Result, invalid, json::Json, limits};

const NAMED_MAX: usize = 20_000;

/// A document, or a part of one with its own `$id`. A `$ref` inside it is relative to it.
#[derive(Clone)]
pub(super) struct Resource<'a> {
    root: &'a Json,
    url: Rc<str>,
}

/// A schema, with the resource that it is in.
pub(super) type Place<'a> = (&'a Json, Resource<'a>);

/// Resources and anchors by their URLs.
pub(super) struct Documents<'a>(BTreeMap<String, Place<'a>>);

/// Resolves a URL against a base. Either may be relative, or not a valid URL at all, as the name of a reference may be.
fn join(base: &str, url: &str) -> String {
    if url.contains(':') {
        return url.into();
    }
    let mut parts: Vec<&str> = base.split('/').collect();
    let origin = if base.contains("://") { 3 } else { 0 };
    parts.truncate(if url.starts_with('/') { origin } else { origin.max(parts.len() - 1) });
    for part in url.split('/') {
        match part {
            "" | "." => {}
            ".." => parts.truncate(origin.max(parts.len().saturating_sub(1))),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

fn id(schema: &Json) -> Option<&str> {
    schema.get("$id")?.as_str().map(|id| id.trim_end_matches('#')).filter(|id| !id.is_empty())
}

impl<'a> Resource<'a> {
    pub(super) fn new(root: &'a Json, name: &str) -> Resource<'a> {
        let own = id(root).or_else(|| root.get("id")?.as_str()).filter(|id| !id.starts_with('#'));
        Resource {
            root,
            url: own.map_or_else(|| name.into(), |id| join(name, id.trim_end_matches('#')).into()),
        }
    }

    /// The resource of a schema directly inside this one.
    pub(super) fn enter(&self, schema: &'a Json) -> Resource<'a> {
        let is_new = !std::ptr::eq(schema, self.root) && id(schema).is_some_and(|id| !id.contains('#'));
        if is_new { Resource::new(schema, &self.url) } else { self.clone() }
    }
}

impl<'a> Documents<'a> {
    pub(super) fn new(root: &'a Json, imports: &'a [(&'a str, Json)]) -> Result<Documents<'a>> {
        let mut documents = Documents(BTreeMap::new());
        for (name, document) in imports.iter().map(|(name, document)| (*name, document)).chain([("", root)]) {
            let resource = Resource::new(document, name);
            documents.index(document, &resource)?;
            documents
                .0
                .extend([name.to_owned(), join("", name)].map(|name| (name, (document, resource.clone()))));
        }
        Ok(documents)
    }

    fn index(&mut self, json: &'a Json, enclosing: &Resource<'a>) -> Result<()> {
        json.get("$id").and_then(Json::as_str).map_or(Ok(()), limits::check_name)?;
        if NAMED_MAX < self.0.len() {
            return Err(invalid!("the schema has more than {NAMED_MAX} ids and anchors"));
        }
        let resource = enclosing.enter(json);
        limits::check_name(&resource.url)?;
        if std::ptr::eq(json, resource.root) {
            self.0.insert(resource.url.to_string(), (json, resource.clone()));
        }
        let anchors = ["$anchor", "$dynamicAnchor"].into_iter().filter_map(|key| json.get(key)?.as_str());
        for anchor in anchors
            .chain(["$id", "id"].into_iter().filter_map(|key| json.get(key)?.as_str()?.strip_prefix('#')))
        {
            self.0.insert(format!("{}#{anchor}", resource.url), (json, resource.clone()));
        }
        let members = json.as_object().into_iter().flatten().map(|(_, value)| value);
        members.chain(json.as_array().unwrap_or_default()).try_for_each(|inner| self.index(inner, &resource))
    }

    pub(super) fn resolve(&self, reference: &str, from: &Resource<'a>) -> Result<Place<'a>> {
        limits::check_name(reference)?;
        let (url, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let resource = match [join(&from.url, url), url.into(), join("", url)]
            .iter()
            .find_map(|url| self.0.get(url))
        {
            _ if url.is_empty() => from,
            Some((_, resource)) => resource,
            // A value that is itself a schema.
            None if url.contains("://json-schema.org/draft") => return Ok((&Json::Bool(true), from.clone())),
            None => {
                return Err(invalid!(
                    "the $ref '{reference}' is never fetched: register that schema, and add a reference named '{url}'"
                ));
            }
        };
        let fragment = percent_decode_str(fragment).decode_utf8_lossy();
        let step = |(json, resource): Place<'a>, key: &str| {
            let inner = json
                .get(&key.replace("~1", "/").replace("~0", "~"))
                .or_else(|| json.as_array()?.get(key.parse::<usize>().ok()?))?;
            Some((inner, resource.enter(inner)))
        };
        let follow = |resource: &Resource<'a>| {
            fragment.split('/').skip(1).try_fold((resource.root, resource.clone()), step)
        };
        let found = match fragment.chars().next() {
            // Generators often give every definition an `$id`, and still mean pointers into the whole document.
            None | Some('/') => follow(resource).or_else(|| follow(&self.0.get(url)?.1)),
            Some(_) => self.0.get(&format!("{}#{fragment}", resource.url)).cloned(),
        };
        found.ok_or_else(|| invalid!("the $ref '{reference}' points to nothing: check its path"))
    }
}
