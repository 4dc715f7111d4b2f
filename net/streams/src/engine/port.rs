//! The output of an operator, to which others attach.

use std::sync::OnceLock;

use super::Cx;
use crate::Result;

type Receiver<K, V> = dyn Fn(&mut Cx<'_>, &K, &V, i64) -> Result<()> + Send + Sync;

/// A list that only grows, so that reading it takes no lock.
pub(crate) struct Port<K, V>(OnceLock<Box<Link<K, V>>>);

struct Link<K, V>(Box<Receiver<K, V>>, Port<K, V>);

impl<K, V> Default for Port<K, V> {
    fn default() -> Port<K, V> {
        Port(OnceLock::new())
    }
}

impl<K, V> Port<K, V> {
    pub(crate) fn attach(&self, receiver: Box<Receiver<K, V>>) {
        match self.0.get() {
            Some(link) => link.1.attach(receiver),
            None => _ = self.0.set(Box::new(Link(receiver, Port::default()))),
        }
    }

    /// Passes a record to each receiver, in the order in which they were attached.
    pub(crate) fn send(&self, cx: &mut Cx<'_>, key: &K, value: &V, time: i64) -> Result<()> {
        let mut port = self;
        while let Some(link) = port.0.get() {
            (link.0)(cx, key, value, time)?;
            port = &link.1;
        }
        Ok(())
    }
}
