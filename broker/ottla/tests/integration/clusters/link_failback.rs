//! A link in the opposite direction, after a promotion.

use super::{Broker, link::linked};

fn link_back(old: &Broker, new: &Broker, topics: &str) {
    old.run(&format!("link create back --source {} --topics {topics}", new.address()));
}

#[test]
fn a_resync_restores_a_key_that_was_compacted_in_favour_of_an_uncopied_record() {
    let (mut old, mut new) = linked("t", |old| {
        old.create_compacted("t");
        ["a=copied", "b=copied", "c=copied"].iter().for_each(|pair| old.write("t", pair));
    });
    new.has_table("t", "a=copied b=copied c=copied");
    new.node = None;
    old.write("t", "b=uncopied");
    old.compact_away("t", "b=copied");
    old.node = None;
    new.restart();
    new.says("link status", "old");
    new.run("link promote old --force");
    new.run("link remove old");
    new.write("t", "d=new");

    old.restart();
    old.has_table("t", "a=copied b=uncopied c=copied");
    link_back(&old, &new, "t");
    old.says("link status", "run `ottla link resync back`");
    let effects = old.run("link resync back --yes");
    assert!(effects.contains("t-0 deletes all its records, and copies the source's again"), "{effects}");
    old.run("link promote back");
    old.has_table("t", "a=copied b=copied c=copied d=new");
    old.run("link verify back");
}

#[test]
fn a_resync_moves_a_group_that_the_source_lacks_back_to_the_truncation() {
    let (old, new) = linked("t", |old| old.produce("t", "a"));
    new.has("t", "a");
    new.run("link promote old --force");
    old.produce("t", "lost lost");
    old.commit("readers", "t", 3, 0);
    new.produce("t", "b c d");

    link_back(&old, &new, "t");
    old.says("link status", "run `ottla link resync back`");
    old.run("link resync back --yes");
    old.run("link promote back");
    assert_eq!(old.offsets(&["readers".into()], "t"), [Some(1)]);
    assert_eq!(old.run("consume t -g readers -n 3"), "b\nc\nd\n");
}

#[test]
fn failing_back_needs_no_resync_after_the_shared_records_were_compacted_or_deleted() {
    let (old, new) = linked("compacted,trimmed", |old| {
        old.create_compacted("compacted");
        old.write("compacted", "a=old b=old");
        old.produce("trimmed", "a b");
    });
    new.run("link promote old");
    new.run("link remove old");
    new.write("compacted", "a=new");
    new.compact_away("compacted", "a=old");
    new.produce("trimmed", "c d");
    new.delete_records("trimmed", 2);

    link_back(&old, &new, "compacted,trimmed");
    old.has_table("compacted", "a=new b=old");
    old.has("trimmed", "c d");
    old.says("health", "all is well");
    assert_eq!(old.run("link promote back"), "promoted 2 topics: compacted, trimmed\n");
}
