//! A planned promotion covers every selected topic and group, or fails.

use serde_json::Value;

use super::link::linked;

#[test]
fn a_promotion_includes_a_topic_that_was_just_created_and_a_later_selection_is_followed() {
    let (source, target) = linked("t.*", |source| {
        source.produce("t1", "a");
        source.produce("unselected", "c");
    });
    source.produce("t2", "b");
    assert_eq!(target.run("link promote old"), "promoted 2 topics: t1, t2\n");
    assert_eq!(target.run("consume t2"), "b\n");

    target.run("link alter old --topics t.*,unselected");
    target.has("unselected", "c");
}

#[test]
fn a_promotion_fails_while_a_selected_topic_conflicts_and_forcing_it_keeps_the_problem() {
    let (source, target) = linked(".*", |source| source.produce("t", "a"));
    target.produce("both", "ours");
    source.produce("both", "theirs");
    target.says("link status", "has its own topic both");
    let refusal = target.refuses("link promote old --timeout 1");
    assert!(refusal.contains("nothing was promoted: This cluster has its own topic both"), "{refusal}");

    assert_eq!(target.run("link promote old --force"), "promoted 1 topic: t\n");
    assert!(target.refuses("health").contains("has its own topic both"));
    assert_eq!([target.run("consume t"), target.run("consume both")], ["a\n", "ours\n"]);
}

#[test]
fn a_promotion_copies_the_latest_offsets_of_hundreds_of_groups() {
    // One request names at most 500 groups.
    let groups: Vec<String> = (0..600).map(|number| format!("group-{number}")).collect();
    let (source, target) = linked("t", |source| {
        source.produce("t", "a b c d e f g");
        source.create_streams_group(&groups[0], "t");
    });
    let offsets: Vec<(String, i64)> = groups.iter().cloned().zip((1..=7).cycle()).collect();
    source.commit_all("t", &offsets);
    let status: Value = serde_json::from_str(&target.run("link status -o json")).unwrap();
    assert!(status[0]["offsets_age_seconds"].is_number(), "{status}");

    target.run("link promote old");
    let expected: Vec<Option<i64>> = offsets.iter().map(|(_, offset)| Some(*offset)).collect();
    assert_eq!(target.offsets(&groups, "t"), expected);
    assert_eq!(target.run("consume t -g group-4 -n 2"), "f\ng\n");
}
