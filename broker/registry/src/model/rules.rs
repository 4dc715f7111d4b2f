//! Rule sets. The registry checks and keeps them; Confluent's clients run them.

use std::collections::{BTreeMap, BTreeSet};

use md5::{Digest, Md5};
use ottla_base::collect::CollectTree;
use serde::{Deserialize, Serialize};

use super::{is_unset, nullable, word};
use crate::error::{Result, refuse};

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RuleSet {
    #[serde(deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    migration_rules: Vec<Rule>,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    domain_rules: Vec<Rule>,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    encoding_rules: Vec<Rule>,
    #[serde(skip_serializing_if = "is_unset")]
    enable_at: Option<String>,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    #[serde(deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    name: String,
    #[serde(skip_serializing_if = "is_unset")]
    doc: Option<String>,
    #[serde(deserialize_with = "nullable")]
    kind: Kind,
    #[serde(deserialize_with = "nullable")]
    mode: Phase,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    r#type: String,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    tags: BTreeSet<String>,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "is_unset")]
    params: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "is_unset")]
    expr: Option<String>,
    #[serde(skip_serializing_if = "is_unset")]
    on_success: Option<String>,
    #[serde(skip_serializing_if = "is_unset")]
    on_failure: Option<String>,
    #[serde(deserialize_with = "nullable")]
    disabled: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum Kind {
    #[default]
    Transform,
    Condition,
}

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum Phase {
    Upgrade,
    Downgrade,
    UpDown,
    Write,
    Read,
    #[default]
    WriteRead,
}

impl RuleSet {
    fn groups(&mut self) -> [&mut Vec<Rule>; 3] {
        [&mut self.migration_rules, &mut self.domain_rules, &mut self.encoding_rules]
    }

    /// For rules of equal name, the later layer wins.
    pub(crate) fn merged<const N: usize>(layers: [&Option<Box<RuleSet>>; N]) -> Option<Box<RuleSet>> {
        layers.into_iter().flatten().cloned().reduce(|mut all, mut later| {
            for (rules, more) in all.groups().into_iter().zip(later.groups()) {
                let replaced: BTreeSet<&String> = more.iter().map(|rule| &rule.name).collect_tree();
                rules.retain(|rule| !replaced.contains(&rule.name));
                rules.append(more);
            }
            all.enable_at = later.enable_at.or(all.enable_at);
            all
        })
    }

    pub(crate) fn remove(&mut self, names: &BTreeSet<String>) {
        self.groups().into_iter().for_each(|rules| rules.retain(|rule| !names.contains(&rule.name)));
    }

    pub(crate) fn check(&self) -> Result<()> {
        for (rules, is_migration) in
            [(&self.migration_rules, true), (&self.domain_rules, false), (&self.encoding_rules, false)]
        {
            let mut names = BTreeSet::new();
            for rule in rules {
                if let Some(why) = if names.insert(&rule.name) {
                    rule.mistake(is_migration)
                } else {
                    Some("its name is used twice")
                } {
                    refuse!(InvalidRuleSet, "the rule '{}' is invalid: {why}", rule.name);
                }
            }
        }
        Ok(())
    }

    pub(super) fn digest(&self, hash: &mut Md5) {
        hash.update([1]);
        for rule in self.migration_rules.iter().chain(&self.domain_rules).chain(&self.encoding_rules) {
            let (kind, mode) = (word(&rule.kind), word(&rule.mode));
            let head = [&rule.name]
                .into_iter()
                .chain(&rule.doc)
                .chain([&kind, &mode, &rule.r#type])
                .chain(&rule.tags);
            let params = rule.params.iter().flat_map(|(key, value)| [key, value]);
            head.chain(params)
                .chain(&rule.expr)
                .chain(&rule.on_success)
                .chain(&rule.on_failure)
                .for_each(|text| hash.update(text));
            hash.update(rule.disabled.then_some(1).as_slice());
        }
        self.enable_at.iter().for_each(|text| hash.update(text));
    }
}

impl Rule {
    fn mistake(&self, is_migration: bool) -> Option<&'static str> {
        let has_two_actions =
            self.on_success.iter().chain(&self.on_failure).any(|action| action.contains(','));
        Some(
            if !self.name.starts_with(|c: char| c.is_alphabetic() || c == '_')
                || !self.name.chars().all(|c| c.is_alphanumeric() || "_-".contains(c))
            {
                "a name begins with a letter or '_', and continues with those, digits or '-'"
            } else if self.r#type.is_empty() {
                "it needs a type"
            } else if is_migration != matches!(self.mode, Phase::Upgrade | Phase::Downgrade | Phase::UpDown) {
                "migration rules have the mode UPGRADE, DOWNGRADE or UPDOWN, and others WRITE, READ or WRITEREAD"
            } else if has_two_actions && !matches!(self.mode, Phase::UpDown | Phase::WriteRead) {
                "two actions need the mode UPDOWN or WRITEREAD"
            } else {
                return None;
            },
        )
    }
}
