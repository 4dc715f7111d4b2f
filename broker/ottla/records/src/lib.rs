//! The commands of `ottla` that handle every record: `produce`, `consume` and `bench`. They have a crate of their own because
//! a change to another command does not compile them again. Its items are no interface for other programs.

mod bench;
mod consume;
mod produce;

use ottla_cli_common::{Failure, Output};
use ottla_net::env::TokioEnv;

pub use self::{bench::BenchArguments, consume::ConsumeArguments, produce::ProduceArguments};

/// Runs `ottla produce`.
pub fn produce(arguments: ProduceArguments, output: Output) -> Result<(), Failure> {
    TokioEnv::run(1, async |env| produce::main(env, arguments, output).await)
}

/// Runs `ottla consume`.
pub fn consume(arguments: ConsumeArguments, output: Output) -> Result<(), Failure> {
    TokioEnv::run(1, async |env| consume::main(env, arguments, output).await)
}

/// Runs `ottla bench`.
pub fn bench(arguments: BenchArguments, output: Output) -> Result<(), Failure> {
    TokioEnv::run(1, async |env| bench::main(env, arguments, output).await)
}
