//! An operator goes back by `ottla link reverse`, while producers write and any node or the command itself fails.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::join;
use ottla_admin::operation::Error;
use ottla_client::Security;
use ottla_core::{collect::CollectTree, env::Env};
use ottla_mirror::way_back::{Options, WayBack};
use ottla_sim::SimEnv;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::instances::{REPAIR, RESUME};
use crate::{
    cluster::{client_at, eventually},
    copying::{
        comparison::{Logs, Snapshot},
        groups,
        ledger::{GROUP, TABLE, id_of, in_words},
        link::NAME,
        pair::{Pair, Rule},
        writers::{KEYS, write},
    },
};

/// What the command has printed last.
#[derive(Clone, Default, PartialEq)]
enum Output {
    #[default]
    Nothing,
    Waiting(String),
    Returned,
}

type Terminal = Arc<Mutex<Output>>;

/// Runs the command again after each failure, until it has succeeded.
async fn command(
    env: SimEnv,
    addresses: [String; 2],
    options: Options,
    terminal: Terminal,
) -> Result<(), String> {
    let [here, source] = addresses.map(|address| client_at(&env, &address, Security::default()));
    while *terminal.lock() != Output::Returned {
        let mut waiting = |why: &str| *terminal.lock() = Output::Waiting(why.into());
        let attempt = async {
            let mut way_back = WayBack::plan(&here, &source, options.clone()).await?.apply().await?;
            way_back.run(&CancellationToken::new(), &mut waiting).await
        };
        let result: Result<_, Error> = Box::pin(attempt).await;
        *terminal.lock() = result.map_or_else(|e| Output::Waiting(e.to_string()), |_| Output::Returned);
        env.sleep(Duration::from_secs(1)).await;
    }
    std::future::pending().await
}

fn start(pair: &Pair, options: &Options) -> Terminal {
    pair.note(format_args!("runs link reverse with {options:?}"));
    let addresses = [pair.source.bootstrap(), pair.target.bootstrap()];
    let (options, terminal) = (options.clone(), Terminal::default());
    let shared = terminal.clone();
    let main = move |env| command(env, addresses.clone(), options.clone(), shared.clone());
    pair.run.start(pair.run.processes().start, main);
    terminal
}

/// The setting with which the operator follows the remedy in a message, if it has one.
fn decision(pair: &Pair, why: &str) -> Result<Option<(String, String)>, String> {
    let Some((_, topic)) = why.rsplit_once("--resume ") else { return Ok(None) };
    let was_trimmed =
        pair.places_of(topic).iter().any(|place| pair.ledger.borrow().deletable.contains_key(place));
    if why.contains("--repair") && topic == TABLE {
        Ok(Some((REPAIR.into(), topic.into())))
    } else if why.contains("has deleted offsets") && was_trimmed {
        Ok(Some((RESUME.into(), topic.into())))
    } else {
        Err(pair.violation(Rule::Stops, format!("link reverse has stopped without a cause: {why}")))
    }
}

pub(super) async fn run(pair: &mut Pair) -> Result<(), String> {
    pair.begin_step();
    let mut options = Options { link: NAME.into(), only_follows: true, ..Options::default() };
    if pair.draw(3) > 0 {
        start(pair, &options);
        join(Box::pin(write(pair, KEYS, 6_000)), pair.disturb(6_000)).await.0?;
    }
    options.only_follows = false;
    let mut terminal = start(pair, &options);
    let has_returned = async || {
        let output = terminal.lock().clone();
        let why = match output {
            Output::Returned => return Ok(Ok(())),
            Output::Nothing => "nothing".into(),
            Output::Waiting(why) => why,
        };
        match decision(pair, &why) {
            Err(violation) => return Ok(Err(violation)),
            Ok(Some(setting)) if !options.settings.contains(&setting) => {
                options.settings.push(setting);
                terminal = start(pair, &options);
            }
            Ok(_) => {}
        }
        Err(format!("link reverse does not end, and says: {why}"))
    };
    join(Box::pin(eventually(pair.env(), has_returned)), pair.disturb(12_000)).await.0??;
    pair.run.count("ways back by command", 1);

    // Nothing copies any more, so the time only lets the brokers recover.
    let snapshot = pair.within(groups::COPIED_WITHIN_S, async || Snapshot::take(pair).await).await?;
    snapshot.check_contents(pair)?;
    snapshot.compare(pair)?;
    check_group(pair, &snapshot).await
}

/// The group resumes at the first record that it has not read.
async fn check_group(pair: &Pair, snapshot: &Snapshot) -> Result<(), String> {
    let (offsets, returned) = (pair.source.committed(GROUP).await?, pair.target.committed(GROUP).await?);
    groups::check_skips_nothing(pair, snapshot, GROUP, &offsets).await?;
    for Logs { place: place @ (topic, index), source, copy } in &snapshot.0 {
        let (Some(&offset), Some(&resumes_at)) = (offsets.get(place), returned.get(place)) else { continue };
        let read: BTreeSet<_> =
            source.records.iter().filter(|record| record.offset < offset).map(id_of).collect_tree();
        let repeated =
            copy.records.iter().find(|record| resumes_at <= record.offset && read.contains(&id_of(record)));
        if let Some(record) = repeated {
            let why = format!(
                "{GROUP} is at offset {offset} of {topic}-{index}, returns to {resumes_at}, and gets {} again",
                in_words(record)
            );
            return Err(pair.violation(Rule::Groups, why));
        }
    }
    Ok(())
}
