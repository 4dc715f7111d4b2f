//! The converters in the production environment, for the `ottla` program.
//!
//! Generic code is compiled in the crate that chooses its types, at that crate's optimisation level. These
//! entry points choose the types here, so that the program's own crate compiles none of this one.

use ottla_client::TokioEnv;
use ottla_connect::Plugins;

/// Calls [`crate::register`].
pub fn register(plugins: &mut Plugins, env: &TokioEnv) {
    crate::register(plugins, env);
}

/// Calls [`crate::register_s3_sink`].
pub fn register_s3_sink(plugins: &mut Plugins, env: &TokioEnv, config: &ottla_connect::WorkerConfig) {
    crate::register_s3_sink(plugins, env, config);
}
