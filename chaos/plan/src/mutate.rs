//! Derives new plans from one whose run reached a rare state.

use ottla_sim::draw::{Draws, Stream};

use super::{
    Event, Plan,
    faults::{KINDS, pick},
};

/// The maximum number of events. Larger plans run slowly, and their faults weaken each other.
const EVENTS_MAX: usize = 30;

impl Plan {
    /// Returns a variant that `seed` determines.
    ///
    /// `rare_ms` is the time at which this plan's run reached its rare state. Most variants keep the schedule and the faults up to
    /// then, so that they reach the same state, and add a fault just after it.
    pub fn mutated(&self, seed: u64, rare_ms: Option<u64>) -> Plan {
        let (mut plan, draw) = (self.clone(), &mut Draws::new(seed).stream("mutation", 0));
        let last_ms = 1_000 * self.seconds;
        let at_ms = rare_ms.filter(|at_ms| *at_ms < last_ms + 5_000).unwrap_or_else(|| draw.below(last_ms));
        match draw.below(8) {
            0 => plan.seed = seed,
            1 => plan.change_events(draw),
            2 => {
                let other = Plan::from_seed(seed).events;
                plan.events.extend(other.into_iter().filter(|event| (at_ms..last_ms).contains(&event.at_ms)));
            }
            3..=5 => {
                let mut at_ms = at_ms;
                for _ in 0..draw.range(1, 3) {
                    at_ms += pick(draw, &[1, 5, 30, 300]) + draw.below(5);
                    plan.events.push(Event::at(at_ms, self.disruption(draw)));
                }
            }
            6 if draw.below(3) != 0 => plan.add_race(at_ms.saturating_sub(1), draw),
            _ => {
                let (at_ms, faults) = (at_ms.saturating_sub(1), self.aimed_faults(draw.below(KINDS), draw));
                plan.events.extend(faults.into_iter().map(|(after, fault)| Event::at(at_ms + after, fault)));
            }
        }
        let mut plan = plan.without_misfits();
        plan.events.truncate(EVENTS_MAX);
        // These producers miss their deadlines under any fault that clients see.
        plan.erratic.sticky_producers &= plan.events == self.events;
        if plan == *self { Plan { seed, ..plan } } else { plan }
    }

    /// Moves, repeats, removes or lengthens some events.
    fn change_events(&mut self, draw: &mut Stream) {
        for _ in 0..self.events.len().min(3) {
            let at = draw.below(self.events.len() as u64) as usize;
            let mut event = self.events.remove(at);
            let by_ms = draw.below(1_000);
            match draw.below(5) {
                0 => continue,
                1 => event.at_ms = event.at_ms.saturating_sub(by_ms),
                2 => event.at_ms += by_ms,
                3 => event.fault.lasts_ms().into_iter().for_each(|for_ms| *for_ms += by_ms),
                // A plan has at most one fault at a numbered event.
                _ if matches!(event.fault, super::Fault::AtEvent { .. }) => {}
                _ => self.events.push(Event { at_ms: event.at_ms + by_ms, ..event }),
            }
            self.events.push(event);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::Plan;

    #[test]
    fn variants_are_valid_and_differ() {
        for seed in 0..60 {
            let mut plan = Plan::from_seed(seed);
            for generation in 1..10 {
                let next = plan.mutated(1_000 * seed + generation, (generation % 2 == 0).then_some(4_000));
                assert_eq!(next.validate(), Ok(()));
                assert_ne!(next, plan);
                plan = next;
            }
        }
    }
}
