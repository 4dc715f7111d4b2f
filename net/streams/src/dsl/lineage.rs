//! Where a table comes from. That decides which tables need a store, and which have to send old values with their changes.

use std::{
    rc::Rc,
    sync::{Arc, OnceLock},
};

use super::Builder;
use crate::engine::{Layout, NodeId, StoreId};

/// What later operators have decided about a table. It is final once the topology is built.
#[derive(Default)]
pub(super) struct Settings {
    pub(super) store: OnceLock<StoreId>,
    sends_old: OnceLock<()>,
    sends_skipped: OnceLock<()>,
}

impl Settings {
    pub(super) fn sends_old(&self) -> bool {
        self.sends_old.get().is_some()
    }

    pub(super) fn sends_skipped(&self) -> bool {
        self.sends_skipped.get().is_some()
    }
}

pub(super) enum Origin {
    /// A stream of changes. If it needs a store, that gets this name and definition.
    Changes {
        name: String,
        definition: String,
    },
    /// An aggregation, which always has a store.
    Aggregate,
    /// A filter or a mapping.
    Derived(Rc<Lineage>),
    /// A suppression, with its store.
    Suppressed(Rc<Lineage>, StoreId),
    Join(Rc<Lineage>, Rc<Lineage>),
}

pub(super) struct Lineage {
    pub(super) node: NodeId,
    pub(super) origin: Origin,
    pub(super) settings: Arc<Settings>,
    /// Whether an operator has been applied to the table.
    pub(super) is_used: std::cell::Cell<bool>,
}

impl Lineage {
    /// Has the table send old values. Unless `may_store`, that fails if it takes another store. Returns whether it sends them.
    pub(super) fn send_old(&self, builder: &Builder, may_store: bool) -> bool {
        let is_stored = self.settings.store.get().is_some();
        let sends = match &self.origin {
            Origin::Changes { .. } if may_store => {
                self.make_readable(builder);
                true
            }
            Origin::Derived(parent) if !is_stored => parent.send_old(builder, may_store),
            Origin::Changes { .. } => is_stored,
            Origin::Join(left, right) => left.send_old(builder, true) && right.send_old(builder, true),
            Origin::Aggregate | Origin::Derived(_) | Origin::Suppressed(..) => true,
        };
        if sends {
            self.settings.sends_old.get_or_init(|| ());
        }
        sends
    }

    /// Has the table, and those from which it is computed, send their [skipped changes](super::table::Publisher::skipped).
    pub(super) fn send_skipped(&self) {
        self.settings.sends_skipped.get_or_init(|| ());
        match &self.origin {
            Origin::Derived(parent) | Origin::Suppressed(parent, _) => parent.send_skipped(),
            Origin::Join(left, right) => [left, right].iter().for_each(|side| side.send_skipped()),
            Origin::Changes { .. } | Origin::Aggregate => {}
        }
    }

    /// Adds the stores from which the table's rows can be read or computed.
    pub(super) fn make_readable(&self, builder: &Builder) {
        match &self.origin {
            _ if self.settings.store.get().is_some() => {}
            Origin::Changes { name, definition } => {
                _ = self.settings.store.set(builder.store(
                    name,
                    Layout::KeyValue,
                    definition.clone(),
                    self.node,
                ))
            }
            Origin::Derived(parent) | Origin::Suppressed(parent, _) => parent.make_readable(builder),
            Origin::Join(left, right) => [left, right].iter().for_each(|side| side.make_readable(builder)),
            Origin::Aggregate => {}
        }
    }

    /// The stores from which a readable table's rows are looked up.
    pub(super) fn stores_read(&self) -> Vec<StoreId> {
        match (self.settings.store.get(), &self.origin) {
            (Some(store), _) => vec![*store],
            (None, _) => self.of_parents(Lineage::stores_read),
        }
    }

    /// The stores of the aggregations and suppressions from which its changes come.
    pub(super) fn stores_behind(&self) -> Vec<StoreId> {
        match &self.origin {
            Origin::Aggregate => self.stores_read(),
            _ => self.of_parents(Lineage::stores_behind),
        }
    }

    fn of_parents(&self, stores: fn(&Lineage) -> Vec<StoreId>) -> Vec<StoreId> {
        match &self.origin {
            Origin::Derived(parent) => stores(parent),
            Origin::Suppressed(parent, own) => [stores(parent), vec![*own]].concat(),
            Origin::Join(left, right) => [stores(left), stores(right)].concat(),
            Origin::Changes { .. } | Origin::Aggregate => Vec::new(),
        }
    }

    /// Whether the table's changes come from a versioned store, and so may be out of order.
    pub(super) fn is_versioned(&self, builder: &Builder) -> bool {
        match (self.settings.store.get(), &self.origin) {
            (Some(store), _) => {
                matches!(builder.graph.borrow().stores[*store].layout, Layout::Versioned { .. })
            }
            (None, Origin::Derived(parent)) => parent.is_versioned(builder),
            (None, _) => false,
        }
    }
}
