//! Entry points to the broker in the simulated environment. Generic code is compiled where its types are
//! chosen, so these wrappers compile it once in this crate instead of in every test.

use std::{future::Future, pin::Pin};

use ottla_broker::restore::{
    Restored,
    from_bucket::{Options, Report, restore},
    restore_all,
};
use ottla_broker::{Broker, Running, StartError};
use ottla_core::config::BrokerConfig;
use ottla_sim::SimEnv;

/// Runs a broker until its node goes down.
///
/// # Panics
/// The broker does not start.
pub fn serve(env: SimEnv, config: BrokerConfig) -> Pin<Box<dyn Future<Output = ()> + Send>> {
    Box::pin(async {
        let _running = Broker::start(env, config).await.expect("the broker starts");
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

/// Works like `ottla restore --from`.
pub fn restore_from_bucket(
    env: SimEnv,
    config: BrokerConfig,
    options: Options,
) -> Boxed<Result<Report, StartError>> {
    Box::pin(async move { restore(&env, &config, &options, &mut |_: &str| ()).await })
}

/// Works like `ottla restore --dir --accept-loss`.
pub fn restore_directory(
    env: SimEnv,
    config: BrokerConfig,
    dir: String,
) -> Boxed<Result<Restored, StartError>> {
    Box::pin(async move { restore_all(&env, &config, &[dir], None, true).await })
}
