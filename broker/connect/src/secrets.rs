//! Resolves references such as `${file:/etc/secrets.properties:password}`, and keeps secrets out of responses and logs.

use std::{
    collections::BTreeMap,
    io,
    path::{Component, Path},
};

use ottla_base::{collect::CollectTree, env::ReadFile, providers::Providers};
use ottla_security::secrets::{has_credentials, looks_secret, split_webhook};

use crate::{Config, Result, Setting, Type, settings::whole_match};

/// What a response shows instead of a password. In a request it stands for the stored value.
pub(crate) const HIDDEN: &str = "[hidden]";

/// The worker's `config.providers`. A connector cannot define its own.
#[derive(Clone)]
pub(crate) struct Resolver {
    settings: Vec<(String, String)>,
    variables: BTreeMap<String, String>,
    /// From each `allowed.paths`. If there is none, any file may be read.
    paths: Vec<String>,
}

/// Each resolved value with its reference, the longest first.
#[derive(Clone, Default)]
pub(crate) struct Secrets(Vec<(String, String)>);

impl Secrets {
    /// Puts the references back in place of their values.
    pub(crate) fn scrub(&self, text: &str) -> String {
        let (mut out, mut rest) = (String::new(), text);
        while let Some(next) = rest.chars().next() {
            let (length, shown) = self
                .0
                .iter()
                .find(|(value, _)| rest.starts_with(value))
                .map_or((next.len_utf8(), &rest[..next.len_utf8()]), |(value, reference)| {
                    (value.len(), reference)
                });
            out += shown;
            rest = &rest[length..];
        }
        out
    }
}

impl Resolver {
    pub(crate) fn new(worker: &Config) -> Result<Resolver> {
        let settings: Vec<_> =
            worker.0.clone().into_iter().filter(|(name, _)| name.starts_with("config.providers")).collect();
        let given = |suffix: &'static str| settings.iter().filter(move |(name, _)| name.ends_with(suffix));
        let allowed: Vec<_> = given(".param.allowlist.pattern")
            .map(|(_, pattern)| whole_match(pattern.trim()))
            .collect::<Result<_>>()?;
        let variables = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
            .filter(|(name, _)| {
                !settings.is_empty() && allowed.iter().all(|pattern| pattern.is_match(name).unwrap_or(false))
            })
            .collect_tree();
        let paths =
            given(".param.allowed.paths").flat_map(|(name, _)| worker.list(name)).map(String::from).collect();
        Ok(Resolver { settings, variables, paths })
    }

    /// An error names the setting and the problem.
    pub(crate) fn resolve(
        &self,
        config: &Config,
        files: ReadFile<'_>,
    ) -> Result<(Config, Secrets), (String, String)> {
        let allowed = |name: &str| {
            let path = Path::new(name);
            let is_inside = self.paths.iter().any(|root| path.starts_with(root))
                && path.components().all(|part| part != Component::ParentDir);
            if is_inside || self.paths.is_empty() {
                files(name)
            } else {
                Err(io::Error::other("it is not among the provider's allowed.paths"))
            }
        };
        let (providers, mut resolved, mut secrets) =
            (Providers::new(&self.settings, &self.variables, &allowed), config.clone(), Vec::new());
        for (name, value) in resolved.0.iter_mut().filter(|(_, value)| value.contains("${")) {
            for reference in
                value.split("${").skip(1).filter_map(|rest| Some(format!("${{{}}}", rest.split_once('}')?.0)))
            {
                let secret = providers.resolve(&reference).map_err(|why| (name.clone(), why))?;
                if secret != reference && !secret.trim().is_empty() {
                    // A list is reported item by item.
                    let parts = secret.split(',').map(str::trim).filter(|part| 3 <= part.len());
                    secrets.extend(
                        parts.chain([secret.trim()]).map(|part| (part.to_owned(), reference.clone())),
                    );
                }
            }
            *value = providers.resolve(value).map_err(|why| (name.clone(), why))?;
        }
        // A message may quote an invalid value.
        let literal = config.iter().filter(|(_, value)| has_credentials(value));
        secrets.extend(literal.map(|(_, value)| (value.trim().to_owned(), HIDDEN.to_owned())));
        for (_, path) in config.iter().filter_map(|(name, value)| split_webhook(name, value.trim())) {
            // Replacing a short path would garble messages.
            secrets.extend((path.len() >= 16).then(|| (path.to_owned(), format!("/{HIDDEN}"))));
        }
        secrets.sort_by_key(|(secret, _)| std::cmp::Reverse(secret.len()));
        Ok((resolved, Secrets(secrets)))
    }
}

/// Whether a value is one reference and nothing else.
pub(crate) fn is_reference(value: &str) -> bool {
    value
        .strip_prefix("${")
        .and_then(|rest| rest.strip_suffix('}'))
        .is_some_and(|inside| inside.contains(':') && !inside.contains('}'))
}

/// Whether a response must not show a value. A bare reference reveals nothing.
pub(crate) fn is_secret(name: &str, value: &str, settings: &[Setting]) -> bool {
    !is_reference(value)
        && !value.is_empty()
        && (looks_secret(name, value)
            || settings.iter().any(|setting| setting.kind == Type::Password && setting.name == name))
}

/// What a response shows of a secret value.
pub(crate) fn hidden(name: &str, value: &str) -> String {
    let origin = split_webhook(name, value).map(|(origin, _)| origin).filter(|_| !value.contains('@'));
    origin.map_or(HIDDEN.into(), |origin| format!("{origin}/{HIDDEN}"))
}

/// A configuration as responses show it.
pub(crate) fn masked(config: &Config, settings: &[Setting]) -> Config {
    let shown =
        |name, value| if is_secret(name, value, settings) { hidden(name, value) } else { value.into() };
    config.iter().map(|(name, value)| (name, shown(name, value))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_reach_only_allowed_files_and_are_scrubbed() {
        let worker = [
            ("config.providers", "f"),
            ("config.providers.f.class", "FileConfigProvider"),
            ("config.providers.f.param.allowed.paths", "/keys"),
        ];
        let resolver = Resolver::new(&worker.into_iter().collect()).unwrap();
        let resolve =
            |value| resolver.resolve(&[("a", value)].into_iter().collect(), &|_| Ok(b"k=hunter2".into()));
        let (config, secrets) = resolve("${topic}/${f:/keys/db:k}").unwrap();
        assert_eq!(config.text("a"), "${topic}/hunter2");
        assert_eq!(secrets.scrub("no host hunter2"), "no host ${f:/keys/db:k}");
        for outside in ["${f:/keys/../etc/db:k}", "${f:/keys2/db:k}"] {
            assert!(resolve(outside).err().unwrap().1.contains("allowed.paths"));
        }
    }

    #[test]
    fn passwords_are_recognized_by_name_and_in_urls() {
        for (name, value) in [
            ("database.password", "x"),
            ("url", "postgres://u:p@h/db"),
            ("url", "http://h/?Token=1"),
            ("a.password", "${f:a}b${f:c}"),
            ("url", "https://token@h/"),
            ("url", "https://h/hook?a=1&api_key=2"),
            ("url", "https://h/hook?X-Amz-Signature=2"),
            ("database.sslkey", "-----BEGIN EC PRIVATE KEY-----"),
            ("ssl.key.pem", "MIIE"),
            ("http.headers", "Authorization: Bearer x"),
            ("snowflake.private_key", "MIIE"),
        ] {
            assert!(is_secret(name, value, &[]), "{name}={value}");
        }
        for (name, value) in [
            ("database.password", "${f:/a:b}"),
            ("url", "http://h:80/a"),
            ("url", "postgresql://u@h/db?sslkey=/k.pem"),
        ] {
            assert!(!is_secret(name, value, &[]), "{name}={value}");
        }
    }
}
