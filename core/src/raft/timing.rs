//! The quorum's timeouts and their jitter.

use std::time::Duration;

/// The configured timeouts of the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Timing {
    /// `controller.quorum.election.timeout.ms`. A node waits between one and two times this long for a
    /// leader.
    pub election_timeout: Duration,
    /// `controller.quorum.fetch.timeout.ms`. A follower starts an election after this long without a
    /// successful fetch.
    pub fetch_timeout: Duration,
}

impl Default for Timing {
    /// Kafka's defaults.
    fn default() -> Timing {
        Timing { election_timeout: Duration::from_secs(1), fetch_timeout: Duration::from_secs(2) }
    }
}

/// Returns a random duration between `time` and twice `time`, so that nodes time out at different moments.
fn with_jitter(time: Duration, random: u64) -> Duration {
    let most = time.as_nanos() as u64;
    time + Duration::from_nanos(if most == 0 { 0 } else { random % most })
}

impl Timing {
    pub(super) fn election(&self, backoff: Duration, random: u64) -> Duration {
        with_jitter(self.election_timeout.max(backoff), random)
    }

    /// Returns the backoff after one more epoch without a commit. It exceeds the election timeout from the
    /// third such epoch on, so that a leader is elected even if persisting a vote takes longer than that
    /// timeout.
    pub(super) fn next_backoff(&self, backoff: Duration) -> Duration {
        (2 * backoff).clamp(self.election_timeout / 2, 16 * self.election_timeout)
    }

    pub(super) fn fetch(&self, random: u64) -> Duration {
        self.fetch_timeout + Duration::from_nanos(random % (self.fetch_timeout.as_nanos() as u64 / 4).max(1))
    }

    /// How long a follower that has lost its connection to the leader waits before it starts an election. All followers of a
    /// process that dies notice that at once, so they take turns by their `rank`.
    pub(super) fn lost(&self, rank: usize, random: u64) -> Duration {
        with_jitter(self.election_timeout / 100, random) + self.turn() * rank.min(8) as u32
    }

    /// The time that a voter leaves to another one's election.
    pub(super) fn turn(&self) -> Duration {
        self.election_timeout / 10
    }

    /// How long a leader goes without fetches from a majority before it steps down: 1.5 fetch timeouts
    /// (KAFKA-15489).
    pub(super) fn check_quorum(&self) -> Duration {
        self.fetch_timeout * 3 / 2
    }

    /// Returns the time within which every working voter fetches: a fetch waits for half a second at most.
    pub fn recent(&self) -> Duration {
        self.fetch_timeout / 2
    }

    /// How long a successor waits after the leader resigns. The first runs at once, and the others in order
    /// of rank.
    pub(super) fn successor(&self, rank: Option<usize>, random: u64) -> Duration {
        match rank {
            Some(rank) => self.election_timeout / 4 * rank.min(8) as u32,
            None => self.election(Duration::ZERO, random),
        }
    }
}
