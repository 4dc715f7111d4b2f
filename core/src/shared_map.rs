//! An ordered map whose clones share what they have in common, so that a change to the metadata does not copy all of it.
//!
//! It is a copy-on-write B+ tree. Unlike the maps of `imbl` and `rpds`, it finds a key's predecessor without allocating, which
//! authorization needs for each produce and fetch request.

use std::{borrow::Borrow, fmt, mem, slice, sync::Arc};

/// The most entries or children of a node.
const NODE_MAX: usize = 16;

/// A clone takes constant time. A change copies only the shared nodes on the path to its key.
#[derive(Clone)]
pub struct SharedMap<K, V> {
    root: Arc<Node<K, V>>,
    len: usize,
}

/// A subtree with its least key.
type Child<K, V> = (K, Arc<Node<K, V>>);

/// Only the root can be empty. Nodes are never merged, so the height is logarithmic in the number of insertions.
#[derive(Clone)]
enum Node<K, V> {
    Leaf(Vec<(K, V)>),
    Branch(Vec<Child<K, V>>),
}

/// The index of the last item whose key is at most `key`.
fn floor_in<K: Borrow<Q>, Q: Ord + ?Sized, T>(items: &[(K, T)], key: &Q) -> Option<usize> {
    items.partition_point(|(own, _)| <K as Borrow<Q>>::borrow(own) <= key).checked_sub(1)
}

/// The index of the item with this key.
fn find_in<K: Borrow<Q>, Q: Ord + ?Sized, T>(items: &[(K, T)], key: &Q) -> Option<usize> {
    floor_in(items, key).filter(|at| <K as Borrow<Q>>::borrow(&items[*at].0) == key)
}

impl<K: Ord + Clone, V: Clone> Node<K, V> {
    fn least_key(&self) -> Option<K> {
        match self {
            Node::Leaf(entries) => entries.first().map(|(key, _)| key.clone()),
            Node::Branch(children) => children.first().map(|(key, _)| key.clone()),
        }
    }

    fn into_child(self) -> Child<K, V> {
        (self.least_key().expect("both halves of a split have keys"), Arc::new(self))
    }

    /// Takes the upper half from a node that has grown too large.
    fn split(&mut self) -> Option<Node<K, V>> {
        match self {
            Node::Leaf(entries) => {
                (entries.len() > NODE_MAX).then(|| Node::Leaf(entries.split_off(NODE_MAX / 2)))
            }
            Node::Branch(children) => {
                (children.len() > NODE_MAX).then(|| Node::Branch(children.split_off(NODE_MAX / 2)))
            }
        }
    }

    fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self {
            Node::Leaf(entries) => match entries.binary_search_by(|(own, _)| own.cmp(&key)) {
                Ok(at) => Some(mem::replace(&mut entries[at].1, value)),
                Err(at) => {
                    entries.insert(at, (key, value));
                    None
                }
            },
            Node::Branch(children) => {
                let at = floor_in(children.as_slice(), &key).unwrap_or(0);
                if key < children[at].0 {
                    children[at].0 = key.clone();
                }
                let child = Arc::make_mut(&mut children[at].1);
                let old = child.insert(key, value);
                if let Some(upper) = child.split() {
                    children.insert(at + 1, upper.into_child());
                }
                old
            }
        }
    }

    fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        match self {
            Node::Leaf(entries) => {
                let at = find_in(entries.as_slice(), key)?;
                Some(entries.remove(at).1)
            }
            Node::Branch(children) => {
                let at = floor_in(children.as_slice(), key)?;
                let child = Arc::make_mut(&mut children[at].1);
                let old = child.remove(key)?;
                match child.least_key() {
                    Some(least) => children[at].0 = least,
                    None => drop(children.remove(at)),
                }
                Some(old)
            }
        }
    }
}

impl<K, V> SharedMap<K, V> {
    /// The number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The entry with the greatest key that is at most `key`.
    pub fn floor<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let mut node: &Node<K, V> = &self.root;
        loop {
            match node {
                Node::Branch(children) => {
                    node = Arc::as_ref(&children[floor_in(children.as_slice(), key)?].1)
                }
                Node::Leaf(entries) => {
                    let (own, value) = &entries[floor_in(entries.as_slice(), key)?];
                    return Some((own, value));
                }
            }
        }
    }

    /// The value of a key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (own, value) = self.floor(key)?;
        (<K as Borrow<Q>>::borrow(own) == key).then_some(value)
    }

    /// Whether a key has a value.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    /// The entries, in the order of their keys.
    pub fn iter(&self) -> Iter<'_, K, V> {
        let mut iter = Iter { branches: Vec::new(), entries: slice::Iter::default() };
        iter.enter(&self.root);
        iter
    }

    /// The keys, in order.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    /// The values, in the order of their keys.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    /// The value of a key, to change it.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let mut node = Arc::make_mut(&mut self.root);
        loop {
            match node {
                Node::Branch(children) => {
                    let at = floor_in(children.as_slice(), key)?;
                    node = Arc::make_mut(&mut children[at].1);
                }
                Node::Leaf(entries) => {
                    let at = find_in(entries.as_slice(), key)?;
                    return Some(&mut entries[at].1);
                }
            }
        }
    }

    /// The value of a key, which gets the default if it has none.
    pub fn get_or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        if !self.contains_key(&key) {
            self.insert(key.clone(), V::default());
        }
        self.get_mut(&key).expect("the key has a value")
    }

    /// Sets the value of a key, and returns the one that it had.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let root = Arc::make_mut(&mut self.root);
        let old = root.insert(key, value);
        if let Some(upper) = root.split() {
            let lower = mem::replace(root, Node::Leaf(Vec::new()));
            *root = Node::Branch(vec![lower.into_child(), upper.into_child()]);
        }
        self.len += usize::from(old.is_none());
        old
    }

    /// Removes a key, and returns the value that it had.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let old = Arc::make_mut(&mut self.root).remove(key)?;
        self.len -= 1;
        while let Node::Branch(children) = &*self.root
            && children.len() == 1
        {
            let only = Arc::clone(&children[0].1);
            self.root = only;
        }
        Some(old)
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        SharedMap { root: Arc::new(Node::Leaf(Vec::new())), len: 0 }
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<'a, K, V> IntoIterator for &'a SharedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}

/// The entries of a [`SharedMap`], in the order of their keys.
pub struct Iter<'a, K, V> {
    /// The remaining children of each branch above the current leaf.
    branches: Vec<slice::Iter<'a, Child<K, V>>>,
    entries: slice::Iter<'a, (K, V)>,
}

impl<'a, K, V> Iter<'a, K, V> {
    fn enter(&mut self, node: &'a Node<K, V>) {
        match node {
            Node::Leaf(entries) => self.entries = entries.iter(),
            Node::Branch(children) => self.branches.push(children.iter()),
        }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<(&'a K, &'a V)> {
        loop {
            if let Some((key, value)) = self.entries.next() {
                return Some((key, value));
            }
            match self.branches.last_mut()?.next() {
                Some((_, child)) => self.enter(child),
                None => _ = self.branches.pop(),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, rc::Rc};

    use proptest::{collection::vec, prelude::*};

    use super::{NODE_MAX, SharedMap};

    proptest! {
        #[test]
        fn behaves_like_a_btree_map_and_leaves_its_clones_alone(steps in vec((0..600u32, 0..4u8), 0..1_200)) {
            let mut map = SharedMap::<u32, usize>::default();
            let mut model = BTreeMap::<u32, usize>::new();
            let mut earlier = Vec::new();
            for (step, (key, action)) in steps.iter().copied().enumerate() {
                if step.is_multiple_of(200) {
                    earlier.push((map.clone(), model.clone()));
                }
                match action {
                    0 => assert_eq!(map.remove(&key), model.remove(&key)),
                    1 => {
                        *map.get_or_default(key) += 1;
                        *model.entry(key).or_default() += 1;
                    }
                    _ => assert_eq!(map.insert(key, step), model.insert(key, step)),
                }
            }
            earlier.push((map.clone(), model.clone()));
            for (key, _) in steps {
                assert_eq!(map.remove(&key), model.remove(&key));
                assert_eq!(map.floor(&(key + 1)), model.range(..=key + 1).next_back());
                assert_eq!(map.get(&(key + 1)), model.get(&(key + 1)));
            }
            assert!(map.is_empty() && map.insert(7, 7).is_none() && map.len() == 1);
            for (map, model) in &earlier {
                assert!(map.len() == model.len() && map.iter().eq(model.iter()));
            }
        }
    }

    #[test]
    fn a_change_to_a_clone_copies_one_leaf() {
        let value = Rc::new(());
        let mut map = SharedMap::<u32, Rc<()>>::default();
        for key in 0..10_000 {
            map.insert(key, Rc::clone(&value));
        }
        let mut clone = map.clone();
        assert!(clone.remove(&5_000_u32).is_some());
        assert!(Rc::strong_count(&value) <= 1 + map.len() + NODE_MAX);
        assert!(map.contains_key(&5_000_u32));
    }
}
