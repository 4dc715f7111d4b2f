//! The parameters of a request.

use std::borrow::Cow;

use crate::error::{Code, Result};

pub(crate) struct Query<'a>(Vec<(Cow<'a, str>, Cow<'a, str>)>);

impl<'a> Query<'a> {
    pub(crate) fn parse(text: &'a str) -> Query<'a> {
        Query(form_urlencoded::parse(text.as_bytes()).collect())
    }

    pub(crate) fn all(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(key, _)| key == name).map(|(_, value)| &**value)
    }

    pub(crate) fn get(&self, name: &'static str) -> Option<&str> {
        self.all(name).next()
    }

    pub(crate) fn flag(&self, name: &'static str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Zero if it is absent or negative.
    fn count(&self, name: &'static str) -> Result<usize> {
        let number = self.get(name).filter(|text| !text.is_empty()).map_or(Ok(0), str::parse::<i32>);
        Ok(number
            .map_err(|_| Code::NotFound.because(format_args!("the parameter {name} must be a number")))?
            .max(0) as usize)
    }

    /// Applies `offset` and `limit`.
    pub(crate) fn page<T>(&self, items: impl IntoIterator<Item = T>, most: usize) -> Result<Vec<T>> {
        let limit = Some(self.count("limit")?).filter(|limit| (1..most).contains(limit)).unwrap_or(most);
        Ok(items.into_iter().skip(self.count("offset")?).take(limit).collect())
    }
}
