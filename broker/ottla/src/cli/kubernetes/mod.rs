//! What `ottla` does inside Kubernetes: finding a broker's rack, and preparing a release of the Helm chart.

mod api;
mod authority;
mod certificates;
mod layout;
mod passwords;
pub(super) mod prepare;
mod rack;
mod release;
mod rollout;
mod secrets;
mod settings;

pub(super) use rack::find_rack;
