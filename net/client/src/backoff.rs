//! Exponential backoff between retries.
//!
//! ```
//! use ottla_client::{ClientConfig, backoff::Backoff};
//!
//! // Reuse the client's backoff settings for the application's own retries.
//! let mut backoff = Backoff::new(&ClientConfig::new("broker-1"));
//! assert!(backoff.pause(0) < backoff.pause(0));
//! ```

use std::time::Duration;

use ottla_base::{env::Env, types::Mono};

use crate::ClientConfig;

/// Exponential backoff with jitter: each delay doubles, up to a maximum (KIP-580).
///
/// The first delays are short because a leader change makes requests fail for only a few milliseconds.
///
/// ```
/// # use std::time::Duration;
/// # use ottla_client::{ClientConfig, backoff::Backoff};
/// // A `random` value of 20 adds no jitter.
/// let mut backoff = Backoff::new(&ClientConfig::new("broker-1"));
/// let pauses = [(); 3].map(|()| backoff.pause(20));
/// assert_eq!(pauses, [10, 20, 40].map(Duration::from_millis));
/// ```
#[derive(Clone, Debug)]
pub struct Backoff {
    first: Duration,
    next: Duration,
    longest: Duration,
}

impl Backoff {
    /// Creates a backoff that starts at `config.retry_backoff` and grows to `config.retry_backoff_max`.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use ottla_client::{ClientConfig, backoff::Backoff};
    /// // A battery-powered device should retry rarely.
    /// let config = ClientConfig {
    ///     retry_backoff: Duration::from_secs(30),
    ///     retry_backoff_max: Duration::from_secs(600),
    ///     ..ClientConfig::new("broker-1")
    /// };
    /// assert_eq!(Backoff::new(&config).pause(20), Duration::from_secs(30));
    /// ```
    pub fn new(config: &ClientConfig) -> Backoff {
        // No loop goes without a pause.
        let [first, longest] =
            [config.retry_backoff, config.retry_backoff_max].map(|time| time.max(Duration::from_millis(1)));
        Backoff { first, next: first, longest }
    }

    /// Returns the next delay, with up to 20% of jitter in either direction derived from `random`.
    ///
    /// The jitter keeps clients that failed together from retrying together.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use ottla_client::{ClientConfig, backoff::Backoff};
    /// # let config = ClientConfig::new("broker-1");
    /// // Two clients with different random numbers retry at different times.
    /// let (mut first, mut second) = (Backoff::new(&config), Backoff::new(&config));
    /// assert_eq!(first.pause(0), Duration::from_millis(8));
    /// assert_eq!(second.pause(40), Duration::from_millis(12));
    /// ```
    pub fn pause(&mut self, random: u64) -> Duration {
        let pause = self.next.min(self.longest);
        self.next = 2 * pause;
        pause * (80 + (random % 41) as u32) / 100
    }

    /// Sleeps for the next delay, but not past `deadline`.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use ottla_client::{Client, ClientError, Env, backoff::Backoff};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// # let client = Client::to("broker-1")?;
    /// # let mut tries = 0;
    /// # let mut bank_answers = || { tries += 1; 2 < tries };
    /// // Retry an external service for up to ten seconds.
    /// let deadline = client.env().now() + Duration::from_secs(10);
    /// let mut backoff = Backoff::new(client.config());
    /// while !bank_answers() && client.env().now() < deadline {
    ///     backoff.wait(client.env(), deadline).await;
    /// }
    /// # assert_eq!(tries, 3);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn wait<E: Env>(&mut self, env: &E, deadline: Mono) {
        let pause = self.pause(env.random_u64());
        env.sleep_until(deadline.min(env.now() + pause)).await;
    }

    /// Waits before a failure is told, except for the first since the last success: a program that logs failures and goes on
    /// leaves the core to others meanwhile.
    pub(crate) async fn before_telling<E: Env>(&mut self, env: &E) {
        let is_first = self.next == self.first;
        let pause = self.pause(env.random_u64());
        if !is_first {
            env.sleep(pause).await;
        }
    }

    /// Returns to the initial delay. Call this after a successful attempt.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use ottla_client::{ClientConfig, backoff::Backoff};
    /// # let mut backoff = Backoff::new(&ClientConfig::new("broker-1"));
    /// let (first, second) = (backoff.pause(20), backoff.pause(20));
    /// // After a success, the next failure is retried quickly again.
    /// backoff.reset();
    /// assert_eq!((first, second, backoff.pause(20)), (first, 2 * first, first));
    /// ```
    pub fn reset(&mut self) {
        self.next = self.first;
    }
}

/// When a try ends that begins now. The last one before the deadline gets a second too: its failure says more than a time-out.
pub(crate) fn end_of_try<E: Env>(env: &E, deadline: Mono) -> Mono {
    deadline.max(env.now() + Duration::from_secs(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_longest() {
        let mut config = ClientConfig::new("");
        (config.retry_backoff, config.retry_backoff_max) =
            (Duration::from_millis(10), Duration::from_millis(35));
        let mut backoff = Backoff::new(&config);
        let mut pauses = |random: u64| [(); 4].map(|()| backoff.pause(random).as_micros());
        assert_eq!(pauses(20), [10_000, 20_000, 35_000, 35_000]);
        backoff.reset();
        assert_eq!(backoff.pause(0).as_micros(), 8_000);
        assert_eq!(backoff.pause(40).as_micros(), 24_000);
    }
}
