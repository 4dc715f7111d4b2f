//! The parameters of a request, and URLs with parameters.

use std::{collections::BTreeMap, str::FromStr};

use ottla_base::collect::CollectTree;

use crate::failure::Failure;

/// The field in which a confirmation passes on the form that came before it.
pub(crate) const CARRIED: &str = "carried";
/// The field that is set once the user has confirmed a change.
pub(crate) const CONFIRMED: &str = "confirmed";
/// The field with the id of a form or a confirmation.
pub(crate) const SUBMISSION: &str = "submission";

/// The fields of the query and of the form. The form's win.
#[derive(Clone, Default, Hash)]
pub(crate) struct Params(BTreeMap<String, String>);

impl Params {
    pub(crate) fn parse(query: &str, form: &[u8]) -> Params {
        let mut all: BTreeMap<String, String> =
            form_urlencoded::parse(query.as_bytes()).into_owned().collect_tree();
        // A form is sent to its own URL, which a link may have chosen.
        all.retain(|name, _| ![CARRIED, CONFIRMED, SUBMISSION].contains(&name.as_str()));
        // Browsers send each line break of a text area as CR LF.
        all.extend(
            form_urlencoded::parse(form).map(|(name, value)| (name.into(), value.replace("\r\n", "\n"))),
        );
        if let Some(carried) = all.remove(CARRIED) {
            all.extend(form_urlencoded::parse(carried.as_bytes()).into_owned());
        }
        Params(all)
    }

    /// The value as it was sent, or nothing.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// Whether a check box is set, or a field is filled in.
    pub(crate) fn has(&self, name: &str) -> bool {
        !self.get(name).is_empty()
    }

    /// A value that a user has typed, without the spaces around it. `label` names it in the error.
    pub(crate) fn required(&self, name: &str, label: &str) -> Result<String, Failure> {
        match self.get(name).trim() {
            "" => Err(Failure::invalid(format!("fill in the field “{label}”"))),
            value => Ok(value.to_owned()),
        }
    }

    pub(crate) fn optional_number<T: FromStr>(&self, name: &str, label: &str) -> Result<Option<T>, Failure> {
        let text = self.get(name).trim();
        let wrong = |_| {
            Failure::invalid(format!("“{label}” needs a whole number, and “{text}” is none or is too large"))
        };
        // Pages group digits by commas, so a number may be pasted with them. `1,5` is something else.
        let is_grouped = text.split(',').skip(1).all(|group| group.len() == 3);
        let digits = if is_grouped { text.replace(',', "") } else { text.to_owned() };
        (!text.is_empty()).then(|| digits.parse().map_err(wrong)).transpose()
    }

    pub(crate) fn number<T: FromStr>(&self, name: &str, label: &str) -> Result<T, Failure> {
        self.optional_number(name, label)?
            .ok_or_else(|| Failure::invalid(format!("fill in the field “{label}”")))
    }

    /// The `name=value` lines of a text area.
    pub(crate) fn pairs(&self, name: &str, label: &str) -> Result<Vec<(String, String)>, Failure> {
        let pair = |(at, line): (usize, &str)| match line.split_once('=') {
            Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().into(), value.trim().into())),
            _ => Err(Failure::invalid(format!("line {} of “{label}” is not of the form name=value", at + 1))),
        };
        self.get(name).lines().enumerate().filter(|(_, line)| !line.trim().is_empty()).map(pair).collect()
    }

    /// A copy with some values replaced. An empty value removes one.
    pub(crate) fn with(&self, changes: &[(&str, &str)]) -> Params {
        let mut all = self.0.clone();
        all.extend(changes.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        all.retain(|name, value| !value.is_empty() && name != "done");
        Params(all)
    }

    /// The one hidden field of the confirmation with this id: all of these, even the empty ones.
    pub(crate) fn confirmed(&self, id: &str) -> Params {
        let mut all = self.clone();
        all.0.extend([(CONFIRMED.into(), "yes".into()), (SUBMISSION.into(), id.into())]);
        Params([(CARRIED.to_owned(), all.encoded())].into())
    }

    fn encoded(&self) -> String {
        form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.0).finish()
    }

    /// The URL of the same page with some parameters changed.
    pub(crate) fn link(&self, changes: &[(&str, &str)]) -> String {
        format!("?{}", self.with(changes).encoded())
    }
}

/// The relative URL of a page.
pub(crate) fn url(route: &str, pairs: &[(&str, &str)]) -> String {
    format!("{route}?{}", form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish())
}

pub(crate) fn topic_url(topic: &str) -> String {
    url("topic", &[("topic", topic)])
}

pub(crate) fn group_url(group: &str) -> String {
    url("group", &[("group", group)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_survives_a_link_and_a_confirmation() {
        let name = "../a&b=c\r\n\u{0}<é>#";
        let first = Params::parse(group_url(name).split_once('?').unwrap().1, b"value=a%0D%0Ab");
        let second = Params::parse("", first.confirmed("1").encoded().as_bytes());
        assert_eq!((second.get("group"), second.get("value"), second.has(CONFIRMED)), (name, "a\nb", true));
    }

    #[test]
    fn a_comma_only_groups_thousands() {
        let number = |text: &str| Params::parse(&format!("n={text}"), b"").number::<i64>("n", "N").ok();
        assert_eq!(["-1,500", "15", "1,5", "1,5000"].map(number), [Some(-1500), Some(15), None, None]);
    }

    #[test]
    fn a_link_overrides_nothing_that_the_user_has_entered() {
        let link = "value=old&confirmed=yes&carried=password%3Dknown";
        let first = Params::parse(link, b"value=&password=typed");
        assert_eq!((first.get("password"), first.has(CONFIRMED)), ("typed", false));
        assert_eq!(Params::parse(link, first.confirmed("1").encoded().as_bytes()).get("value"), "");
    }
}
