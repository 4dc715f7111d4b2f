//! `ottla consume`: prints records.

mod arguments;
mod assigned;
mod bounds;
mod decoder;
mod format;
mod member;
mod printer;
mod selection;
mod worker;

use std::{
    io::{self, IsTerminal},
    time::Duration,
};

use ottla_admin::reading::Start;
use ottla_cli_common::{
    Failure, Output, SAID_AFTER, name_unreachable, terminal::note, topics::LEADER_WITHIN,
};
use ottla_client::ClientError;
use ottla_core::{env::Env, errors::ErrorCode, types::Mono};
use ottla_net::env::TokioEnv;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

pub use self::arguments::ConsumeArguments;
use self::{format::Renderer, selection::Selection};

pub(super) async fn main(env: TokioEnv, arguments: ConsumeArguments, output: Output) -> Result<(), Failure> {
    let (bounds, selection) = (bounds::parse(&arguments, env.wall().0)?, Selection::of(&arguments)?);
    let decoder = decoder::Decoder::of(&env, &arguments.connect, &arguments.decoder).await?;
    let renderer = Renderer::of(&arguments, decoder, output, io::stdout().is_terminal())?;
    let client = arguments.connect.client(&env).await?;
    name_unreachable(&client);
    if let Some(group) = &arguments.share {
        return worker::consume_queue(&client, group, &arguments, &selection, &renderer).await;
    }
    match (&arguments.group, bounds.from) {
        (None, _) => assigned::consume(&client, bounds, &arguments, &selection, &renderer).await,
        (Some(group), Start::At(from)) => {
            let result =
                member::consume_in_group(client.clone(), group, from, &arguments, &selection, &renderer)
                    .await;
            let is_of_other_kind = |e: &Failure| {
                use ErrorCode::{GroupIdNotFound, InconsistentGroupProtocol};
                matches!(
                    e.downcast_ref(),
                    Some(ClientError::Broker(GroupIdNotFound | InconsistentGroupProtocol, _))
                )
            };
            if result.as_ref().is_err_and(is_of_other_kind)
                && client.describe_share_group(group).await.is_ok()
            {
                return Err(format!("{group} is a share group: use --share instead of --group").into());
            }
            result
        }
        (Some(_), Start::Last(_)) => {
            Err("a group starts at its committed offsets: move them with `ottla group reset-offsets`".into())
        }
    }
}

/// How long a failure may last. Damage is soon read from another copy, if there is one.
fn patience_with(e: &ClientError) -> Duration {
    let is_damage = matches!(e, ClientError::Broker(ErrorCode::CorruptMessage, _));
    if is_damage { LEADER_WITHIN / 3 } else { LEADER_WITHIN }
}

/// Tells once that an open transaction keeps a reader of committed records from the end of its topic.
struct HeldUp {
    /// When that is told if no record comes before; `None` if it is not to be told.
    told_at: Option<Mono>,
}

impl HeldUp {
    fn new(arguments: &ConsumeArguments, now: Mono) -> HeldUp {
        HeldUp { told_at: (!arguments.read_uncommitted && !arguments.follow).then_some(now + SAID_AFTER) }
    }

    /// Takes the result of a poll that began before the end.
    fn look(&mut self, is_idle: bool, now: Mono) {
        if !is_idle {
            self.told_at = self.told_at.map(|_| now + SAID_AFTER);
        } else if self.told_at.take_if(|at| *at <= now).is_some() {
            note(format_args!(
                "waiting for an open transaction to end: see `ottla txn list` and `find-hanging`, or use --read-uncommitted"
            ));
        }
    }
}

/// Whether standard output is a pipe whose reader has ended: it has seen enough.
fn is_unread() -> bool {
    let out = io::stdout();
    let mut watched = [PollFd::new(&out, PollFlags::empty())];
    poll(&mut watched, Some(&Timespec::default())).is_ok() && watched[0].revents().contains(PollFlags::ERR)
}
