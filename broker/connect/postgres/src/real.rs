//! The connectors in the production environment, for the `ottla` program.
//!
//! Generic code is compiled in the crate that chooses its types, at that crate's optimisation level. These
//! entry points choose the types here, so that the program's own crate compiles none of this one.

use ottla_connect::Plugins;
use ottla_net::env::TokioEnv;

/// Adds the source and the sinks.
pub fn register(plugins: &mut Plugins, env: &TokioEnv) {
    plugins.add_connector(crate::source(env));
    plugins.add_connector(crate::sink(env));
    crate::jdbc_sinks(env).into_iter().for_each(|sink| plugins.add_connector(sink));
}
