//! Forms and their fields.

use askama::Template;

use super::Prose;
use crate::params::Params;

enum Input {
    Text,
    Password,
    Area,
    Check,
    Hidden,
    /// Each value with its label.
    Choice(Vec<(String, String)>),
}

pub(crate) struct Field {
    name: &'static str,
    label: &'static str,
    input: Input,
    value: String,
    hint: Option<Prose>,
    example: &'static str,
    is_required: bool,
}

impl Field {
    fn new(name: &'static str, label: &'static str, input: Input) -> Field {
        Field { name, label, input, value: String::new(), hint: None, example: "", is_required: false }
    }

    pub(crate) fn text(name: &'static str, label: &'static str) -> Field {
        Field::new(name, label, Input::Text)
    }

    /// Its value is never sent back to the browser.
    pub(crate) fn password(name: &'static str, label: &'static str) -> Field {
        Field::new(name, label, Input::Password)
    }

    pub(crate) fn area(name: &'static str, label: &'static str) -> Field {
        Field::new(name, label, Input::Area)
    }

    pub(crate) fn check(name: &'static str, label: &'static str) -> Field {
        Field::new(name, label, Input::Check)
    }

    pub(crate) fn hidden(name: &'static str) -> Field {
        Field::new(name, "", Input::Hidden)
    }

    pub(crate) fn choice<V: ToString, L: ToString>(
        name: &'static str,
        label: &'static str,
        options: impl IntoIterator<Item = (V, L)>,
    ) -> Field {
        let options = options.into_iter().map(|(value, label)| (value.to_string(), label.to_string()));
        Field::new(name, label, Input::Choice(options.collect()))
    }

    pub(crate) fn hint(self, hint: &str) -> Field {
        Field { hint: Some(Prose::new(hint)), ..self }
    }

    pub(crate) fn example(self, example: &'static str) -> Field {
        Field { example, ..self }
    }

    pub(crate) fn required(self) -> Field {
        Field { is_required: true, ..self }
    }

    fn is_chosen(&self, value: &str) -> bool {
        self.value == value
    }
}

/// A form that is sent to the page's own URL.
#[derive(Template)]
#[template(path = "form.html")]
pub(crate) struct Form {
    fields: Vec<Field>,
    /// It only selects what a page shows, so it is a row of fields and is sent by GET.
    is_filter: bool,
    submit: String,
    is_destructive: bool,
    cancel: Option<String>,
}

impl Form {
    /// The fields take their values from `params`.
    pub(crate) fn new(submit: &str, mut fields: Vec<Field>, params: &Params) -> Form {
        for field in fields.iter_mut().filter(|field| !matches!(field.input, Input::Password)) {
            field.value = params.get(field.name).into();
        }
        Form { fields, is_filter: false, submit: submit.into(), is_destructive: false, cancel: None }
    }

    pub(crate) fn filter(submit: &str, fields: Vec<Field>, params: &Params) -> Form {
        Form { is_filter: true, ..Form::new(submit, fields, params) }
    }

    /// The filter of a list by name.
    pub(crate) fn by_name(params: &Params, more: impl IntoIterator<Item = Field>) -> Form {
        let own = [Field::text("q", "Name contains"), Field::hidden("sort")];
        Form::filter("Filter", own.into_iter().chain(more).collect(), params)
    }

    pub(crate) fn cancel(self, href: &str) -> Form {
        Form { cancel: Some(href.into()), ..self }
    }

    pub(crate) fn destructive(self, is_destructive: bool) -> Form {
        Form { is_destructive, ..self }
    }
}
