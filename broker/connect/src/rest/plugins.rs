//! Lists plugins and their settings, and validates configurations.

use std::collections::BTreeSet;

use ottla_base::{collect::CollectTree, env::Env};
use serde_json::{Value as Json, json};

use super::{
    Api,
    reply::{Call, Refusal, Reply, ok, patched},
};
use crate::plugins::JAVA_HINT;
use crate::{
    Config, Connector, Setting, VERSION,
    common_settings::{CLASS, common_settings, converter_of},
    secrets::{HIDDEN, is_secret},
    validation::Verdict,
};

impl<E: Env> Api<E> {
    pub(super) fn plugins(&self, call: &Call<'_>) -> Reply {
        let plugins = &self.worker.plugins;
        let mut all: Vec<_> =
            plugins.connectors.0.iter().map(|(class, connector)| (&**class, connector.kind())).collect();
        if call.has("connectorsOnly", "false") {
            let kinds = [
                (plugins.transforms.names(), "transformation"),
                (plugins.predicates.names(), "predicate"),
                (plugins.converters.names(), "converter"),
            ];
            all.extend(
                kinds
                    .into_iter()
                    .flat_map(|(classes, kind)| classes.into_iter().map(move |class| (class, kind))),
            );
        }
        ok(all
            .into_iter()
            .map(|(class, kind)| json!({"class": class, "type": kind, "version": VERSION}))
            .collect())
    }

    pub(super) fn definitions(&self, name: &str, call: &Call<'_>) -> Reply {
        let plugins = &self.worker.plugins;
        let connector = plugins.connectors.find(name).map(|(class, connector)| {
            (class, [connector.settings.clone(), common_settings(connector.is_source())].concat())
        });
        let other = plugins
            .converters
            .settings(name)
            .or(plugins.transforms.settings(name))
            .or(plugins.predicates.settings(name));
        let (class, settings) = connector
            .or(other.map(|(class, settings)| (class, settings.to_vec())))
            .ok_or_else(|| Refusal::new(404, format_args!("Unknown plugin {name}.")))?;
        match call.query("version").find(|version| ![VERSION, "latest"].contains(&&**version)) {
            Some(version) => Err(Refusal::new(
                400,
                format_args!(
                    "Plugin {class} not found that matches the version range [{version},{version}], available versions: [{VERSION}]"
                ),
            )),
            None => ok(settings.iter().map(Setting::definition).collect()),
        }
    }

    pub(super) fn connector_of(&self, config: &Config) -> Result<&Connector, Refusal> {
        let why = match (config.get(CLASS), self.worker.connector(config)) {
            (Some(_), Some(connector)) => return Ok(connector),
            (Some(class), None) => format!(
                "Failed to find any class that implements Connector and which name matches {class}, \
                 available connectors are: {}. {JAVA_HINT}",
                self.worker.plugins.connectors.names().join(", ")
            ),
            (None, _) => format!(
                "Connector config {{{}}} contains no connector type",
                config.get("name").map(|name| format!("name={name}")).unwrap_or_default()
            ),
        };
        Err(Refusal::new(400, why))
    }

    fn verdict(&self, config: &Config) -> Result<Verdict<'_>, Refusal> {
        let worker = &self.worker;
        Ok(Verdict::of(&worker.plugins, &worker.config, self.connector_of(config)?, config, &|path| {
            worker.env.read_config_file(path)
        }))
    }

    pub(super) fn require_valid(&self, config: &Config) -> Result<(), Refusal> {
        match &self.verdict(config)?.errors().map(String::as_str).collect::<Vec<_>>()[..] {
            [] => Ok(()),
            errors => Err(Refusal::new(
                400,
                format_args!(
                    "Connector configuration is invalid and contains the following {} error(s):\n{}\nYou can also find the above list of errors at the endpoint `/connector-plugins/{{connectorType}}/config/validate`",
                    errors.len(),
                    errors.join("\n")
                ),
            )),
        }
    }

    pub(super) fn validate(&self, name: &str, call: &Call<'_>) -> Reply {
        let (config, plugins) = (patched(Config::default(), &call.body()?)?, &self.worker.plugins);
        if plugins
            .connectors
            .find(name)
            .is_none_or(|(class, _)| self.connector_of(&config).is_ok_and(|included| included.class != class))
        {
            return Err(Refusal::new(
                400,
                format_args!(
                    "Included connector type {} does not match request type {name}",
                    config.text(CLASS)
                ),
            ));
        }
        let verdict = self.verdict(&config)?;
        let entry = |(setting, errors): &(Setting, Vec<String>)| {
            let name = &*setting.name;
            let converter = name
                .strip_suffix(".converter")
                .map(|part| converter_of(&self.worker.config, &config, part).0);
            let value = config.given(name).map(|value| {
                if is_secret(name, value, std::slice::from_ref(setting)) { HIDDEN } else { value }
            });
            let recommended = if converter.is_some() { plugins.converters.names() } else { Vec::new() };
            let value = json!({"name": name, "value": value.or(converter.as_deref()).or(setting.default), "recommended_values": recommended, "errors": errors, "visible": true});
            json!({"definition": setting.definition(), "value": value})
        };
        let groups: BTreeSet<_> =
            verdict.settings.iter().filter_map(|(setting, _)| setting.group()).collect_tree();
        ok(
            json!({"name": config.text(CLASS), "error_count": verdict.errors().count(), "groups": groups, "configs": verdict.settings.iter().map(entry).collect::<Json>()}),
        )
    }
}
