//! Breadth-first search through all states of a model.
//!
//! Of a state, only its fingerprint and the step that first led to it are stored. The state is computed again when its turn
//! comes. Neighbours in the queue share most of their path, so that takes few steps.

use std::collections::BTreeSet;

use ottla_core::collect::FromItems;

use crate::{
    bounds::Bounds,
    fingerprint::fingerprint,
    machine::{Halt, Machine, Notes, successor},
    report::{End, Report},
    schedule::counterexample,
};

/// How a state was first reached.
#[derive(Clone, Copy)]
struct Edge {
    /// The number of the previous state. States are numbered in the order of their discovery, from 0.
    parent: u32,
    /// The position of the step among those that were possible there.
    choice: u32,
}

/// A state on the path from the initial one.
struct Visit<M: Machine> {
    number: u32,
    state: M,
    steps: Vec<M::Step>,
}

impl<M: Machine> Visit<M> {
    fn new(number: u32, state: M) -> Visit<M> {
        Visit { number, steps: state.steps(), state }
    }
}

/// Makes `path` end at the state `number`, which is `depth` steps from the initial one.
fn walk_to<M: Machine>(path: &mut Vec<Visit<M>>, edges: &[Edge], mut number: u32, mut depth: usize) {
    let mut missing = Vec::new();
    while path.get(depth).is_none_or(|visit| visit.number != number) {
        missing.push(number);
        (number, depth) = (edges[number as usize].parent, depth - 1);
    }
    path.truncate(depth + 1);
    for number in missing.into_iter().rev() {
        let last = &path[path.len() - 1];
        let step = last.steps[edges[number as usize].choice as usize];
        let Ok(state) = successor(&last.state, step, &mut Notes::default()) else {
            panic!("the model is not deterministic: a step that has passed does not pass again");
        };
        path.push(Visit::new(number, state));
    }
}

/// Visits the states in the order of their distance from the initial one, so a counterexample is a shortest one.
pub(crate) fn search<M: Machine>(
    report: &mut Report,
    bounds: &Bounds,
    states_max: u32,
    is_over: &mut dyn FnMut() -> bool,
) -> Result<End, String> {
    let initial = M::new(bounds)?;
    let mut seen = BTreeSet::from_items([fingerprint(&initial)]);
    let (mut edges, mut path) = (vec![Edge { parent: 0, choice: 0 }], vec![Visit::new(0, initial)]);
    let (mut number, mut level_end, mut notes) = (0, 1, Notes::default());
    report.states = 1;
    while (number as usize) < edges.len() {
        if number as usize == level_end {
            (report.depth, level_end) = (report.depth + 1, edges.len());
        }
        if number % 64 == 0 && is_over() {
            return Ok(End::Stopped);
        }
        walk_to(&mut path, &edges, number, report.depth);
        let visit = &path[report.depth];
        for (choice, step) in (0..).zip(&visit.steps) {
            let result = successor(&visit.state, *step, &mut notes);
            report.count(&notes.reached);
            match result {
                Ok(next) => {
                    if !seen.insert(fingerprint(&next)) {
                        continue;
                    }
                    if states_max as usize <= edges.len() {
                        return Ok(End::StateLimit);
                    }
                    edges.push(Edge { parent: number, choice });
                    report.states += 1;
                }
                Err(Halt::Discard) => {}
                Err(Halt::Violation(_)) => {
                    let taken =
                        |pair: &[Visit<M>]| pair[0].steps[edges[pair[1].number as usize].choice as usize];
                    let steps: Vec<M::Step> = path.windows(2).map(taken).chain([*step]).collect();
                    return Ok(End::Violation(counterexample(report.model, bounds, &path[0].state, &steps)));
                }
            }
        }
        number += 1;
    }
    Ok(End::Complete)
}
