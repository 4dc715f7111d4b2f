//! The index against a linear scan, and the metadata log against the state.

use std::collections::BTreeSet;

use proptest::{collection::vec, prelude::*, sample::select};

use super::{Operation::*, ResourceType::*, *};
use crate::{
    controller::{Image, access::acl_record, records::Record},
    types::NodeId,
};

fn acl() -> impl Strategy<Value = Acl> {
    let resource = (select(&[Topic, Group][..]), "[aé ]{1,3}|\\*", select(PatternType::VALUES));
    let who = ("User:(a|a b:1|\\*)", "\\*|10\\.0\\.0\\.[12]");
    (resource, who, select(&Operation::VALUES[..10]), select(Permission::VALUES)).prop_map(
        |((resource_type, name, pattern_type), (principal, host), operation, permission)| Acl {
            resource_type,
            name,
            pattern_type,
            principal,
            host,
            operation,
            permission,
        },
    )
}

fn model(acls: &[Acl], is_open: bool, operation: Operation, name: &str) -> bool {
    let covering: Vec<&Acl> =
        acls.iter().filter(|acl| acl.resource_type == Topic && acl.covers(name)).collect();
    let has = |permission, operations: &[Operation]| {
        covering.iter().any(|acl| {
            ["User:a", "User:*"].contains(&&*acl.principal)
                && acl.host != "10.0.0.2"
                && acl.permission == permission
                && operations.contains(&acl.operation)
        })
    };
    let is_allowed = has(Permission::Allow, &[operation, All])
        || operation == Describe && has(Permission::Allow, &[Read, Write, Delete, Alter])
        || operation == DescribeConfigs && has(Permission::Allow, &[AlterConfigs]);
    is_open && covering.is_empty() || is_allowed && !has(Permission::Deny, &[operation, All])
}

proptest! {
    #[test]
    fn decisions_equal_a_linear_scan(all in vec(acl(), 0..80), names in vec("[aéè ]{0,4}", 20), is_open: bool) {
        let (acls, mut requester) = (Acls::from_iter(&all), Requester::new("User:a", "10.0.0.1"));
        requester.is_allowed_without_acl = is_open;
        for &operation in Topic.operations() {
            for name in &names {
                let decision = acls.decide(&requester, operation, Topic, name);
                prop_assert_eq!(decision.is_allowed(), model(&all, is_open, operation, name), "{} {}", operation, name);
            }
        }
        let mut candidates = all.iter().flat_map(|acl| [acl.name.clone(), format!("{}z", acl.name)]).chain(["z".into()]);
        prop_assert_eq!(acls.allows_any(&requester, Write, Topic), candidates.any(|name| model(&all, is_open, Write, &name)));
    }

    #[test]
    fn selections_equal_a_linear_scan(all in vec(acl(), 0..80), like in acl(), given in any::<[bool; 3]>(), code in 1..=4i8) {
        let acls = Acls::from_iter(&all);
        let filter = AclFilter {
            resource_type: given[0].then_some(like.resource_type),
            name: given[1].then_some(like.name),
            pattern: PatternFilter::from_code(code).unwrap(),
            principal: given[2].then_some(like.principal),
            host: None,
            operation: None,
            permission: None,
        };
        let expected: Vec<&Acl> = acls.iter().filter(|acl| filter.matches(acl)).collect();
        prop_assert_eq!(acls.select(&filter).0, expected);
    }

    #[test]
    fn cve_2024_27309_log_and_snapshot_replay_to_the_same_acls(all in vec(acl(), 8), steps in vec((0..8usize, any::<bool>()), 0..40)) {
        let (mut image, mut expected) = (Image::default(), BTreeSet::new());
        for (at, is_present) in steps {
            image.replay(&Record::decode(&acl_record(&all[at], is_present).encode()).unwrap());
            if is_present { expected.insert(&all[at]) } else { expected.remove(&all[at]) };
        }
        prop_assert_eq!(&**image.access().acls(), &Acls::from_iter(expected));
        let mut restored = Image::default();
        image.snapshot().iter().for_each(|record| restored.replay(record));
        prop_assert_eq!(restored, image);
    }
}

#[test]
fn an_exact_filter_takes_one_step() {
    let acl = |n: usize| Acl::allow(&format!("User:{}", n % 50), Read, Topic, &format!("t{}", n / 50));
    let all: Vec<Acl> = (0..2_500).map(acl).collect();
    let acls = Acls::from_iter(&all);
    assert_eq!(acls.select(&AclFilter::from(acl(777))), (vec![&all[777]], 1));
}

#[test]
fn a_denial_matches_any_spelling_of_an_ipv6_address() {
    let allow = Acl::allow("User:a", Read, Topic, "t");
    let deny = Acl { host: "0:0:0:0:0:0:0:1".into(), permission: Permission::Deny, ..allow.clone() };
    let acls = Acls::from_iter([&allow, &deny]);
    assert_eq!(acls.decide(&Requester::new("User:a", "::1"), Read, Topic, "t"), Decision::By(&deny));
    assert_eq!(acls.decide(&Requester::new("User:a", "::2"), Read, Topic, "t"), Decision::By(&allow));
}

#[test]
fn a_node_principal_names_exactly_one_node() {
    let policy = Policy::read(|name| Some(if name == NODE_PRINCIPAL { "User:node-{id}" } else { "x" }));
    assert!(policy.may_be_node("User:node-2", NodeId(2)) && !policy.may_be_node("User:node-2", NodeId(3)));
    for other in ["User:node-02", "User:node-+2", "User:node--2", "User:node-", "User:node-2x"] {
        assert!(!policy.requester(other, "h").is_unrestricted, "{other}");
    }
}

/// The operations that Kafka 4.3 names where everything is allowed.
#[test]
fn resources_have_the_operations_of_kafka() {
    let codes =
        |kind: ResourceType| kind.operations().iter().map(|operation| *operation as i8).collect::<Vec<_>>();
    assert_eq!(codes(Cluster), [5, 7, 8, 9, 10, 11, 12]);
    assert_eq!(codes(Topic), [3, 4, 5, 6, 7, 8, 10, 11]);
    assert_eq!(codes(Group), [3, 6, 8, 10, 11]);
}
