//! The operator, who follows the remedies that a status names, and then expects a correct copy.

use std::time::Duration;

use ottla_core::env::Env;

use super::{
    comparison::{Snapshot, check_settings},
    groups::{self, COPIED_WITHIN_S},
    ledger::GROUP,
    pair::{Pair, Rule},
};
use crate::cluster::PATIENCE;

/// A stop may take this long to show in a status.
const STOP_SHOWN_WITHIN: Duration = Duration::from_secs(25);
/// A link looks at the settings every 30 s, and may fail once.
const SETTINGS_WITHIN_S: u64 = 75;

/// A link or a mirror.
pub(super) trait Copier {
    /// The pause between two polls of the status.
    const LOOK_EVERY: Duration;
    /// How long a healthy status may be out of date.
    const OUTDATED_FOR: Duration;

    /// Interrupts the copying, or lets it go on.
    async fn interrupt(&self, pair: &Pair, is_interrupted: bool);

    /// Follows the remedies of the stops that have a cause. Returns whether the status is healthy and has no lag, or else the
    /// violation that it would be if it lasted.
    async fn inspect(&self, pair: &Pair) -> Result<(), String>;

    /// The same for a source that has been down for this long.
    async fn shows_outage(&self, pair: &Pair, lasted: Duration) -> Result<(), String>;

    /// Has it do its periodic work now, if it can be asked to.
    async fn hurry(&self, _: &Pair) {}

    /// Called once the copy has the source's records.
    async fn conclude(&self, pair: &Pair) -> Result<(), String>;
}

/// Waits for the plan's faults to end and the status to be healthy, and checks the copy. Nothing writes meanwhile.
pub(super) async fn settle(pair: &Pair, copier: &impl Copier) -> Result<Snapshot, String> {
    pair.quiet().await;
    // An earlier commit may have arrived late.
    let offsets = pair.ledger.borrow().offsets.clone();
    pair.source.commit(GROUP, &offsets).await?;
    copier.hurry(pair).await;
    let snapshot = Box::pin(await_copy(pair, copier)).await?;
    snapshot.check_contents(pair)?;
    Box::pin(copier.conclude(pair)).await?;
    pair.ledger.borrow_mut().may_stop.clear();
    copier.hurry(pair).await;
    Box::pin(pair.within(COPIED_WITHIN_S, async || groups::check(pair, &snapshot, &offsets).await)).await?;
    Box::pin(pair.within(SETTINGS_WITHIN_S, async || check_settings(pair).await)).await?;
    pair.note(format_args!("finds the copy equal to its source"));
    Ok(snapshot)
}

async fn await_copy<C: Copier>(pair: &Pair, copier: &C) -> Result<Snapshot, String> {
    let (env, mut wrong_since) = (pair.env(), None);
    let deadline = env.now() + PATIENCE;
    loop {
        let healthy = async {
            copier.inspect(pair).await?;
            Snapshot::take(pair).await
        };
        let violation = match healthy.await {
            Ok(snapshot) => {
                let missing_stop = pair.ledger.borrow().must_stop.clone().pop_first();
                let (rule, why, tolerated) = match (missing_stop, snapshot.compare(pair)) {
                    (Some((topic, cause)), _) => {
                        (Rule::Stops, format!("{topic} has not stopped, although {cause}"), STOP_SHOWN_WITHIN)
                    }
                    (None, Err(why)) => (Rule::Complete, why, C::OUTDATED_FOR),
                    (None, Ok(())) => return Ok(snapshot),
                };
                let violation = pair.violation(rule, format!("the status is healthy, but {why}"));
                if *wrong_since.get_or_insert(env.now()) + tolerated <= env.now() {
                    return Err(violation);
                }
                violation
            }
            Err(violation) => {
                wrong_since = None;
                violation
            }
        };
        if deadline < env.now() {
            return Err(violation);
        }
        env.sleep(C::LOOK_EVERY).await;
    }
}
