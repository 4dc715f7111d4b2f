//! The broker in the simulated environment. Generic code is compiled where its types are chosen: that is in this crate,
//! and not in every test of it again.

use std::{future::Future, pin::Pin};

use ottla_broker::{Broker, Running, StartError};
use ottla_core::config::BrokerConfig;
use ottla_sim::SimEnv;

/// Serves until its node goes down.
///
/// # Panics
/// The broker does not start.
pub fn serve(env: SimEnv, config: BrokerConfig) -> Pin<Box<dyn Future<Output = ()> + Send>> {
    Box::pin(async {
        let _running = Broker::start(env, config).await.expect("it starts");
        std::future::pending::<()>().await;
    })
}

type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Works like [`Broker::start`].
pub fn start_broker(env: SimEnv, config: BrokerConfig) -> Boxed<Result<Running<SimEnv>, StartError>> {
    Box::pin(Broker::start(env, config))
}

/// Works like [`Running::stop`].
pub fn stop_broker(running: Running<SimEnv>) -> Boxed<()> {
    Box::pin(running.stop())
}
