//! From a Kerberos principal to its user name, by `DEFAULT` and `RULE:[n:format](pattern)s/from/to/g/L`.

use fancy_regex::Regex;

use crate::tls::java_pattern;

pub(super) const SETTING: &str = "sasl.kerberos.principal.to.local.rules";
const SYNTAX: &str = r"(?x) ^ RULE: \[ (?<count>\d) : (?<format>[^\]]*) \] (\( (?<pattern>[^)]*) \))?
    (s/ (?<from>[^/]*) / (?<to>[^/]*) / (?<all>g)?)? /? (?<case>[LU])? $";

pub(super) struct Rules(Vec<Rule>);

enum Rule {
    /// A principal of this realm gets its first component.
    Default(String),
    Custom(Box<Custom>),
}

struct Custom {
    components: usize,
    /// `$0` is the realm, and `$1` and `$2` are the components.
    format: String,
    pattern: Option<Regex>,
    substitution: Option<(Regex, String)>,
    replaces_all: bool,
    case: fn(&str) -> String,
}

impl Rules {
    pub(super) fn parse(text: &str, default_realm: Option<String>) -> Result<Rules, String> {
        let parse = |rule| match (rule, &default_realm) {
            ("DEFAULT", Some(realm)) => Ok(Rule::Default(realm.clone())),
            ("DEFAULT", None) => {
                Err("DEFAULT needs a default_realm in krb5.conf: add it, or set KRB5_CONFIG".to_owned())
            }
            _ => Custom::parse(rule).map(|custom| Rule::Custom(Box::new(custom))),
        };
        text.split(',').map(str::trim).map(parse).collect::<Result<_, _>>().map(Rules)
    }

    /// The user name by the first rule that applies. As in Kafka, a result with `/` or `@` refuses the
    /// principal.
    pub(super) fn user(&self, principal: &str) -> Option<String> {
        let (name, realm) = principal.split_once('@')?;
        let parts: Vec<&str> = [realm].into_iter().chain(name.split('/')).collect();
        // An escaped separator would shift the parts. A KDC may give anonymous tickets to any client.
        if parts.len() > 3 || principal.contains('\\') || name == "WELLKNOWN/ANONYMOUS" {
            return None;
        }
        for rule in &self.0 {
            let user = match rule {
                Rule::Default(own) => (own == realm).then(|| parts[1].to_owned()),
                Rule::Custom(custom) => custom.apply(&parts).ok()?,
            };
            if let Some(user) = user {
                return (!user.is_empty() && !user.contains(['/', '@'])).then_some(user);
            }
        }
        None
    }
}

impl Custom {
    fn parse(text: &str) -> Result<Custom, String> {
        let malformed = || {
            format!(
                "'{text}' is neither DEFAULT nor of the form RULE:[n:format](pattern)s/from/to/[g][/L|/U]"
            )
        };
        let syntax = Regex::new(SYNTAX).expect("the syntax is a valid pattern");
        let found = syntax.captures(text).ok().flatten().ok_or_else(malformed)?;
        let part = |name| found.name(name).map(|part| part.as_str());
        let components = part("count").and_then(|count| count.parse().ok()).ok_or_else(malformed)?;
        let format = part("format").unwrap_or_default().to_owned();
        if expand(&format, &vec![""; components + 1]).is_none() {
            return Err(format!("the format of '{text}' can use only $0 to ${components}"));
        }
        let substitution = part("from").map(java_pattern::compile).transpose()?.map(|from| {
            let to = java_pattern::replacement(&from, part("to").unwrap_or_default());
            (from, to)
        });
        // Java would also replace the empty match after each other one.
        if part("all").is_some()
            && substitution
                .as_ref()
                .is_some_and(|(from, to)| !to.is_empty() && from.is_match("").unwrap_or(true))
            && !part("from").is_some_and(|from| from.starts_with('^'))
            && part("to") != Some("$1")
        {
            return Err(format!(
                "the substitution of '{text}' can match empty text: remove g, or begin it with ^"
            ));
        }
        let case = match part("case") {
            Some("L") => str::to_lowercase,
            Some(_) => str::to_uppercase,
            None => str::to_owned,
        };
        let pattern = part("pattern").map(java_pattern::compile_whole).transpose()?;
        Ok(Custom { components, format, pattern, substitution, replaces_all: part("all").is_some(), case })
    }

    /// Fails if a pattern needs too much backtracking.
    fn apply(&self, parts: &[&str]) -> Result<Option<String>, Box<fancy_regex::Error>> {
        let Some(name) = expand(&self.format, parts).filter(|_| parts.len() == self.components + 1) else {
            return Ok(None);
        };
        if let Some(pattern) = &self.pattern
            && !pattern.is_match(&name)?
        {
            return Ok(None);
        }
        let limit = if self.replaces_all { 0 } else { 1 };
        Ok(Some(match &self.substitution {
            Some((from, to)) => (self.case)(&from.try_replacen(&name, limit, to.as_str())?),
            None => (self.case)(&name),
        }))
    }
}

fn expand(format: &str, parts: &[&str]) -> Option<String> {
    let mut pieces = format.split('$');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        let (index, rest) = piece.split_at(piece.bytes().take_while(u8::is_ascii_digit).count());
        text.extend([*parts.get(index.parse::<usize>().ok()?)?, rest]);
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn principals_get_their_user_names() {
        for (rules, principal, user) in [
            ("DEFAULT", "kafka/a.test@HOME", Some("kafka")),
            ("DEFAULT", "kafka@OTHER", None),
            ("DEFAULT", "kafka/a/b@HOME", None),
            ("DEFAULT", r"kafka\/a@HOME", None),
            ("DEFAULT", "WELLKNOWN/ANONYMOUS@HOME", None),
            ("RULE:[1:$1@$0](.*@OTHER)s/@.*///L, DEFAULT", "Billing@OTHER", Some("billing")),
            ("RULE:[1:$1@$0](.*@OTHER)s/@.*//L", "Billing@OTHER.EVIL", None),
            ("RULE:[1:$1@$0](.*@HOME),DEFAULT", "billing@HOME", None),
            ("RULE:[1:$1],RULE:[2:$2-$1]/U", "a/b@OTHER", Some("B-A")),
            (r"RULE:[1:$1](svc.*)s/svc_(\w+)/$1_app/", "svc_pay@HOME", Some("pay_app")),
            ("RULE:[1:$1]([[:alpha:]]+)s/.+/posix/,DEFAULT", "Alice@HOME", Some("Alice")),
            ("RULE:[1:$1]s/a/o/", "banana@HOME", Some("bonana")),
            ("RULE:[1:$1]s/a/o/g", "banana@HOME", Some("bonono")),
        ] {
            let rules = Rules::parse(rules, Some("HOME".into())).unwrap();
            assert_eq!(rules.user(principal).as_deref(), user, "{principal}");
        }
    }

    #[test]
    fn malformed_rules_are_refused() {
        for rules in [
            "DEFAULT",
            "RULE:[1:$2]",
            "RULE:[1:$1]s/.*/x/g",
            "RULE:[1:$1]([)",
            "RULE:^CN=(.*)$/$1/",
            "RULE:[1:$1] DEFAULT",
        ] {
            assert!(Rules::parse(rules, None).is_err(), "{rules}");
        }
    }
}
