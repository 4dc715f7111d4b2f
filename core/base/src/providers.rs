//! Values that a settings file takes from elsewhere: `${env:DATA_DIR}`, with `config.providers=env` (KIP-297).

use crate::{collect::CollectTree, env::ReadFile};
use crate::{
    properties::parse_properties,
    text::{decode_properties, decode_text},
};
use std::collections::BTreeMap;

/// The providers that a settings file names.
pub struct Providers<'a> {
    /// The class of each provider, by provider name.
    classes: BTreeMap<&'a str, &'a str>,
    environment: &'a BTreeMap<String, String>,
    files: ReadFile<'a>,
}

/// Whether a setting configures the providers themselves. Such a setting has no further use once the file is
/// read.
pub fn is_about(name: &str) -> bool {
    name == "config.providers" || name.starts_with("config.providers.")
}

/// Replaces the provider references in a file's values.
///
/// # Errors
/// A referenced value does not exist, or a provider is not supported. The message names the setting.
pub fn resolve_providers(
    file: BTreeMap<String, String>,
    environment: &BTreeMap<String, String>,
    files: ReadFile<'_>,
) -> Result<BTreeMap<String, String>, String> {
    let file = Vec::from_iter(file);
    let providers = Providers::new(&file, environment, files);
    let resolve = |(name, value): &(String, String)| {
        Ok((name.clone(), providers.resolve(value).map_err(|why| format!("{name}: {why}"))?))
    };
    file.iter().map(resolve).collect()
}

impl<'a> Providers<'a> {
    /// Finds the providers among the settings of a file.
    pub fn new(
        file: &'a [(String, String)],
        environment: &'a BTreeMap<String, String>,
        files: ReadFile<'a>,
    ) -> Providers<'a> {
        let value =
            |wanted: &str| file.iter().rfind(|(name, _)| name == wanted).map(|(_, value)| value.trim());
        let names = value("config.providers").unwrap_or_default().split(',').map(str::trim);
        let class = |name| value(&format!("config.providers.{name}.class")).unwrap_or_default();
        Providers {
            classes: names.filter(|n| !n.is_empty()).map(|n| (n, class(n))).collect_tree(),
            environment,
            files,
        }
    }

    /// Returns `value` with its provider references replaced. A reference to an unknown provider is left
    /// unchanged, as in Kafka.
    ///
    /// # Errors
    /// A referenced value does not exist, or the provider is not supported.
    pub fn resolve(&self, value: &str) -> Result<String, String> {
        let (mut resolved, mut rest) = (String::new(), value);
        while let Some((before, behind)) = rest.split_once("${") {
            resolved += before;
            let named = behind.split_once('}').and_then(|(inside, after)| {
                let (provider, key) = inside.split_once(':')?;
                Some((*self.classes.get(provider)?, inside, key, after))
            });
            let Some((class, inside, key, after)) = named else {
                resolved += "${";
                rest = behind;
                continue;
            };
            resolved += &self.look_up(class, key).map_err(|why| format!("${{{inside}}}: {why}"))?;
            rest = after;
        }
        Ok(resolved + rest)
    }

    fn look_up(&self, class: &str, reference: &str) -> Result<String, String> {
        let (path, key) = reference.rsplit_once(':').unwrap_or(("", reference));
        let read = |path: &str, decode: fn(&[u8]) -> Result<String, String>| -> Result<String, String> {
            let bytes = (self.files)(path).map_err(|e| format!("{path}: {e}"))?;
            decode(&bytes).map_err(|why| format!("{path}: {why}"))
        };
        match class.rsplit('.').next().unwrap_or_default() {
            name if name.ends_with("EnvVarConfigProvider") => self.environment.get(key).cloned().ok_or_else(|| format!("the variable {key} is not set")),
            "DirectoryConfigProvider" => read(&format!("{path}/{key}"), decode_text),
            "FileConfigProvider" => {
                let found = parse_properties(&read(path, decode_properties)?).map_err(|line| format!("{path}: line {line} is malformed"))?;
                found.into_iter().rfind(|(name, _)| name == key).map(|(_, value)| value).ok_or_else(|| format!("{path} has no key {key}"))
            }
            _ => Err("use EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider, or write the value into the file".into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn provider_references_are_replaced() {
        let file = [
            ("config.providers", "env, file"),
            ("config.providers.env.class", "org.apache.kafka.common.config.provider.EnvVarConfigProvider"),
            ("config.providers.file.class", "org.apache.kafka.common.config.provider.FileConfigProvider"),
        ];
        let file = file.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let environment = BTreeMap::from([("DIR".to_owned(), "/data".to_owned())]);
        let providers = Providers::new(&file, &environment, &|_| Ok(b"password = secret".into()));
        let resolved = |value| providers.resolve(value);
        assert_eq!(resolved("${env:DIR}/kafka,${env::DIR}").unwrap(), "/data/kafka,/data");
        for plain in ["/data", "${DIR}", "${other:DIR}", "${env:DIR", "a$"] {
            assert_eq!(resolved(plain).unwrap(), plain);
        }
        assert_eq!(resolved("${env:RACK}").unwrap_err(), "${env:RACK}: the variable RACK is not set");
        assert_eq!(resolved("${file:/secrets:password}").unwrap(), "secret");
        assert!(resolved("${file:/secrets:user}").unwrap_err().ends_with("/secrets has no key user"));
    }
}
