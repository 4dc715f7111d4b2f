//! How a member gives its place back: when the program says so, or when its task does for it.

use ottla_base::env::Env;

use super::{GroupConfig, GroupConsumer, Protocol, classic, committing::Tries, incremental};
use crate::{Client, ClientError, coordinator::Coordinator};

impl<E: Env> GroupConsumer<E> {
    /// Leaves the group.
    ///
    /// Offsets are committed first if auto-commit is enabled or a
    /// [`before_revocation`](GroupConsumer::before_revocation) callback is set. A static member stays in the group
    /// until its session expires, so that it can rejoin.
    ///
    /// # Errors
    /// The coordinator is unreachable or rejects the request. The member is then removed when its session expires.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(mut packer: GroupConsumer) -> Result<(), ClientError> {
    /// let orders = packer.poll().await?;
    /// println!("packed: {}", orders.len());
    /// // Commit and hand the partitions over without waiting for the session timeout.
    /// packer.leave().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn leave(self) -> Result<(), ClientError> {
        self.leave_and(true).await
    }

    /// Leaves the group without committing. The next owner of each partition receives the uncommitted records again.
    ///
    /// # Errors
    /// See [`GroupConsumer::leave`].
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, group::GroupConsumer};
    /// # async fn work(mut packer: GroupConsumer, is_printer_broken: bool) -> Result<(), ClientError> {
    /// let orders = packer.poll().await?;
    /// if is_printer_broken {
    ///     // Let another member process these orders.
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
