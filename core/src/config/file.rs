//! A configuration file by its lines: where each key is, and which lines cannot do what their author meant.

use super::{
    broker_setting, decode_properties, properties::parse_numbered, sources::protects_listeners,
    unknown::is_of_a_part,
};

/// The largest configuration file.
pub const FILE_MAX_BYTES: usize = 1024 * 1024;
/// With more unknown keys than this, and more than ten for each known one, a file is data.
const UNKNOWN_MAX: usize = 200;

/// The entries of a properties file.
#[derive(Default)]
pub struct ConfigFile(Vec<(usize, String, String)>);

impl ConfigFile {
    /// Reads a file. Mistakes in its syntax and values are left to [`BrokerConfig::read`](super::BrokerConfig::read).
    ///
    /// # Errors
    /// The file is no configuration, or a line in it that was meant to protect the broker would be ignored.
    pub fn read(bytes: &[u8]) -> Result<ConfigFile, String> {
        if FILE_MAX_BYTES < bytes.len() {
            return Err(format!(
                "it exceeds the limit of {FILE_MAX_BYTES} bytes for a configuration file: {ADVICE}"
            ));
        }
        let file = ConfigFile(parse_numbered(&decode_properties(bytes)?).unwrap_or_default());
        let unknown: Vec<usize> =
            file.0.iter().filter(|(_, name, _)| !is_known(name)).map(|(line, ..)| *line).collect();
        if UNKNOWN_MAX.max(10 * (file.0.len() - unknown.len())) < unknown.len() {
            return Err(format!(
                "line {} and {} others are not settings, and the limit is {UNKNOWN_MAX}: {ADVICE}",
                unknown[0],
                unknown.len() - 1
            ));
        }
        let protects = |(_, name, value): &(_, String, String)| {
            key_of_variable(name).is_some_and(|key| protects_listeners(key, value))
        };
        if file.0.iter().any(protects) { Err(file.faults().join("; ")) } else { Ok(file) }
    }

    /// The line whose value counts for a key.
    pub fn line_of(&self, key: &str) -> Option<usize> {
        self.0.iter().rfind(|(_, name, _)| name == key).map(|(line, ..)| *line)
    }

    /// Lines with which a node starts, but not as intended.
    pub fn faults(&self) -> Vec<String> {
        let fault = |(line, name, value): &(usize, String, String)| {
            let variable = if name == "export" { value.split('=').next().unwrap_or_default() } else { name };
            if let Some(key) = key_of_variable(variable) {
                return Some(format!(
                    "line {line}: {variable} is an environment variable, which a file cannot set: write {key}"
                ));
            }
            broker_setting(name).filter(|setting| setting.effect().is_some())?;
            let is_quoted = value.starts_with(['“', '”', '„', '‘', '’', '«'])
                || name.starts_with("log.dir") && value.starts_with(['"', '\'']);
            (is_quoted && self.line_of(name) == Some(*line))
                .then(|| format!("line {line}: {name}: quotes become part of the value: remove them"))
        };
        let mut faults: Vec<String> = self.0.iter().filter_map(fault).collect();
        let could_be_key =
            |name: &str| name.contains('.') && name.chars().all(|c| c.is_alphanumeric() || "._-".contains(c));
        if faults.is_empty() && !self.0.iter().any(|(_, name, _)| is_known(name) || could_be_key(name)) {
            faults.extend(
                self.0
                    .first()
                    .map(|(line, ..)| format!("line {line} is not a setting, nor is any other: {ADVICE}")),
            );
        }
        faults
    }
}

const ADVICE: &str = "give a properties file, with lines such as node.id=1";

fn is_known(name: &str) -> bool {
    broker_setting(name).is_some() || is_of_a_part(name)
}

/// The key that a variable of a container image stands for.
fn key_of_variable(variable: &str) -> Option<&'static str> {
    let name = ["KAFKA_CFG_", "KAFKA_", "OTTLA_"].iter().find_map(|prefix| variable.strip_prefix(prefix))?;
    let name = name.to_lowercase().replace('_', ".");
    broker_setting(&name).or_else(|| broker_setting(&format!("ottla.{name}"))).map(|setting| setting.name)
}
