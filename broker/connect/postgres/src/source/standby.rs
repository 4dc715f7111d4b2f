//! Follows the timeline of a standby, so that each offset is stored with the timeline that it belongs to.
//!
//! A standby changes its timeline when it or its upstream server is promoted. The stream goes on and does not show that. With the
//! old timeline, an offset after the fork would look like one whose transactions the failover has lost.

use std::time::Duration;

use ottla_base::env::{Env, until};
use ottla_connect::{Context, Error, Result};

use super::{
    link::{Identity, Link},
    position::Position,
};

const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Standby {
    /// A second replication connection: the stream's takes no commands, and SQL does not show the timeline that is being replayed.
    link: Link,
    identity: Identity,
}

impl Standby {
    pub(super) async fn connect<E: Env>(env: &E, context: &Context, identity: Identity) -> Result<Standby> {
        Ok(Standby { link: Link::connect(env, context).await?, identity })
    }

    /// The timeline for a position that the stream has reached. A source that is catching up rarely has to ask the server.
    pub(super) async fn timeline_of<E: Env>(&mut self, env: &E, position: Position) -> Result<u32> {
        if self.identity.log_end < position.reached() {
            let identity = until(env.sleep(IDENTIFY_TIMEOUT), self.link.identify()).await;
            self.identity = identity.ok_or_else(|| {
                Error::task("the standby does not report its timeline: check the server and the network")
            })??;
        }
        Ok(self.identity.timeline)
    }

    /// Whether the last timeline was that of a primary, which is final.
    pub(super) fn is_promoted(&self) -> bool {
        !self.identity.is_standby
    }
}
