//! Shares that stay where they are: members keep what they have as far as the shares are even (KIP-54, KIP-429).

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::collect::CollectTree;

use super::{Partitions, Subscription};

/// A topic and a partition's number.
type Place<'a> = (&'a str, i32);

/// Shares out the partitions of `counts`. What another member still has goes to nobody in this round: its owner gives it up first,
/// and joins again.
pub(crate) fn share_out(
    members: &BTreeMap<String, Subscription>,
    counts: &BTreeMap<String, i32>,
) -> BTreeMap<String, Partitions> {
    let claims = claims(members, counts);
    let owners: BTreeMap<Place<'_>, &str> =
        claims.iter().filter_map(|(place, claim)| Some((*place, claim.owner?))).collect_tree();
    let mut shares: BTreeMap<&str, usize> = members.keys().map(|member| (member.as_str(), 0)).collect_tree();
    for member in owners.values() {
        *shares.get_mut(member).expect("it is a member") += 1;
    }
    let mut taken = owners.clone();
    let places =
        counts.iter().flat_map(|(topic, count)| (0..*count).map(move |index| (topic.as_str(), index)));
    for place in places {
        if !taken.contains_key(&place)
            && let Some((member, count)) = fewest(members, &shares, place.0)
        {
            taken.insert(place, member);
            shares.insert(member, count + 1);
        }
    }
    // Each move makes two shares more even, so that this ends.
    loop {
        let mut has_moved = false;
        for (place, owner) in &mut taken {
            let (member, count) = fewest(members, &shares, place.0).expect("its owner reads the topic");
            if count + 1 < shares[*owner] {
                *shares.get_mut(*owner).expect("it is a member") -= 1;
                shares.insert(member, count + 1);
                *owner = member;
                has_moved = true;
            }
        }
        if !has_moved {
            break;
        }
    }
    let mut assigned: BTreeMap<String, Partitions> =
        members.keys().map(|member| (member.clone(), Partitions::new())).collect_tree();
    for ((topic, index), member) in taken {
        if claims.get(&(topic, index)).is_none_or(|claim| claim.is_free_for(member)) {
            let share = assigned.get_mut(member).expect("every member is there");
            share.entry(topic.to_owned()).or_default().push(index);
        }
    }
    assigned
}

/// The member with the fewest partitions of those that read a topic.
fn fewest<'a>(
    members: &BTreeMap<String, Subscription>,
    shares: &BTreeMap<&'a str, usize>,
    topic: &str,
) -> Option<(&'a str, usize)> {
    let readers = shares.iter().filter(|(member, _)| members[**member].topics.contains(topic));
    readers.min_by_key(|(_, count)| **count).map(|(member, count)| (*member, *count))
}

/// The members that say to have a partition.
#[derive(Default)]
struct Claim<'a> {
    generation: i32,
    /// Of two who say so the one of the later generation is right; in the same generation neither is.
    owner: Option<&'a str>,
    members: Vec<&'a str>,
}

impl Claim<'_> {
    /// Whether nobody else has to give the partition up first.
    fn is_free_for(&self, member: &str) -> bool {
        self.owner == Some(member) || self.members.iter().all(|claims| *claims == member)
    }
}

fn claims<'a>(
    members: &'a BTreeMap<String, Subscription>,
    counts: &'a BTreeMap<String, i32>,
) -> BTreeMap<Place<'a>, Claim<'a>> {
    let mut claims: BTreeMap<Place<'a>, Claim<'a>> = BTreeMap::new();
    for (member, subscription) in members {
        for (topic, indexes) in &subscription.owned {
            let Some((topic, count)) = counts.get_key_value(topic) else { continue };
            if !subscription.topics.contains(topic) {
                continue;
            }
            for index in indexes
                .iter()
                .collect_tree::<BTreeSet<_>>()
                .into_iter()
                .filter(|index| (0..*count).contains(*index))
            {
                let claim = claims.entry((topic.as_str(), *index)).or_default();
                if claim.members.is_empty() || claim.generation < subscription.generation {
                    (claim.generation, claim.owner) = (subscription.generation, Some(member.as_str()));
                } else if claim.generation == subscription.generation {
                    claim.owner = None;
                }
                claim.members.push(member);
            }
        }
    }
    claims
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Members that join with what the last round gave them.
    fn next(
        members: &BTreeMap<String, Subscription>,
        shares: &BTreeMap<String, Partitions>,
    ) -> BTreeMap<String, Subscription> {
        let one = |(member, subscription): (&String, &Subscription)| {
            let (owned, generation) = (shares[member].clone(), subscription.generation + 1);
            (member.clone(), Subscription { owned, generation, ..subscription.clone() })
        };
        members.iter().map(one).collect()
    }

    fn sizes(shares: &BTreeMap<String, Partitions>) -> Vec<usize> {
        shares.values().map(|share| share.values().map(Vec::len).sum()).collect()
    }

    #[test]
    fn a_new_member_takes_as_few_as_it_can_once_they_are_free() {
        let reader = |owned: &[i32], generation| Subscription {
            topics: ["t".to_owned()].into(),
            owned: if owned.is_empty() {
                Partitions::new()
            } else {
                [("t".to_owned(), owned.to_vec())].into()
            },
            generation,
        };
        let counts = BTreeMap::from([("t".to_owned(), 6)]);
        let members = BTreeMap::from([
            ("a".to_owned(), reader(&[0, 1, 2], 4)),
            ("b".to_owned(), reader(&[3, 4, 5], 4)),
            ("c".to_owned(), reader(&[], -1)),
        ]);
        let first = share_out(&members, &counts);
        assert_eq!(sizes(&first), [2, 2, 0], "nobody has what another is still to give up");
        let second = share_out(&next(&members, &first), &counts);
        assert_eq!(sizes(&second), [2, 2, 2]);
        assert!(["a", "b"].iter().all(|member| first[*member] == second[*member]));
    }

    proptest! {
        #[test]
        fn some_rounds_give_every_partition_one_owner(
            wants in proptest::collection::vec(proptest::collection::btree_set(0..4u8, 0..4), 1..6),
            owned in proptest::collection::vec(proptest::collection::btree_map(0..5u8, proptest::collection::vec(-1..9i32, 0..5), 0..4), 6),
            generations in proptest::collection::vec(-1..3i32, 6),
            counts in proptest::collection::btree_map(0..4u8, 0..9i32, 0..4),
        ) {
            let topic = |t: &u8| format!("t{t}");
            let member = |(at, topics): (usize, &BTreeSet<u8>)| {
                let owned = owned[at].iter().map(|(t, indexes)| (topic(t), indexes.clone())).collect();
                (format!("m{at}"), Subscription { topics: topics.iter().map(topic).collect(), owned, generation: generations[at] })
            };
            let members: BTreeMap<String, Subscription> = wants.iter().enumerate().map(member).collect();
            let counts: BTreeMap<String, i32> = counts.iter().map(|(t, count)| (topic(t), *count)).collect();
            let first = share_out(&members, &counts);
            // All join again in one generation from now on.
            let same: BTreeMap<String, Subscription> = members.iter().map(|(m, s)| (m.clone(), Subscription { generation: 5, ..s.clone() })).collect();
            let (mut members, mut shares) = (next(&same, &first), first);
            for round in 0.. {
                let then = share_out(&members, &counts);
                if then == shares {
                    break;
                }
                prop_assert!(round < 4, "they never settle: {shares:?}, {then:?}");
                (members, shares) = (next(&members, &then), then);
            }
            let mut owners: BTreeMap<(String, i32), usize> = BTreeMap::new();
            for (member, share) in &shares {
                for (topic, partitions) in share {
                    prop_assert!(members[member].topics.contains(topic));
                    partitions.iter().for_each(|p| *owners.entry((topic.clone(), *p)).or_default() += 1);
                }
            }
            for (topic, count) in &counts {
                let is_wanted = members.values().any(|member| member.topics.contains(topic));
                let found = (0..*count).filter(|p| owners.get(&(topic.clone(), *p)) == Some(&1)).count() as i32;
                prop_assert_eq!(found, if is_wanted { *count } else { 0 });
            }
            if wants.iter().all(|topics| *topics == wants[0]) {
                let sizes = sizes(&shares);
                prop_assert!(sizes.iter().max().unwrap() - sizes.iter().min().unwrap() <= 1, "{sizes:?}");
            }
        }
    }
}
