//! From a client's certificate to its user name.

use std::str::FromStr;

use fancy_regex::Regex;
use x509_parser::{asn1_rs::ToDer, parse_x509_certificate, x509::AttributeTypeAndValue};

use super::java_pattern;

/// The subject of a certificate in the form of RFC 2253, as Java writes it. Existing ACLs name it that way.
pub fn subject(certificate: &[u8]) -> Option<String> {
    let (_, parsed) = parse_x509_certificate(certificate).ok()?;
    let mut parts = Vec::new();
    for part in parsed.subject().iter() {
        parts.push(part.iter().map(attribute).collect::<Option<Vec<_>>>()?.join("+"));
    }
    parts.reverse();
    Some(parts.join(","))
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let id = attribute.attr_type().to_id_string();
    let keyword = match &*id {
        "2.5.4.3" => "CN",
        "2.5.4.6" => "C",
        "2.5.4.7" => "L",
        "2.5.4.8" => "ST",
        "2.5.4.9" => "STREET",
        "2.5.4.10" => "O",
        "2.5.4.11" => "OU",
        "0.9.2342.19200300.100.1.1" => "UID",
        "0.9.2342.19200300.100.1.25" => "DC",
        other => other,
    };
    let value = match attribute.as_str() {
        Ok(text) if keyword != id => escape(text),
        _ => format!("#{}", hex::encode(attribute.attr_value().to_der_vec().ok()?)),
    };
    Some(format!("{keyword}={value}"))
}

fn escape(text: &str) -> String {
    let inner =
        text.len() - text.trim_start_matches([' ', '\r']).len()..text.trim_end_matches([' ', '\r']).len();
    text.char_indices()
        .map(|(at, c)| match c {
            '\0' => "\\00".to_owned(),
            _ if ",=+<>#;\"\\".contains(c) || !inner.contains(&at) => format!("\\{c}"),
            _ => c.to_string(),
        })
        .collect()
}

/// `ssl.principal.mapping.rules`: a list of `RULE:pattern/replacement/[L|U]` and `DEFAULT`.
#[derive(Clone, Debug)]
pub struct MappingRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    Default,
    /// A subject must match `whole`. Then, as in Kafka, every match of `pattern` is replaced.
    Replace {
        whole: Box<Regex>,
        pattern: Box<Regex>,
        replacement: String,
        case: fn(&str) -> String,
    },
}

impl Default for MappingRules {
    fn default() -> MappingRules {
        MappingRules(vec![Rule::Default])
    }
}

impl MappingRules {
    /// The user name by the first rule that matches a subject. A rule that needs too much backtracking refuses the subject.
    pub fn user(&self, subject: &str) -> Option<String> {
        for rule in &self.0 {
            match rule {
                Rule::Default => return Some(subject.to_owned()),
                Rule::Replace { whole, pattern, replacement, case } => {
                    if whole.is_match(subject).ok()? {
                        return Some(case(&pattern.try_replacen(subject, 0, replacement.as_str()).ok()?));
                    }
                }
            }
        }
        None
    }
}

impl FromStr for MappingRules {
    type Err = String;

    fn from_str(mut text: &str) -> Result<MappingRules, String> {
        let mut rules = Vec::new();
        while !text.trim().is_empty() {
            let malformed = || {
                format!(
                    "rule {} is neither DEFAULT nor of the form RULE:pattern/replacement/[L|U]",
                    rules.len() + 1
                )
            };
            let parts = text
                .trim_start()
                .strip_prefix("RULE:")
                .and_then(split_at_slash)
                .and_then(|(pattern, rest)| Some((pattern, split_at_slash(rest)?)));
            let tail = parts.map_or(text, |(_, (_, tail))| tail);
            let (last, rest) = tail.split_once(',').unwrap_or((tail, ""));
            let rule = match (parts, last.trim()) {
                (None, "DEFAULT") => Rule::Default,
                (Some((pattern, (replacement, _))), "") => replace(pattern, replacement, str::to_owned)?,
                (Some((pattern, (replacement, _))), "L") => replace(pattern, replacement, str::to_lowercase)?,
                (Some((pattern, (replacement, _))), "U") => replace(pattern, replacement, str::to_uppercase)?,
                _ => return Err(malformed()),
            };
            rules.push(rule);
            text = rest;
        }
        Ok(MappingRules(rules))
    }
}

fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    text.split_once(|c| {
        let is_end = c == '/' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        is_end
    })
}

fn replace(pattern: &str, java_replacement: &str, case: fn(&str) -> String) -> Result<Rule, String> {
    let whole = Box::new(java_pattern::compile_whole(pattern)?);
    let pattern = Box::new(java_pattern::compile(pattern)?);
    let replacement = java_pattern::replacement(&pattern, java_replacement);
    Ok(Rule::Replace { whole, pattern, replacement, case })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_matching_rule_names_the_user() {
        let rules: MappingRules =
            r"RULE:^CN=(.*?),OU=Services.*$/$1_svc/L, RULE:^CN=(.*)\/(.*)$/$2\/$10$7/U,RULE:CN=x/y/,DEFAULT"
                .parse()
                .unwrap();
        for (subject, user) in [
            ("CN=Billing,OU=Services,O=A", "billing_svc"),
            ("CN=a/b", "B/A0$7"),
            ("CN=x", "y"),
            ("CN=xx", "CN=xx"),
        ] {
            assert_eq!(rules.user(subject).as_deref(), Some(user));
        }
        assert_eq!("RULE:CN=x/y/".parse::<MappingRules>().unwrap().user("CN=z"), None);
        for malformed in ["default", "RULE:a/b", "RULE:a/b/X", "RULE:(/b/", "DEFAULT,,"] {
            assert!(malformed.parse::<MappingRules>().is_err(), "{malformed}");
        }
    }

    #[test]
    fn patterns_mean_what_they_mean_in_java() {
        for (pattern, subject, user) in [
            (r"CN=([\w-.]+),.*", "CN=a-b.c,O=x", Some("a-b.c")),
            (r"CN=([\w-.]+),.*", "CN=a/b,O=x", None),
            (r"CN=(\p{Alnum}+)", "CN=a1", Some("a1")),
            (r"CN=([^\p{Upper}\s]+)", "CN=aB", None),
            (r"CN=(\w+)", "CN=é", None),
            (r"CN=(\p{L}+)\W", "CN=é!", Some("é")),
            (r"CN=(?!admin)(.*)", "CN=app", Some("app")),
            (r"CN=(?!admin)(.*)", "CN=admin", None),
            (r"CN\=(\Qa.b\E)\>", "CN=a.b>", Some("a.b")),
            (r"CN=(\Qa.b\E)", "CN=axb", None),
        ] {
            let rules: MappingRules = format!("RULE:{pattern}/$1/").parse().unwrap();
            assert_eq!(rules.user(subject).as_deref(), user, "{pattern} {subject}");
        }
    }

    #[test]
    fn a_value_cannot_pose_as_several_attributes() {
        assert_eq!(escape(" a,OU=b "), r"\ a\,OU\=b\ ");
    }
}
