//! A node of `ottla test`: `ottla serve`, with a pipe through which its parent fills the disk and compacts topics.

use std::{
    io::{self, stdin},
    net::SocketAddr,
    os::{fd::AsFd, unix},
    process::ExitCode,
    sync::Arc,
};

use clap::Args;
use ottla_broker::Broker;
use ottla_broker_real as real;
use ottla_core::env::Env;
use ottla_net::{env::TokioEnv, platform};
use ottla_testing::pipe::{self, Command, Outcome, Request, Response};
use rustix::process::Signal;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::UnixStream,
    sync::Mutex,
};

use crate::cli::{
    Output,
    serve::{self, ServeArguments},
    service::end_with_parent,
};

#[derive(Args)]
pub(in crate::cli) struct NodeArguments {
    /// The process id of `ottla test`.
    #[arg(long)]
    parent: i32,
    /// An address at which the proxy stands for a node.
    #[arg(long = "peer")]
    peers: Vec<SocketAddr>,
    /// The byte by which the proxy recognizes this node's connections.
    #[arg(long)]
    mark: u8,
    /// A setting, as name=value.
    #[arg(long = "set")]
    settings: Vec<String>,
}

pub(in crate::cli) fn main(arguments: NodeArguments) -> ExitCode {
    // Only SIGKILL ends a paused node. The parent may have died before this call.
    if !end_with_parent(arguments.parent, Signal::KILL) {
        return ExitCode::FAILURE;
    }
    platform::name_process("ottla-node");
    ottla_net::env::mark_connections(arguments.peers, arguments.mark);
    serve::main(&ServeArguments::with_hook(arguments.settings, serve_pipe), Output::Text, Output::Text)
}

fn serve_pipe(env: &TokioEnv, broker: &Arc<Broker<TokioEnv>>) {
    let (own, broker) = (env.clone(), broker.clone());
    env.spawn("pipe", async move {
        if let Err(e) = respond(&own, &broker).await {
            tracing::error!("the pipe to `ottla test` has failed: {e}");
        }
    });
}

async fn respond(env: &TokioEnv, broker: &Arc<Broker<TokioEnv>>) -> io::Result<()> {
    let socket = unix::net::UnixStream::from(stdin().as_fd().try_clone_to_owned()?);
    socket.set_nonblocking(true)?;
    // Unlike `into_split`, this never shuts the socket down, which the parent would take for the end of the process.
    let (reader, writer) = tokio::io::split(UnixStream::from_std(socket)?);
    let (mut lines, writer) = (BufReader::new(reader).lines(), Arc::new(Mutex::new(writer)));
    while let Some(line) = lines.next_line().await? {
        let Request { id, command, .. } = serde_json::from_str(&line)?;
        let (broker, writer) = (broker.clone(), writer.clone());
        // A compaction can take long. Tasks start in the order of their requests.
        env.spawn("pipe-request", async move {
            let response: Response = (id, execute(&broker, command).await);
            // This fails only if the parent is gone.
            let _ = writer.lock().await.write_all(pipe::line(&response).as_bytes()).await;
        });
    }
    Ok(())
}

async fn execute(broker: &Broker<TokioEnv>, command: Command) -> Outcome {
    match command {
        Command::FillDisk { is_full } => {
            real::fill_disk(broker, is_full);
            Ok(None)
        }
        Command::Compact { topic, partition, end, timeout } => {
            real::compact(broker, &topic, partition, end, timeout).await.map(Some)
        }
    }
}
