//! Keeps a connector's passwords out of what is shown. Kafka's workers return them as they are,
//! also in errors.

use std::collections::BTreeSet;

use ottla_client::Env;
use ottla_security::secrets::{looks_secret, quotable};
use serde_json::Value as Json;

use super::rest::{RestClient, path};
use crate::operation::Error;

/// What is shown in place of a secret.
pub const HIDDEN: &str = "[hidden]";

/// The secrets that have been seen in settings.
#[derive(Default)]
pub struct Redaction {
    /// The settings that a class defines as passwords.
    names: BTreeSet<String>,
    classes: BTreeSet<String>,
    values: Vec<String>,
}

impl Redaction {
    /// Learns the secrets of an existing connector.
    ///
    /// # Errors
    /// Its settings cannot be read.
    pub async fn of<E: Env>(api: &RestClient<E>, name: &str) -> Result<Redaction, Error> {
        let mut config = api.get(&path(name, "/config")).await?;
        let mut redaction = Redaction::default();
        redaction.mask(api, &mut config).await;
        Ok(redaction)
    }

    /// Hides the secrets of a configuration, and remembers them.
    pub async fn mask<E: Env>(&mut self, api: &RestClient<E>, config: &mut Json) {
        if let Some(class) = config["connector.class"].as_str()
            && self.classes.insert(class.into())
        {
            let route = format!("/connector-plugins/{}/config", ottla_serde::escaped(class));
            let settings = api.get(&route).await.unwrap_or_default();
            let passwords =
                settings.as_array().into_iter().flatten().filter(|setting| setting["type"] == "PASSWORD");
            self.names.extend(passwords.filter_map(|setting| Some(setting["name"].as_str()?.to_owned())));
        }
        self.hide(config);
    }

    fn hide(&mut self, config: &mut Json) {
        for (name, value) in config.as_object_mut().into_iter().flatten() {
            let text = value.as_str().unwrap_or_default();
            let is_reference = text.starts_with("${") && text.find('}') == Some(text.len() - 1);
            if !text.is_empty() && !is_reference && (self.names.contains(name) || looks_secret(name, text)) {
                self.values.extend(quotable(text).map(String::from));
                *value = HIDDEN.into();
            }
        }
        self.values.sort_by_key(|value| std::cmp::Reverse(value.len()));
    }

    pub(super) fn scrub(&self, text: &str) -> String {
        self.values.iter().fold(text.into(), |text, value| text.replace(value, HIDDEN))
    }

    /// Removes the secrets from the traces of a status.
    pub fn scrub_status(&self, status: &mut Json) {
        match status {
            Json::Array(items) => items.iter_mut().for_each(|item| self.scrub_status(item)),
            Json::Object(members) => members.iter_mut().for_each(|(name, member)| match member {
                Json::String(trace) if name == "trace" => *trace = self.scrub(trace),
                member => self.scrub_status(member),
            }),
            _ => {}
        }
    }
}

/// The status and the settings of each connector, without secrets.
///
/// # Errors
/// No worker responds, or it refuses.
pub async fn list<E: Env>(api: &RestClient<E>) -> Result<Json, Error> {
    let mut all = api.get("/connectors?expand=status&expand=info").await?;
    let mut redaction = Redaction::default();
    if let Some(connectors) = all.as_object_mut() {
        for about in connectors.values_mut() {
            if let Some(config) = about.pointer_mut("/info/config") {
                redaction.mask(api, config).await;
            }
        }
    }
    redaction.scrub_status(&mut all);
    Ok(all)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Redaction;

    #[test]
    fn a_trace_loses_the_password_of_a_url() {
        let mut redaction = Redaction::default();
        redaction.hide(&mut json!({"url": "jdbc:mysql://db/shop?password=s3cret"}));
        let mut status = json!({"tasks": [{"trace": "s3cret is wrong"}]});
        redaction.scrub_status(&mut status);
        assert_eq!(status["tasks"][0]["trace"], "[hidden] is wrong");
    }
}
