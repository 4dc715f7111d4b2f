//! The versions of all subjects, indexed by id, by guid and by what they refer to.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::{Arc, OnceLock},
};

use uuid::Uuid;

use crate::model::{content::Content, subject};

/// A subject and a version number.
type Place = (Arc<str>, i32);

pub(crate) struct Version {
    pub(crate) subject: Arc<str>,
    pub(crate) number: i32,
    pub(crate) id: i32,
    pub(crate) guid: Uuid,
    pub(crate) content: Arc<Content>,
    pub(crate) timestamp: i64,
    pub(crate) is_deleted: bool,
    /// The hash of `Schema::identity`, once it has been needed. Loading parses no schemas.
    pub(crate) identity: OnceLock<[u8; 16]>,
}

impl Version {
    pub(crate) fn new(subject: &str, number: i32, id: i32, content: Content) -> Version {
        Version {
            subject: subject.into(),
            number,
            id,
            guid: content.guid(),
            content: content.into(),
            timestamp: 0,
            is_deleted: false,
            identity: OnceLock::new(),
        }
    }

    pub(crate) fn context(&self) -> &str {
        subject::context(&self.subject)
    }

    pub(super) fn place(&self) -> Place {
        (self.subject.clone(), self.number)
    }

    fn targets(&self) -> impl Iterator<Item = Place> {
        self.content.references.iter().map(|reference| {
            (subject::qualified(self.context(), &reference.subject).into(), reference.version)
        })
    }
}

/// Maps a key to the versions that have it, in the order of their subjects.
#[derive(Default)]
struct Index<K>(BTreeSet<(K, Option<Place>)>);

impl<K: Ord + Clone> Index<K> {
    fn set(&mut self, key: K, version: &Version, is_present: bool) {
        let entry = (key, Some(version.place()));
        if is_present {
            self.0.insert(entry)
        } else {
            self.0.remove(&entry)
        };
    }

    fn get<'a>(
        &'a self,
        key: K,
        catalog: &'a Catalog,
    ) -> impl Iterator<Item = &'a Version> + Clone + use<'a, K> {
        let places = self
            .0
            .range((key.clone(), None)..)
            .take_while(move |(found, _)| *found == key)
            .flat_map(|(_, place)| place);
        places.filter_map(|(subject, number)| catalog.get(subject, *number))
    }
}

#[derive(Default)]
pub(crate) struct Catalog {
    /// The versions are sorted, and there is at least one.
    subjects: BTreeMap<Arc<str>, Vec<Version>>,
    /// By context.
    ids: BTreeMap<String, Index<i32>>,
    guids: Index<Uuid>,
    referrers: Index<Place>,
}

impl Catalog {
    /// Includes soft-deleted versions, as all methods do that do not say `live`.
    pub(crate) fn versions(&self, subject: &str) -> &[Version] {
        self.subjects.get(subject).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn live(&self, subject: &str) -> impl DoubleEndedIterator<Item = &Version> + use<'_> {
        self.versions(subject).iter().filter(|version| !version.is_deleted)
    }

    pub(crate) fn get(&self, subject: &str, number: i32) -> Option<&Version> {
        let versions = self.versions(subject);
        versions.get(versions.binary_search_by_key(&number, |version| version.number).ok()?)
    }

    /// The subjects whose full name begins with `start`.
    fn starting_with(&self, start: &str) -> impl Iterator<Item = (&str, &[Version])> {
        let all = self.subjects.range::<str, _>((Bound::Included(start), Bound::Unbounded));
        all.map(|(name, versions)| (&**name, &**versions))
            .take_while(move |(name, _)| name.starts_with(start))
    }

    pub(crate) fn subjects(&self, prefix: &str) -> impl Iterator<Item = (&str, &[Version])> {
        self.starting_with(if prefix.starts_with(subject::ANY_CONTEXT) { "" } else { prefix })
            .filter(move |(name, _)| subject::has_prefix(name, prefix))
    }

    /// The versions of a subject, of a context, or of all contexts.
    pub(crate) fn within(&self, scope: &str) -> impl Iterator<Item = &Version> {
        let candidates = self.starting_with(if scope == subject::GLOBAL { "" } else { scope });
        candidates.filter(move |(name, _)| subject::is_within(name, scope)).flat_map(|(_, versions)| versions)
    }

    pub(crate) fn with_id(&self, context: &str, id: i32) -> impl Iterator<Item = &Version> + Clone + use<'_> {
        self.ids.get(context).map(|index| index.get(id, self)).into_iter().flatten()
    }

    pub(crate) fn with_guid(&self, guid: Uuid) -> impl Iterator<Item = &Version> + Clone {
        self.guids.get(guid, self)
    }

    pub(crate) fn referrers(&self, of: &Version) -> impl Iterator<Item = &Version> + use<'_> {
        self.referrers.get(of.place(), self)
    }

    pub(super) fn insert(&mut self, mut new: Version) -> Result<(), String> {
        if new.id < 0 || new.number < 1 {
            return Err(format!("the id {} or the version {} is out of range", new.id, new.number));
        }
        match self.with_id(new.context(), new.id).next() {
            Some(known) if known.content == new.content => new.content = known.content.clone(),
            Some(known) if known.content.schema != new.content.schema => {
                return Err(format!("the id {} names another schema", new.id));
            }
            _ => {}
        }
        self.remove(&new.subject, new.number);
        self.index(&new, true);
        // Most subjects have a single version.
        let versions = self.subjects.entry(new.subject.clone()).or_insert_with(|| Vec::with_capacity(1));
        versions.insert(versions.partition_point(|version| version.number < new.number), new);
        Ok(())
    }

    pub(super) fn remove(&mut self, subject: &str, number: i32) {
        let Some(versions) = self.subjects.get_mut(subject) else { return };
        let Ok(at) = versions.binary_search_by_key(&number, |version| version.number) else { return };
        let removed = versions.remove(at);
        if versions.is_empty() {
            self.subjects.remove(subject);
        }
        self.index(&removed, false);
    }

    pub(super) fn mark_deleted(&mut self, subject: &str, up_to: i32) {
        self.subjects
            .get_mut(subject)
            .into_iter()
            .flatten()
            .for_each(|version| version.is_deleted |= version.number <= up_to);
    }

    fn index(&mut self, version: &Version, is_present: bool) {
        self.ids.entry(version.context().into()).or_default().set(version.id, version, is_present);
        self.guids.set(version.guid, version, is_present);
        version.targets().for_each(|target| self.referrers.set(target, version, is_present));
    }
}
