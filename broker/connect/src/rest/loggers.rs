//! `/admin/loggers`.

use ottla_base::env::Env;
use ottla_http::StatusCode;
use serde_json::{Value as Json, json};

use super::{
    Api,
    reply::{Call, Refusal, Reply, empty, ok},
};
use crate::store::configs::Request;

impl<E: Env> Api<E> {
    pub(super) fn levels(&self, logger: Option<&str>) -> Reply {
        let all = self.worker.loggers.all();
        let Some(name) = logger else { return ok(all) };
        ok(all
            .get(name)
            .cloned()
            .ok_or_else(|| Refusal::new(404, format_args!("Logger {name} not found.")))?)
    }

    pub(super) async fn set_level(&self, name: &str, call: &Call<'_>) -> Reply {
        let (loggers, body) = (&self.worker.loggers, call.body::<Json>()?);
        let given = body["level"]
            .as_str()
            .ok_or_else(|| Refusal::new(400, "Desired 'level' parameter was not specified in request."))?;
        let level = given.to_uppercase();
        if !loggers.is_level(&level) {
            return Err(Refusal::new(404, format_args!("invalid log level '{given}'.")));
        } else if !loggers.is_name(name) {
            return Err(Refusal::new(
                400,
                "A logger is root, or the path of a module such as ottla_client::producer",
            ));
        } else if call.has("scope", "cluster") {
            self.request(Request::Level { logger: name.into(), level }).await?;
            return empty(StatusCode::NO_CONTENT);
        }
        loggers.set(name, &level, self.worker.env.wall().0);
        ok(json!([name]))
    }
}
