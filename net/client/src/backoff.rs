//! Pauses between tries.
//!
//! ```
//! use ottla_client::{ClientConfig, backoff::Backoff};
//!
//! // A service calls its bank with the pauses that its client takes between two tries.
//! let mut backoff = Backoff::new(&ClientConfig::new("broker-1"));
//! assert!(backoff.pause(0) < backoff.pause(0));
//! ```

use std::time::Duration;

use ottla_base::{env::Env, types::Mono};

use crate::ClientConfig;

/// Each pause is twice as long as the one before, up to a longest one (KIP-580). The first are short: who is asked while a
/// partition gets another leader is refused for some milliseconds.
///
/// ```
/// # use std::time::Duration;
/// # use ottla_client::{ClientConfig, backoff::Backoff};
/// // A bank is away. The pauses between two tries of a payment grow, so that the bank can come back.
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
    /// The pauses of a client.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use ottla_client::{ClientConfig, backoff::Backoff};
    /// // A sensor with a battery tries less often than a server.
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

    /// The next pause, a fifth longer or shorter as `random` has it: those who were refused together do not come together.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use ottla_client::{ClientConfig, backoff::Backoff};
    /// # let config = ClientConfig::new("broker-1");
    /// // Two cash desks lost the bank at the same moment. Each has a random number of its own.
    /// let (mut first, mut second) = (Backoff::new(&config), Backoff::new(&config));
    /// assert_eq!(first.pause(0), Duration::from_millis(8));
    /// assert_eq!(second.pause(40), Duration::from_millis(12));
    /// ```
    pub fn pause(&mut self, random: u64) -> Duration {
        let pause = self.next.min(self.longest);
        self.next = 2 * pause;
        pause * (80 + (random % 41) as u32) / 100
    }

    /// Waits for the next pause, but not past `deadline`.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use ottla_client::{Client, ClientError, Env, backoff::Backoff};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// # let client = Client::to("broker-1")?;
    /// # let mut tries = 0;
    /// # let mut bank_answers = || { tries += 1; 2 < tries };
    /// // A payment waits for its bank, but not longer than a customer does.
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

    /// A try succeeded.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use ottla_client::{ClientConfig, backoff::Backoff};
    /// # let mut backoff = Backoff::new(&ClientConfig::new("broker-1"));
    /// let (first, second) = (backoff.pause(20), backoff.pause(20));
    /// // The bank has taken a payment: after its next failure the pauses are short again.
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
