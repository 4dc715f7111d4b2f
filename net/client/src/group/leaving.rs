//! How a member gives its place back: when the program says so, or when its task does for it.

use ottla_base::env::Env;

use super::{GroupConfig, GroupConsumer, Protocol, classic, committing::Tries, incremental};
use crate::{Client, ClientError, coordinator::Coordinator};

impl<E: Env> GroupConsumer<E> {
    /// Leaves the group: what was done is committed if commits are automatic, or if the program says how far that is
    /// ([`before_revocation`](GroupConsumer::before_revocation)). A static member stays in the group
    /// until its session ends, and may come back.
    ///
    /// # Errors
    /// The coordinator cannot be reached, or refuses: the session ends by time.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(mut packer: GroupConsumer) -> Result<(), ClientError> {
    /// let orders = packer.poll().await?;
    /// println!("packed: {}", orders.len());
    /// // The shift ends: what is packed is committed, and others read on without a pause.
    /// packer.leave().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn leave(self) -> Result<(), ClientError> {
        self.leave_and(true).await
    }

    /// The same without a commit: the records that it was given last are another member's to read again.
    ///
    /// # Errors
    /// As [`GroupConsumer::leave`].
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(mut packer: GroupConsumer, is_printer_broken: bool) -> Result<(), ClientError> {
    /// let orders = packer.poll().await?;
    /// if is_printer_broken {
    ///     // Another packer gets these orders.
    ///     return packer.leave_uncommitted().await;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn leave_uncommitted(self) -> Result<(), ClientError> {
        self.leave_and(false).await
    }

    async fn leave_and(mut self, commits: bool) -> Result<(), ClientError> {
        let assigned = self.assigned.clone();
        let mut tries = Tries::to_leave(&self.client);
        let committed = match &mut self.finish {
            _ if !commits || assigned.is_empty() => Ok(()),
            Some(finish) => {
                let mut done = finish(&assigned);
                done.retain(|(topic, index), _| assigned.get(topic).is_some_and(|own| own.contains(index)));
                self.commit_last(Some(&done), &mut tries).await
            }
            None if self.config.auto_commit.is_none() => Ok(()),
            None => self.commit_last(None, &mut tries).await,
        };
        // A member that is joining may have been taken in.
        if self.is_in || self.coordinator.is_found() || self.config.protocol == Protocol::Classic {
            let (coordinator, config) = (&mut self.coordinator, &self.config);
            leave(&self.client, coordinator, config, &self.member, tries, || false).await?;
        }
        self.give_up(true);
        self.keeper.is_known_as("");
        committed
    }
}

/// Tells the coordinator that a member leaves. A failure is tried again unless the member `wants_place` by then.
pub(super) async fn leave<E: Env>(
    client: &Client<E>,
    coordinator: &mut Coordinator<E>,
    config: &GroupConfig,
    member: &str,
    mut tries: Tries,
    wants_place: impl Fn() -> bool,
) -> Result<(), ClientError> {
    loop {
        let left = match config.protocol {
            Protocol::Classic => classic::leave(coordinator, config, member).await,
            Protocol::Consumer => incremental::leave(coordinator, config, member).await,
        };
        let Err(e) = left else { return Ok(()) };
        tries.again(client, e.clone()).await?;
        if wants_place() {
            return Err(e);
        }
    }
}
