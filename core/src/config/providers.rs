//! Values that a settings file takes from elsewhere: `${env:DATA_DIR}`, with `config.providers=env` (KIP-297).

use std::collections::BTreeMap;

/// Kafka's provider that gives the environment's variables.
const OF_ENVIRONMENT: &str = "EnvVarConfigProvider";

/// The providers that a settings file names.
pub(super) struct Providers<'a> {
    /// The class of each by its name.
    classes: BTreeMap<&'a str, &'a str>,
    environment: &'a BTreeMap<String, String>,
}

/// Whether a setting is about providers themselves: it has done its work once the file is read.
pub(super) fn is_about(name: &str) -> bool {
    name == "config.providers" || name.starts_with("config.providers.")
}

impl<'a> Providers<'a> {
    pub(super) fn new(
        file: &'a [(String, String)],
        environment: &'a BTreeMap<String, String>,
    ) -> Providers<'a> {
        let value =
            |wanted: &str| file.iter().rfind(|(name, _)| name == wanted).map(|(_, value)| value.trim());
        let names = value("config.providers").unwrap_or_default().split(',').map(str::trim);
        let class = |name| value(&format!("config.providers.{name}.class")).unwrap_or_default();
        Providers { classes: names.filter(|n| !n.is_empty()).map(|n| (n, class(n))).collect(), environment }
    }

    /// A value with what it names put in its place. What names no provider stays as it is, as in Kafka.
    ///
    /// # Errors
    /// A sentence: the variable is not set, or the provider is another one.
    pub(super) fn resolve(&self, value: &str) -> Result<String, String> {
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
            if !class.ends_with(OF_ENVIRONMENT) {
                return Err(format!(
                    "${{{inside}}} cannot be resolved, because the only supported provider is \
                     {OF_ENVIRONMENT}: write the value into the file"
                ));
            }
            let variable = key.rsplit_once(':').map_or(key, |(_, key)| key);
            let found = self.environment.get(variable);
            resolved += found.ok_or_else(|| format!("${{{inside}}}: the variable {variable} is not set"))?;
            rest = after;
        }
        Ok(resolved + rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_take_their_places() {
        let file = [
            ("config.providers", "env, file"),
            ("config.providers.env.class", "org.apache.kafka.common.config.provider.EnvVarConfigProvider"),
            ("config.providers.file.class", "org.apache.kafka.common.config.provider.FileConfigProvider"),
        ];
        let file = file.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let environment = BTreeMap::from([("DIR".to_owned(), "/data".to_owned())]);
        let providers = Providers::new(&file, &environment);
        let resolved = |value| providers.resolve(value);
        assert_eq!(resolved("${env:DIR}/kafka,${env::DIR}").unwrap(), "/data/kafka,/data");
        for plain in ["/data", "${DIR}", "${other:DIR}", "${env:DIR", "a$"] {
            assert_eq!(resolved(plain).unwrap(), plain);
        }
        assert_eq!(resolved("${env:RACK}").unwrap_err(), "${env:RACK}: the variable RACK is not set");
        assert!(
            resolved("${file:/secrets:password}").unwrap_err().ends_with("write the value into the file")
        );
    }
}
