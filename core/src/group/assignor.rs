//! Server-side assignors, which distribute partitions among members (KIP-848, "Server-side assignors").

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use crate::{
    collect::CollectTree,
    types::{PartitionId, PartitionIndex, Uuid},
};

/// A set of partitions, identified by topic id and index.
pub type Places = BTreeSet<PartitionId>;

/// A partition assignment strategy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Assignor {
    /// Balances partitions as evenly as possible. A partition stays with its previous owner if that is
    /// equally balanced.
    Uniform,
    /// Assigns each subscriber a contiguous range of each topic's partitions, so that co-partitioned topics
    /// are assigned alike.
    Range,
}

/// All assignors. The first is the default for members that request none.
pub const ASSIGNORS: [Assignor; 2] = [Assignor::Uniform, Assignor::Range];

/// A member, as an assignor sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reader {
    /// The member's id.
    pub id: String,
    /// The member's `group.instance.id`.
    pub instance: Option<String>,
    /// The existing topics that the member subscribes to by name.
    pub named: Arc<BTreeSet<Uuid>>,
    /// The topics that match the member's regular expression.
    pub matching: Arc<BTreeSet<Uuid>>,
    /// The member's previous target assignment.
    pub had: Places,
}

impl Reader {
    /// Whether the member subscribes to `topic`.
    pub fn reads(&self, topic: &Uuid) -> bool {
        self.named.contains(topic) || self.matching.contains(topic)
    }
}

impl Assignor {
    /// Returns the assignor's name in requests and settings.
    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }

    /// Looks up an assignor by name.
    pub fn of(name: &str) -> Option<Assignor> {
        ASSIGNORS.into_iter().find(|assignor| assignor.name() == name)
    }

    /// Assigns each partition to one subscriber of its topic, and returns the assignments in the order of
    /// `readers`. `topics` holds each topic's partition count.
    pub fn assign(self, readers: &[Reader], topics: &BTreeMap<Uuid, i32>) -> Vec<Places> {
        match self {
            Assignor::Uniform => uniform(readers, topics),
            Assignor::Range => range(readers, topics),
        }
    }
}

/// Topics that have the same subscribers.
struct Pool {
    /// The subscribers, as indexes into `readers`.
    of: Vec<usize>,
    topics: Vec<Uuid>,
}

/// Groups topics by their subscribers. If all members have the same subscription, there is a single pool.
fn pools(readers: &[Reader], topics: &BTreeMap<Uuid, i32>) -> Vec<Pool> {
    // A few regular expressions can match many topics for many members, so members that share an expression
    // are processed together.
    let mut matching: Vec<(&BTreeSet<Uuid>, Vec<usize>)> = Vec::new();
    // The sets are looked up by address, but numbered in member order, so the result is deterministic.
    let mut places: BTreeMap<*const BTreeSet<Uuid>, usize> = BTreeMap::new();
    let mut named: BTreeMap<Uuid, Vec<usize>> = BTreeMap::new();
    for (number, reader) in readers.iter().enumerate() {
        let at = *places.entry(Arc::as_ptr(&reader.matching)).or_insert(matching.len());
        if at == matching.len() {
            matching.push((&reader.matching, Vec::new()));
        }
        matching[at].1.push(number);
        reader.named.iter().for_each(|topic| named.entry(*topic).or_default().push(number));
    }
    let mut alike: BTreeMap<(Vec<usize>, Vec<usize>), Vec<Uuid>> = BTreeMap::new();
    for topic in topics.keys() {
        let matched = matching.iter().enumerate().filter(|(_, (set, _))| set.contains(topic));
        let key = (named.remove(topic).unwrap_or_default(), matched.map(|(at, _)| at).collect());
        alike.entry(key).or_default().push(*topic);
    }
    let pool = |((named, matched), topics): ((Vec<usize>, Vec<usize>), Vec<Uuid>)| {
        let matched = matched.into_iter().flat_map(|at| matching[at].1.iter().copied());
        let of: BTreeSet<usize> = named.into_iter().chain(matched).collect_tree();
        Pool { of: of.into_iter().collect(), topics }
    };
    alike.into_iter().map(pool).filter(|pool| !pool.of.is_empty()).collect()
}

/// Returns the range of partitions for the subscriber at index `number`, out of `count` subscribers.
fn share(partitions: i32, count: usize, number: usize) -> Range<i32> {
    let (partitions, longer) = (partitions as usize, partitions as usize % count);
    let each = partitions / count;
    let begin = number * each + number.min(longer);
    begin as i32..(begin + each + usize::from(number < longer)) as i32
}

fn range(readers: &[Reader], topics: &BTreeMap<Uuid, i32>) -> Vec<Places> {
    let mut given = vec![Places::new(); readers.len()];
    for Pool { mut of, topics: pool } in pools(readers, topics) {
        // Sort static members by instance id, so that they keep their range when their member id changes.
        of.sort_by_key(|number| {
            let reader = &readers[*number];
            (reader.instance.is_none(), reader.instance.as_ref().unwrap_or(&reader.id))
        });
        for topic in pool {
            let count = topics[&topic];
            // If the topic has fewer partitions than subscribers, the last subscribers get none.
            for (place, number) in of.iter().enumerate().take(count as usize) {
                given[*number].extend(
                    share(count, of.len(), place)
                        .map(|index| PartitionId { topic, index: PartitionIndex(index) }),
                );
            }
        }
    }
    given
}

/// Pairs of partition count and member index, least loaded member first.
type Loads = BTreeSet<(usize, usize)>;

fn uniform(readers: &[Reader], topics: &BTreeMap<Uuid, i32>) -> Vec<Places> {
    let mut pools = pools(readers, topics);
    let mut given = vec![Places::new(); readers.len()];
    let mut taken = Places::new();
    for (reader, given) in readers.iter().zip(&mut given) {
        let is_valid = |PartitionId { topic, index }: &&PartitionId| {
            reader.reads(topic) && topics.get(topic).is_some_and(|count| (0..*count).contains(&index.0))
        };
        given.extend(reader.had.iter().filter(is_valid).filter(|place| taken.insert(**place)));
    }
    // Assign the pools with the fewest subscribers first. The less constrained pools then even out the load.
    pools.sort_by_key(|pool| pool.of.len());
    for pool in &pools {
        let mut loads: Loads = pool.of.iter().map(|number| (given[*number].len(), *number)).collect_tree();
        let places = pool.topics.iter().flat_map(|&topic| {
            (0..topics[&topic]).map(move |index| PartitionId { topic, index: PartitionIndex(index) })
        });
        for place in places.filter(|place| !taken.contains(place)) {
            let (load, number) = loads.pop_first().expect("a pool has readers");
            given[number].insert(place);
            loads.insert((load + 1, number));
        }
    }
    // This terminates, because each move reduces the sum of the squared loads.
    while 0 < pools.iter().map(|pool| even_out(pool, &mut given)).filter(|moved| *moved).count() {}
    given
}

/// Moves a pool's partitions from the most loaded to the least loaded members, until no owner of one has two
/// partitions more than another subscriber. Returns whether any partition moved.
fn even_out(pool: &Pool, given: &mut [Places]) -> bool {
    let topics: BTreeSet<&Uuid> = pool.topics.iter().collect_tree();
    let mut loads: Loads = pool.of.iter().map(|number| (given[*number].len(), *number)).collect_tree();
    // Each donor's partitions in this pool. They are taken from the end, so the rest stay in order.
    let mut movable: BTreeMap<usize, Vec<PartitionId>> = BTreeMap::new();
    let mut moved = false;
    while let Some((most, donor)) = loads.pop_last() {
        let Some((least, recipient)) = loads.first().copied() else { break };
        if most < least + 2 {
            break;
        }
        let of_pool = || given[donor].iter().filter(|place| topics.contains(&place.topic)).copied().collect();
        // A member with no partition in this pool cannot donate one.
        let Some(place) = movable.entry(donor).or_insert_with(of_pool).pop() else { continue };
        given[donor].remove(&place);
        given[recipient].insert(place);
        loads.remove(&(least, recipient));
        loads.insert((most - 1, donor));
        loads.insert((least + 1, recipient));
        moved = true;
    }
    moved
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn id(number: u8) -> Uuid {
        Uuid([number; 16])
    }

    fn reader(name: &str, topics: &[u8]) -> Reader {
        Reader {
            id: name.into(),
            named: Arc::new(topics.iter().map(|t| id(*t)).collect()),
            ..Reader::default()
        }
    }

    fn counts(given: &[Places]) -> Vec<usize> {
        given.iter().map(Places::len).collect()
    }

    fn partitions(given: &Places, topic: u8) -> Vec<i32> {
        given.iter().filter(|p| p.topic == id(topic)).map(|p| p.index.0).collect()
    }

    /// Checks the rules that hold for the assignments of every assignor.
    fn check(
        readers: &[Reader],
        topics: &BTreeMap<Uuid, i32>,
        given: &[Places],
    ) -> Result<(), TestCaseError> {
        let all = given.iter().flatten().collect::<Vec<_>>();
        let once: BTreeSet<_> = all.iter().collect();
        prop_assert_eq!(all.len(), once.len(), "a partition is assigned twice");
        for (reader, given) in readers.iter().zip(given) {
            prop_assert!(
                given.iter().all(|p| reader.reads(&p.topic) && p.index < PartitionIndex(topics[&p.topic]))
            );
        }
        let is_read = |topic: &Uuid| readers.iter().any(|reader| reader.reads(topic));
        let wanted: usize = topics.iter().filter(|(t, _)| is_read(t)).map(|(_, n)| *n as usize).sum();
        prop_assert_eq!(all.len(), wanted, "a partition is unassigned");
        Ok(())
    }

    fn cases() -> impl Strategy<Value = (Vec<Reader>, BTreeMap<Uuid, i32>)> {
        let topics = prop::collection::btree_map(0u8..6, 1i32..9, 0..5);
        let subscription = (prop::collection::btree_set(0u8..6, 0..5), 0usize..4);
        let subscriptions = prop::collection::vec(subscription, 1..7);
        (subscriptions, topics).prop_map(|(subscriptions, topics): (_, BTreeMap<u8, i32>)| {
            // Regular expressions that match no topic, the even-numbered topics, or all topics.
            let matching = |kind: usize| -> BTreeSet<Uuid> {
                let matches = |t: &&u8| kind == 3 || kind == 2 && t.is_multiple_of(2);
                topics.keys().filter(matches).map(|t| id(*t)).collect()
            };
            let name = |(number, (named, kind)): (usize, (BTreeSet<u8>, usize))| {
                let named: Vec<u8> = named.into_iter().filter(|t| topics.contains_key(t)).collect();
                Reader { matching: Arc::new(matching(kind)), ..reader(&format!("m{number}"), &named) }
            };
            let readers = subscriptions.into_iter().enumerate().map(name).collect();
            (readers, topics.iter().map(|(t, n)| (id(*t), *n)).collect())
        })
    }

    proptest! {
        #[test]
        fn uniform_is_even_and_stays_as_it_is((mut readers, topics) in cases(), gone: usize) {
            let given = Assignor::Uniform.assign(&readers, &topics);
            check(&readers, &topics, &given)?;
            for (donor, has) in given.iter().enumerate() {
                for (recipient, less) in given.iter().enumerate() {
                    let could_move = has.iter().any(|p| readers[recipient].reads(&p.topic));
                    prop_assert!(!could_move || has.len() <= less.len() + 1, "{donor} has more than {recipient}");
                }
            }
            readers.iter_mut().zip(&given).for_each(|(reader, given)| reader.had = given.clone());
            prop_assert_eq!(&Assignor::Uniform.assign(&readers, &topics), &given);
            // With identical subscriptions, the remaining members keep their partitions when a member leaves.
            readers.remove(gone % readers.len());
            let again = Assignor::Uniform.assign(&readers, &topics);
            check(&readers, &topics, &again)?;
            if readers.windows(2).all(|pair| pair[0].named == pair[1].named && pair[0].matching == pair[1].matching)
                && readers.first().is_some_and(|r| given.len() == readers.len() + 1 && topics.keys().all(|t| r.reads(t)))
            {
                for (reader, again) in readers.iter().zip(&again) {
                    let is_lighter = again.len() < reader.had.len();
                    prop_assert!(is_lighter || again.is_superset(&reader.had));
                }
            }
        }

        #[test]
        fn range_gives_runs((readers, topics) in cases()) {
            let given = Assignor::Range.assign(&readers, &topics);
            check(&readers, &topics, &given)?;
            for (topic, given) in topics.keys().flat_map(|t| given.iter().map(move |g| (t, g))) {
                let run: Vec<i32> = given.iter().filter(|p| p.topic == *topic).map(|p| p.index.0).collect();
                prop_assert!(run.windows(2).all(|pair| pair[0] + 1 == pair[1]));
            }
        }
    }

    #[test]
    fn range_reads_topics_of_one_shape_alike() {
        let mut readers = [reader("b", &[1, 2]), reader("a", &[1, 2]), reader("c", &[2])];
        let topics = BTreeMap::from([(id(1), 5), (id(2), 5)]);
        let given = Assignor::Range.assign(&readers[..2], &topics);
        assert_eq!((partitions(&given[1], 1), partitions(&given[0], 1)), (vec![0, 1, 2], vec![3, 4]));
        assert_eq!((partitions(&given[1], 2), partitions(&given[0], 2)), (vec![0, 1, 2], vec![3, 4]));
        readers[2].instance = Some("i".into());
        let given = Assignor::Range.assign(&readers, &topics);
        assert_eq!(partitions(&given[2], 2), [0, 1], "static members come first");
    }

    #[test]
    fn a_newcomer_takes_no_more_than_its_share() {
        let topics = BTreeMap::from([(id(1), 12)]);
        let mut readers = vec![reader("a", &[1]), reader("b", &[1]), reader("c", &[1])];
        let given = Assignor::Uniform.assign(&readers, &topics);
        assert_eq!(counts(&given), [4, 4, 4]);
        readers.iter_mut().zip(given).for_each(|(reader, given)| reader.had = given);
        readers.push(reader("d", &[1]));
        let again = Assignor::Uniform.assign(&readers, &topics);
        assert_eq!(counts(&again), [3, 3, 3, 3]);
        assert!(again.iter().zip(&readers[..3]).all(|(given, reader)| given.is_subset(&reader.had)));
    }
}
