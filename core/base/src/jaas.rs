//! The syntax of Java's login configuration (JAAS): the value of `sasl.jaas.config`, and the file that
//! `-Djava.security.auth.login.config` names. It is only data: no module is ever loaded.
//!
//! Errors quote no value, because any word may be part of a password.

use std::collections::BTreeMap;

use crate::{collect::CollectTree, env::ReadFile, secret::Secret, text::decode_text};

/// The environment variable in which Kafka's scripts pass options to the JVM.
pub const VARIABLE: &str = "KAFKA_OPTS";
const FILE_PROPERTY: &str = "java.security.auth.login.config";
const KERBEROS_CLASS: &str = "com.sun.security.auth.module.Krb5LoginModule";
const PACKAGE: &str = "org.apache.kafka.common.security.";

/// A login module: `CLASS required name="value" ...;`.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Module {
    /// The name of its Java class.
    pub class: String,
    /// Its options.
    pub options: BTreeMap<String, Secret>,
}

impl Module {
    /// Takes a module from the front of `text`.
    ///
    /// # Errors
    /// The module is malformed.
    pub fn take(text: &mut &str) -> Result<Module, String> {
        let class = word(text).ok_or("the name of the login module is missing")?;
        if !word(text).is_some_and(|flag| {
            ["required", "requisite", "sufficient", "optional"].contains(&&*flag.to_lowercase())
        }) {
            return Err("write `required` after the login module".into());
        }
        let mut options = BTreeMap::new();
        while !sign(text, ';') {
            if is_at_end(text) || text.starts_with('}') {
                return Err("the final semicolon is missing. If a setting has several lines, end each but the last with a backslash".into());
            }
            let option = word(text).filter(|_| sign(text, '=')).and_then(|name| Some((name, word(text)?)));
            let (name, value) = option
                .ok_or_else(|| format!("option {} is not of the form name=\"value\"", options.len() + 1))?;
            options.insert(name, value.into());
        }
        Ok(Module { class, options })
    }

    /// Whether this is Kafka's module for a SASL mechanism.
    pub fn is_for(&self, mechanism: &str) -> bool {
        if mechanism.eq_ignore_ascii_case("GSSAPI") {
            return self.class == KERBEROS_CLASS;
        }
        // Some programs move Kafka's classes into a package of their own.
        self.class.rsplit_once(PACKAGE).is_some_and(|(_, name)| Some(name) == class_of(mechanism))
    }

    /// The module as a value of `sasl.jaas.config`.
    pub fn to_setting(&self) -> Secret {
        let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
        let options: String = self
            .options
            .iter()
            .map(|(name, value)| format!(" {}={}", quoted(name), quoted(value.expose())))
            .collect();
        format!("{} required{options};", self.class).into()
    }
}

fn class_of(mechanism: &str) -> Option<&'static str> {
    match &*mechanism.to_uppercase() {
        "PLAIN" => Some("plain.PlainLoginModule"),
        "SCRAM-SHA-256" | "SCRAM-SHA-512" => Some("scram.ScramLoginModule"),
        "OAUTHBEARER" => Some("oauthbearer.OAuthBearerLoginModule"),
        _ => None,
    }
}

/// The entries of a JAAS file: `NAME { MODULE... };`.
pub struct File(BTreeMap<String, Vec<Module>>);

impl File {
    /// Reads the file that the JVM's options name, if they name one. As in Java, `${name}` in a value stands for the
    /// property that `-Dname=value` sets.
    ///
    /// # Errors
    /// The file cannot be read or is malformed.
    pub fn named_in(jvm_options: &str, files: ReadFile<'_>) -> Result<Option<File>, String> {
        let properties: BTreeMap<&str, &str> = jvm_options
            .split_whitespace()
            .filter_map(|option| option.strip_prefix("-D")?.split_once('='))
            .collect_tree();
        let Some(location) = properties.get(FILE_PROPERTY) else { return Ok(None) };
        // A second `=` only turns off Java's other login files.
        let location = location.trim_start_matches('=');
        let path = location.strip_prefix("file://").or(location.strip_prefix("file:")).unwrap_or(location);
        let read = files(path).map_err(|e| e.to_string()).and_then(|bytes| {
            let text = Secret::new(decode_text(&bytes)?);
            let mut rest = text.expose().as_str();
            File::take(&mut rest, &properties).map_err(|why| {
                let parsed = &text.expose()[..text.expose().len() - rest.len()];
                format!("line {}: {why}", parsed.matches('\n').count() + 1)
            })
        });
        read.map(Some).map_err(|why| format!("{VARIABLE}: the JAAS file {path}: {why}"))
    }

    fn take(text: &mut &str, properties: &BTreeMap<&str, &str>) -> Result<File, String> {
        let mut entries = BTreeMap::new();
        while !is_at_end(text) {
            // A bare name may touch its brace.
            let (mut head, body) = text.split_once('{').unwrap_or_default();
            let name = word(&mut head)
                .filter(|_| is_at_end(&mut head))
                .ok_or("expected an entry such as `KafkaServer {`")?;
            *text = body;
            let mut modules = Vec::new();
            while !sign(text, '}') {
                if is_at_end(text) {
                    return Err("the entry does not end: add `};`".into());
                }
                let mut module = Module::take(text)?;
                for value in module.options.values_mut() {
                    *value = expand(value.expose(), properties)?;
                }
                modules.push(module);
            }
            if !sign(text, ';') {
                return Err("write a semicolon after the closing brace".into());
            }
            if entries.insert(name, modules).is_some() {
                return Err("an earlier entry has the same name: merge them".into());
            }
        }
        Ok(File(entries))
    }

    /// The options with which a broker's listener serves a mechanism: those of the entry `<listener>.KafkaServer`, or else
    /// of `KafkaServer`.
    pub fn server(&self, listener: &str, mechanism: &str) -> Option<Module> {
        let own = self.0.get(&format!("{}.KafkaServer", listener.to_lowercase()));
        merge(own.or(self.0.get("KafkaServer"))?, mechanism)
    }

    /// The options with which a client logs in: those of the entry `KafkaClient`.
    pub fn client(&self, mechanism: &str) -> Option<Module> {
        merge(self.0.get("KafkaClient")?, mechanism)
    }
}

/// Merges an entry's modules into one, with the options that Kafka would use for a mechanism. The first
/// module that has an option wins.
fn merge(modules: &[Module], mechanism: &str) -> Option<Module> {
    if mechanism.eq_ignore_ascii_case("GSSAPI") {
        return modules.iter().find(|module| module.is_for(mechanism)).cloned();
    }
    let mut merged = Module { class: format!("{PACKAGE}{}", class_of(mechanism)?), ..Module::default() };
    for module in modules {
        // Kafka logs in with the entry's first user name and password, whichever of these modules has them.
        let has_login = module.is_for("PLAIN") || module.is_for("SCRAM-SHA-256");
        for (name, value) in &module.options {
            if module.is_for(mechanism) || has_login && matches!(&**name, "username" | "password") {
                merged.options.entry(name.clone()).or_insert_with(|| value.clone());
            }
        }
    }
    Some(merged)
}

fn expand(mut value: &str, properties: &BTreeMap<&str, &str>) -> Result<Secret, String> {
    let mut expanded = String::new();
    while let Some((before, (name, after))) =
        value.split_once("${").and_then(|(before, rest)| Some((before, rest.split_once('}')?)))
    {
        let replacement =
            properties.get(name).copied().or((name == "/").then_some("/")).ok_or_else(|| {
                format!(
                    "a value has ${{NAME}} with a property that is not set: add -DNAME=VALUE to {VARIABLE}"
                )
            })?;
        expanded.extend([before, replacement]);
        value = after;
    }
    Ok((expanded + value).into())
}

/// Skips white space and comments, and returns whether nothing follows.
pub fn is_at_end(text: &mut &str) -> bool {
    loop {
        let start = text.trim_start();
        let (comment, end) = match (start.strip_prefix("//"), start.strip_prefix("/*")) {
            (Some(comment), _) => (comment, "\n"),
            (_, Some(comment)) => (comment, "*/"),
            _ => {
                *text = start;
                return start.is_empty();
            }
        };
        *text = comment.split_once(end).map_or("", |(_, rest)| rest);
    }
}

/// Takes a punctuation mark from the front, if it is there.
fn sign(text: &mut &str, wanted: char) -> bool {
    let is_there = !is_at_end(text) && text.starts_with(wanted);
    if is_there {
        *text = &text[wanted.len_utf8()..];
    }
    is_there
}

/// Takes a bare or quoted word from the front.
fn word(text: &mut &str) -> Option<String> {
    is_at_end(text);
    let start = *text;
    let mut chars = start.chars();
    let Some(quote) = chars.next().filter(|c| matches!(c, '"' | '\'')) else {
        let is_end = |c: char| c.is_whitespace() || "=;\"'“”".contains(c);
        let word = start.split(is_end).next().unwrap_or_default();
        *text = &start[word.len()..];
        return (!word.is_empty()).then(|| word.to_owned());
    };
    let mut word = String::new();
    loop {
        word.push(match chars.next()? {
            '\\' => match chars.next()? {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                other => other,
            },
            c if c == quote => break,
            c => c,
        });
    }
    *text = chars.as_str();
    Some(word)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<File, String> {
        let options = "-Xmx1g -Dsecret=s3 -Djava.security.auth.login.config==file:/a.conf";
        let file = File::named_in(options, &|path| {
            assert_eq!(path, "/a.conf");
            Ok(text.into())
        });
        file.map(Option::unwrap)
    }

    fn options(module: Option<Module>) -> String {
        let setting = module.unwrap().to_setting();
        let again = Module::take(&mut setting.expose().as_str()).unwrap();
        again.options.iter().map(|(name, value)| format!("{name}={} ", value.expose())).collect()
    }

    #[test]
    fn a_listener_takes_its_own_entry_and_the_module_of_its_mechanism() {
        let file = read(&format!(
            r#"// A comment; with {{ signs.
            KafkaServer{{
                {PACKAGE}scram.ScramLoginModule required username="node" /* inline */ password="a\"//\\b";
                {PACKAGE}plain.PlainLoginModule REQUIRED
                    username=other
                    // user_gone="x"
                    user_alice="${{secret}}!";
            }};
            outside.KafkaServer {{ {PACKAGE}plain.PlainLoginModule required user_bob='b'; }};
            Client {{ org.apache.zookeeper.server.auth.DigestLoginModule required username="z"; }};
            KafkaClient {{ {PACKAGE}plain.PlainLoginModule required username="c" password="d"; }};"#
        ))
        .unwrap();
        let login = r#"password=a"//\b "#;
        assert_eq!(options(file.server("INSIDE", "PLAIN")), format!("{login}user_alice=s3! username=node "));
        assert_eq!(options(file.server("INSIDE", "SCRAM-SHA-512")), format!("{login}username=node "));
        assert_eq!(options(file.server("OUTSIDE", "PLAIN")), "user_bob=b ");
        assert_eq!(options(file.client("PLAIN")), "password=d username=c ");
        assert!(file.server("INSIDE", "GSSAPI").is_none());
    }

    #[test]
    fn a_malformed_file_is_refused_with_its_line_and_without_its_values() {
        for (text, why) in [
            ("A {\n m required a=\"canary\"\n};", "line 3: the final semicolon"),
            ("A { m required; }\n", "semicolon after the closing brace"),
            ("A { m required;", "does not end"),
            ("A { m required; };\nA { m required; };", "line 2: an earlier entry"),
            ("m required a=canary;", "expected an entry"),
            ("A { m required a=\"${canary}\"; };", "property that is not set"),
        ] {
            let said = read(text).err().unwrap();
            assert!(said.contains(why) && said.contains("/a.conf") && !said.contains("canary"), "{said}");
        }
    }
}
