//! Finds out that the cluster has given up a broker that hangs. Nobody waits for that one then: others do its work.

use std::{sync::Weak, time::Duration};

use ottla_base::{
    env::{Env, until},
    types::Mono,
};

use crate::{Client, Inner, metadata::about};

/// A broker that owes something and sends nothing for so long is suspected. A healthy cluster gets no questions.
pub(crate) const SUSPECT_AFTER: Duration = Duration::from_secs(2);
/// The pause between two looks of one client.
pub(crate) const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The longest time that a look keeps its client alive.
const LOOK_WITHIN: Duration = Duration::from_secs(5);

/// Returns once the other brokers list this address no more. They are asked only while `is_wanted`.
pub(crate) async fn given_up<E: Env>(
    env: &E,
    client: &Weak<Inner<E>>,
    address: &str,
    is_wanted: impl Fn(&Client<E>) -> bool,
) {
    let began = env.now();
    while let Some(client) = client.upgrade().map(Client) {
        if is_wanted(&client) {
            look(&client).await;
        }
        if client.cluster().has_given_up(address) {
            return tracing::debug!(
                "{address} is not responding, and the cluster no longer lists this broker"
            );
        }
        drop(client);
        // The answer to a join may take minutes.
        env.sleep(LOOK_EVERY.max(env.now().since(began) / 10)).await;
    }
    std::future::pending().await
}

/// Asks which brokers there are, unless another watch has just done so. In the pause between two looks no watch holds the
/// client, which can end then.
async fn look<E: Env>(client: &Client<E>) {
    let env = client.env();
    {
        let mut cluster = client.cluster();
        if env.now() < cluster.next_look {
            return;
        }
        cluster.next_look = Mono::NEVER;
    }
    let _looking = Looking(client);
    // A failure says nothing about any broker.
    until(env.sleep(LOOK_WITHIN), client.ask_now(&about([].into_iter(), false))).await;
}

/// Begins the pause when a look ends or is dropped.
struct Looking<'a, E: Env>(&'a Client<E>);

impl<E: Env> Drop for Looking<'_, E> {
    fn drop(&mut self) {
        self.0.cluster().next_look = self.0.env().now() + LOOK_EVERY;
    }
}
