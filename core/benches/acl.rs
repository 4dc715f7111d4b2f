//! The time of one decision among 10,000 ACLs: `cargo bench -p ottla-core --bench acl`.
#![allow(clippy::disallowed_methods)]

use std::{hint::black_box, time::Instant};

use ottla_core::acl::{Acl, Acls, Operation, PatternType, Requester, ResourceType};

const ACLS: usize = 10_000;
const DECISIONS: usize = 1_000_000;

fn main() {
    let topic = |n: usize| format!("company.team-{}.events-{n}", n % 100);
    for (layout, prefixed_in_ten, topics) in [
        ("literal", 0, ACLS),
        ("3 in 10 prefixed", 3, ACLS),
        ("all prefixed", 10, ACLS),
        ("all on one topic", 0, 1),
    ] {
        let all: Vec<Acl> = (0..ACLS)
            .map(|n| Acl {
                pattern_type: if n % 10 < prefixed_in_ten {
                    PatternType::Prefixed
                } else {
                    PatternType::Literal
                },
                ..Acl::allow(
                    &format!("User:service-{n}"),
                    Operation::Write,
                    ResourceType::Topic,
                    &topic(n % topics),
                )
            })
            .collect();
        let acls = Acls::from_iter(&all);
        // In a scattered order, so that few lookups find their entries in the nearest cache. Every second one is denied.
        let questions: Vec<(Requester, String)> = (0..ACLS)
            .map(|n| n * 7_919 % ACLS)
            .map(|n| {
                (Requester::new(&format!("User:service-{}", n + n % 2 * ACLS), "10.0.0.1"), topic(n % topics))
            })
            .collect();
        let began = Instant::now();
        let allowed = questions
            .iter()
            .cycle()
            .take(DECISIONS)
            .filter(|(who, name)| {
                black_box(&acls).decide(who, Operation::Write, ResourceType::Topic, name).is_allowed()
            })
            .count();
        assert_eq!(allowed, DECISIONS / 2);
        println!("{layout}: {:?} per decision", began.elapsed() / DECISIONS as u32);
    }
}
