//! Stores the brokers' health reports, and removes the data loss conditions that an operator acknowledges.

use std::collections::BTreeMap;

use super::{
    Refusal,
    health::{placement_record, raise, state_record},
    health_view::HealthView,
    image::Image,
    records::Record,
    refuse,
};
use crate::{
    collect::CollectTree,
    errors::ErrorCode,
    health::{
        Condition, Severity,
        report::{Placement, Report},
    },
    types::{NodeId, Uuid},
};

/// Returns the records for the parts of `report` that differ from the stored state.
pub fn store(image: &Image, node: NodeId, report: &Report) -> Vec<Record> {
    let mut records = Vec::new();
    if image.health.brokers.get(&node) != Some(&report.state) {
        records.push(state_record(node, Some(&report.state)));
    }
    records.extend(report.placement.iter().flat_map(|placement| place(image, node, placement)));
    records.extend(report.losses.iter().map(raise));
    records
}

fn place(image: &Image, node: NodeId, placement: &Placement) -> Vec<Record> {
    let topics =
        placement.topics.iter().filter_map(|(topic, placed)| Some(((node, topic.parse().ok()?), placed)));
    let new: BTreeMap<(NodeId, Uuid), _> = topics.collect_tree();
    let old = &image.health.placements;
    let gone =
        old.range((node, Uuid::ZERO)..=(node, Uuid([u8::MAX; 16]))).filter(|(key, _)| !new.contains_key(key));
    let changed = new.iter().filter(|(key, placed)| old.get(key).is_none_or(|old| **old != ***placed));
    gone.map(|(key, _)| placement_record(*key, None))
        .chain(changed.map(|(key, placed)| placement_record(*key, Some(placed))))
        .collect()
}

/// Removes the health state of a broker that is being unregistered.
pub(super) fn forget(image: &Image, node: NodeId) -> Vec<Record> {
    let mut records = place(image, node, &Placement::default());
    records.extend(image.health.brokers.contains_key(&node).then(|| state_record(node, None)));
    records
}

/// Finds the data loss conditions with this id, and with this subject if one is given.
///
/// # Errors
/// No condition matches.
pub fn losses<'a>(image: &'a Image, id: &str, subject: Option<&str>) -> Result<Vec<&'a Condition>, Refusal> {
    let health = HealthView::of(image);
    let is_named = |loss: &&Condition| loss.id == id && subject.is_none_or(|subject| loss.subject == subject);
    let found: Vec<_> =
        health.stored().filter(|stored| stored.severity() == Severity::Loss).filter(is_named).collect();
    if found.is_empty() {
        let why = "There is no such loss: `ottla health` lists their ids and subjects. Other conditions end with their cause.";
        return refuse(ErrorCode::InvalidRequest, why);
    }
    Ok(found)
}
