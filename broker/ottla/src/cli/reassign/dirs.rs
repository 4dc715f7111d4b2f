//! `ottla reassign dirs`: the log directories of brokers, and moves of replicas between them.

use std::{
    io::{Write, stdout},
    path::Path,
    time::Duration,
};

use clap::Subcommand;
use ottla_admin::{
    log_dirs::{self, LogDir},
    nodes::Nodes,
    status::NAMED_MAX,
};
use ottla_client::{Client, ClientError, Env, ErrorCode, cluster_admin::Place};
use ottla_core::env::until;
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{Pace, rate};
use crate::cli::{
    Failure, LEADER_WITHIN, Output, address, counted,
    elect::{place, print_outcomes},
    sizes::readable,
    table,
    terminal::{interruption, note},
};

pub(super) const CORDONED: &str = "cordoned.log.dirs";
const RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
const POLL_EVERY: Duration = Duration::from_millis(200);

#[derive(Subcommand)]
pub(super) enum DirsCommand {
    /// Lists the log directories with their state, replicas and free space.
    List {
        /// The broker (default: all that are active).
        broker: Option<i32>,
        /// Lists each replica with its directory instead.
        #[arg(long)]
        replicas: bool,
    },
    /// Moves a broker's replica of a partition, as in `greetings-0=/disk2/ottla`, or its replicas of a topic.
    Move {
        /// The broker.
        broker: i32,
        /// A partition or topic, and its directory. Naming the present directory cancels a move.
        #[arg(required = true, value_name = "TOPIC-PARTITION=DIR")]
        moves: Vec<String>,
        #[command(flatten)]
        pace: Pace,
    },
    /// Keeps new replicas out of a directory.
    Cordon {
        /// The broker.
        broker: i32,
        /// The directory.
        dir: String,
    },
    /// Lets a directory take new replicas again.
    Uncordon {
        /// The broker.
        broker: i32,
        /// The directory.
        dir: String,
    },
    /// Cordons a directory, and moves its replicas to the broker's other directories.
    Drain {
        /// The broker.
        broker: i32,
        /// The directory.
        dir: String,
        #[command(flatten)]
        pace: Pace,
    },
    /// Waits for a broker's moves, then removes their throttle.
    Wait {
        /// The broker.
        broker: i32,
        /// Sets or changes their throttle first.
        #[arg(long, value_name = "RATE", value_parser = rate)]
        throttle: Option<u64>,
    },
}

/// One broker, with its directories as they were when it was first asked.
struct Broker {
    nodes: Nodes<TokioEnv>,
    id: i32,
    address: String,
    dirs: Vec<LogDir>,
}

pub(super) async fn main(
    client: &Client<TokioEnv>,
    command: &DirsCommand,
    output: Output,
) -> Result<(), Failure> {
    match command {
        DirsCommand::List { broker, replicas } => list(client, *broker, *replicas, output).await,
        DirsCommand::Move { broker, moves, pace } => {
            let broker = Broker::ask(client, *broker).await?.opened().await?;
            let moves = moves.iter().map(|text| broker.parse_move(text)).collect::<Result<Vec<_>, _>>()?;
            let moves = moves.concat();
            broker.start(&moves, pace, output).await?;
            if pace.wait && !moves.is_empty() { broker.finish(&moves, output).await } else { Ok(()) }
        }
        DirsCommand::Cordon { broker, dir } | DirsCommand::Uncordon { broker, dir } => {
            let (broker, is_cordoned) =
                (Broker::ask(client, *broker).await?, matches!(command, DirsCommand::Cordon { .. }));
            // A directory that is no longer in `log.dirs` may still be in the setting.
            let path = match broker.dir(dir) {
                Err(_) if !is_cordoned && dir.starts_with('/') => {
                    note(format_args!("{dir} is not a log directory of broker {} now", broker.id));
                    dir
                }
                found => &found?.path,
            };
            broker.cordon(path, is_cordoned).await?;
            Ok(match output {
                Output::Json => writeln!(
                    stdout(),
                    "{}",
                    json!({ "broker": broker.id, "path": path, "cordoned": is_cordoned })
                ),
                Output::Text => {
                    writeln!(stdout(), "{path} gets {}new replicas", if is_cordoned { "no " } else { "" })
                }
            }?)
        }
        DirsCommand::Drain { broker, dir, pace } => {
            drain(Broker::ask(client, *broker).await?.opened().await?, dir, pace, output).await
        }
        DirsCommand::Wait { broker, throttle } => {
            let broker = Broker::ask(client, *broker).await?;
            broker.throttle(*throttle).await?;
            let incoming = |dir: &LogDir| {
                Vec::from_iter(dir.incoming.keys().map(|place| (place.clone(), dir.path.clone())))
            };
            broker.finish(&Vec::from_iter(broker.dirs.iter().flat_map(incoming)), output).await?;
            for dir in broker.describe().await?.iter().filter(|dir| dir.is_cordoned) {
                leftovers(dir, dir.replicas.keys()).into_iter().for_each(note);
            }
            Ok(())
        }
    }
}

async fn drain(mut broker: Broker, dir: &str, pace: &Pace, output: Output) -> Result<(), Failure> {
    let plan = |broker: &Broker| -> Result<_, Failure> {
        let from = broker.dir(dir)?;
        if from.is_offline {
            return Err(format!("{dir} is offline: see 'Replace a disk' in docs/operations/disks.md").into());
        }
        let no_room = || {
            format!(
                "the other directories of broker {} are cordoned, offline or too full: move partitions to other brokers",
                broker.id
            )
        };
        Ok((from.path.clone(), log_dirs::plan_drain(&broker.dirs, from).ok_or_else(no_room)?))
    };
    let path = plan(&broker)?.0;
    let was_cordoned = broker.dir(dir)?.is_cordoned;
    broker.cordon(&path, true).await?;
    // The directory may have got replicas until it was cordoned.
    broker.dirs = broker.describe().await?;
    let started = async {
        let (_, mut moves) = plan(&broker)?;
        // Naming a replica's present directory cancels its move into this one.
        for place in broker.dir(dir)?.incoming.keys() {
            moves.extend(
                broker
                    .dirs
                    .iter()
                    .find(|other| other.replicas.contains_key(place))
                    .map(|other| (place.clone(), other.path.clone())),
            );
        }
        broker.start(&moves, pace, output).await.map(|()| moves)
    }
    .await;
    if started.is_err() && !was_cordoned {
        broker.cordon(&path, false).await?;
    }
    let moves = started?;
    if pace.wait && !moves.is_empty() {
        broker.finish(&moves, output).await?;
        broker.dirs = broker.describe().await?;
    }
    let from = broker.dir(dir)?;
    leftovers(from, from.replicas.keys().filter(|_| pace.wait)).map_or(Ok(()), |why| Err(why.into()))
}

/// Says why a directory cannot be removed, if it has closed replicas or any of `open`.
fn leftovers<'a>(dir: &'a LogDir, open: impl Iterator<Item = &'a Place>) -> Option<String> {
    let left = Vec::from_iter(dir.closed.iter().chain(open));
    let names = Vec::from_iter(left.iter().take(NAMED_MAX).map(|(topic, index)| format!("{topic}-{index}")))
        .join(", ");
    let what = match left.len() {
        0 if dir.is_offline => "is offline, and may still have replicas".to_owned(),
        0 => return None,
        count => format!("still has {}, such as {names}", counted(count, "replica")),
    };
    Some(format!("{} {what}. Do not remove it: see `ottla health`, and drain it again", dir.path))
}

async fn list(
    client: &Client<TokioEnv>,
    only: Option<i32>,
    lists_replicas: bool,
    output: Output,
) -> Result<(), Failure> {
    let active = client.describe_cluster().await?.brokers.into_iter().filter(|broker| !broker.is_fenced);
    let mut all = Vec::new();
    for id in only.map_or_else(|| active.map(|broker| broker.broker_id).collect(), |id| vec![id]) {
        all.extend(Broker::ask(client, id).await?.dirs.into_iter().map(|dir| (id, dir)));
    }
    if output == Output::Json {
        let replica = |((topic, index), bytes): (&Place, &u64)| json!({ "topic": topic, "partition": index, "bytes": bytes });
        let one = |(broker, dir): &(i32, LogDir)| {
            let [replicas, incoming] =
                [&dir.replicas, &dir.incoming].map(|list| Vec::from_iter(list.iter().map(replica)));
            json!({ "broker": broker, "path": dir.path, "offline": dir.is_offline, "cordoned": dir.is_cordoned,
                    "free_bytes": (!dir.is_offline).then_some(dir.free), "replicas": replicas, "incoming": incoming,
                "state": dir.state, "closed": Vec::from_iter(dir.closed.iter().map(|(topic, index)| json!({ "topic": topic, "partition": index }))) })
        };
        return Ok(writeln!(stdout(), "{}", all.iter().map(one).collect::<serde_json::Value>())?);
    }
    if lists_replicas {
        let mut rows = Vec::new();
        for (broker, dir) in &all {
            for (list, state) in [(&dir.replicas, "current"), (&dir.incoming, "incoming")] {
                rows.extend(list.iter().map(|((topic, index), bytes)| {
                    [
                        broker.to_string(),
                        dir.path.clone(),
                        format!("{topic}-{index}"),
                        state.to_owned(),
                        readable(*bytes),
                    ]
                }));
            }
            rows.extend(dir.closed.iter().map(|(topic, index)| {
                [
                    broker.to_string(),
                    dir.path.clone(),
                    format!("{topic}-{index}"),
                    "closed".to_owned(),
                    readable(None),
                ]
            }));
            if dir.is_offline && dir.closed.is_empty() {
                note(format_args!("{} of broker {broker} is offline: its replicas are not listed", dir.path));
            }
        }
        return Ok(table::print(["BROKER", "DIRECTORY", "PARTITION", "STATE", "SIZE"], rows)?);
    }
    let row = |(broker, dir): (i32, LogDir)| {
        let state = if dir.is_cordoned && dir.state == "online" { "cordoned" } else { dir.state };
        let known = |text: String| if dir.is_offline { "-".to_owned() } else { text };
        let [replicas, incoming] =
            [dir.replicas.len() + dir.closed.len(), dir.incoming.len()].map(|count| known(count.to_string()));
        let [stored, free] = [dir.replicas.values().sum(), dir.free].map(|bytes: u64| known(readable(bytes)));
        [broker.to_string(), dir.path, state.to_owned(), replicas, incoming, stored, free]
    };
    Ok(table::print(
        ["BROKER", "DIRECTORY", "STATE", "REPLICAS", "INCOMING", "STORED", "FREE"],
        all.into_iter().map(row),
    )?)
}

impl Broker {
    async fn ask(client: &Client<TokioEnv>, id: i32) -> Result<Broker, Failure> {
        let brokers = client.describe_cluster().await?.brokers;
        let found = brokers.iter().find(|broker| broker.broker_id == id);
        let address =
            address(found.ok_or_else(|| format!("there is no broker {id}: see `ottla cluster status`"))?);
        let nodes = Nodes::new(client);
        Ok(Broker { dirs: log_dirs::describe(&nodes, &address).await?, nodes, id, address })
    }

    /// Waits until the broker has opened its logs after a start. Until then it cannot move them.
    async fn opened(mut self) -> Result<Broker, Failure> {
        let is_opening = |dirs: &[LogDir]| dirs.iter().any(|dir| dir.state == "opening");
        if is_opening(&self.dirs) {
            note(format_args!("waiting until broker {} has opened its logs", self.id));
        }
        while is_opening(&self.dirs) {
            self.nodes.client.env().sleep(POLL_EVERY).await;
            self.dirs = self.describe().await?;
        }
        Ok(self)
    }

    async fn describe(&self) -> Result<Vec<LogDir>, ClientError> {
        self.nodes.client.retry_for(LEADER_WITHIN, || log_dirs::describe(&self.nodes, &self.address)).await
    }

    fn dir(&self, path: &str) -> Result<&LogDir, Failure> {
        self.dirs.iter().find(|dir| Path::new(&dir.path) == Path::new(path)).ok_or_else(|| {
            let paths = Vec::from_iter(self.dirs.iter().map(|dir| &*dir.path)).join(", ");
            format!("broker {} has no log directory {path}: use one of {paths}", self.id).into()
        })
    }

    /// A name such as `logs-1` is a partition if the broker has it, and otherwise a topic.
    fn parse_move(&self, text: &str) -> Result<Vec<(Place, String)>, Failure> {
        let (name, path) = text
            .split_once('=')
            .ok_or_else(|| format!("{text}: give it as topic-partition=directory or topic=directory"))?;
        let (to, held) =
            (self.dir(path)?, self.dirs.iter().flat_map(|dir| dir.replicas.keys().chain(&dir.closed)));
        let partition = place(name).ok().filter(|place| held.clone().any(|held| held == place));
        let places = partition
            .map_or_else(|| held.filter(|(topic, _)| topic == name).cloned().collect(), |place| vec![place]);
        if places.is_empty() {
            return Err(format!(
                "broker {0} has no online replica of {name}: see `ottla reassign dirs list {0} --replicas`",
                self.id
            )
            .into());
        }
        if to.is_offline || to.is_cordoned && !places.iter().all(|place| to.replicas.contains_key(place)) {
            return Err(format!(
                "{path} is {}: choose another directory",
                if to.is_offline { "offline" } else { "cordoned" }
            )
            .into());
        }
        Ok(places.into_iter().map(|place| (place, to.path.clone())).collect())
    }

    /// Changes a setting of this broker. Kafka takes it only from the broker itself.
    async fn configure(&self, name: &str, value: Option<&str>) -> Result<(), ClientError> {
        crate::cli::client_at(&self.nodes.client, &self.address)
            .alter_broker_config(Some(self.id), name, value)
            .await
    }

    /// Changes the cordon of one directory, and waits until the broker goes by it.
    async fn cordon(&self, path: &str, is_cordoned: bool) -> Result<(), Failure> {
        let cordoned = self.dirs.iter().filter(|dir| {
            if dir.path == path { is_cordoned && dir.state != "absent" } else { dir.is_cordoned }
        });
        let cordoned = Vec::from_iter(cordoned.map(|dir| &*dir.path));
        // The controller knows no paths, and by `*` that it is to place replicas on other brokers.
        let list = if cordoned.len() >= self.dirs.iter().filter(|dir| dir.state != "absent").count() {
            "*".to_owned()
        } else {
            cordoned.join(",")
        };
        self.configure(CORDONED, Some(&list)).await?;
        let (env, began) = (self.nodes.client.env(), self.nodes.client.env().now());
        while self
            .describe()
            .await?
            .iter()
            .any(|dir| dir.path == path && dir.state != "absent" && dir.is_cordoned != is_cordoned)
        {
            if LEADER_WITHIN < env.now().since(began) {
                return Err(
                    format!("broker {} has not applied {CORDONED}={list}: see its log", self.id).into()
                );
            }
            env.sleep(POLL_EVERY).await;
        }
        Ok(())
    }

    async fn throttle(&self, rate: Option<u64>) -> Result<(), ClientError> {
        match rate {
            Some(rate) => self.configure(RATE, Some(&rate.to_string())).await,
            None => Ok(()),
        }
    }

    async fn start(&self, moves: &[(Place, String)], pace: &Pace, output: Output) -> Result<(), Failure> {
        if moves.is_empty() {
            return Ok(writeln!(
                stdout(),
                "{}",
                if output == Output::Json { "[]" } else { "nothing to do" }
            )?);
        }
        self.throttle(pace.throttle).await?;
        let outcomes = log_dirs::move_replicas(&self.nodes, &self.address, moves).await?;
        if outcomes
            .iter()
            .any(|(_, outcome)| matches!(outcome, Err(ClientError::Broker(ErrorCode::UnsupportedVersion, _))))
        {
            return Err("the cluster's upgrade is not finalized: run `ottla cluster finalize` first".into());
        }
        print_outcomes(&outcomes, output, "begun")?;
        if !pace.wait && output == Output::Text {
            writeln!(
                stdout(),
                "The broker copies now: `ottla reassign dirs wait {}` waits for it, and removes any throttle.",
                self.id
            )?;
        }
        Ok(())
    }

    /// Waits until nothing moves any more, and checks that `moves` have succeeded.
    async fn finish(&self, moves: &[(Place, String)], output: Output) -> Result<(), Failure> {
        let settled = async {
            loop {
                let dirs = self.describe().await?;
                if dirs.iter().all(|dir| dir.incoming.is_empty()) {
                    return Ok::<_, ClientError>(dirs);
                }
                self.nodes.client.env().sleep(POLL_EVERY).await;
            }
        };
        let interrupted = || {
            format!(
                "interrupted. The broker goes on copying, and any throttle stays: run `ottla reassign dirs wait {}`",
                self.id
            )
        };
        let dirs = until(interruption()?, settled).await.ok_or_else(interrupted)??;
        self.configure(RATE, None).await?;
        let has_arrived = |(place, path): &&(Place, String)| {
            dirs.iter().any(|dir| dir.path == *path && dir.replicas.contains_key(place))
        };
        if let Some(((topic, index), path)) = moves.iter().find(|one| !has_arrived(one)) {
            return Err(format!("{topic}-{index} is not in {path}: see the log of broker {}", self.id).into());
        }
        if output == Output::Text {
            writeln!(stdout(), "moved {}", counted(moves.len(), "replica"))?;
        }
        Ok(())
    }
}
