//! Names of subjects. `:.ctx:name` is the subject `name` in the context `.ctx`; the default context has no prefix. With an
//! empty name, the same form stands for the context itself.

use crate::error::{Result, refuse};

pub(crate) const DEFAULT_CONTEXT: &str = ".";
/// The scope of settings that hold for all contexts.
pub(crate) const GLOBAL: &str = ":.__GLOBAL:";
/// In a prefix: any context.
pub(crate) const ANY_CONTEXT: &str = ":*:";
pub(crate) const SUBJECT_MAX_BYTES: usize = 1_024;

/// The context and the name within it.
pub(crate) fn split(subject: &str) -> (&str, &str) {
    match subject.strip_prefix(':').filter(|rest| rest.starts_with('.')) {
        Some(rest) => rest.split_once(':').unwrap_or((rest, "")),
        None => (DEFAULT_CONTEXT, subject),
    }
}

pub(crate) fn context(subject: &str) -> &str {
    split(subject).0
}

/// The full name of a subject, which is in `context` unless it names its own.
pub(crate) fn qualified(context: &str, subject: &str) -> String {
    match if subject.starts_with(":.") { split(subject) } else { (context, subject) } {
        // A second prefix stays part of the name. Otherwise the result would name another subject than the one that was authorized.
        (DEFAULT_CONTEXT, name) if !name.starts_with(":.") => name.into(),
        (context, name) => format!(":{context}:{name}"),
    }
}

pub(crate) fn has_prefix(subject: &str, prefix: &str) -> bool {
    let (context, name) = split(subject);
    let (wanted, start) =
        prefix.strip_prefix(ANY_CONTEXT).map_or_else(|| split(prefix), |start| (context, start));
    context == wanted && name.starts_with(start)
}

/// Whether a setting of `scope` concerns a subject.
pub(crate) fn is_within(subject: &str, scope: &str) -> bool {
    scope == GLOBAL || subject == scope || split(scope) == (context(subject), "")
}

/// Checks the name of a subject or a context.
pub(crate) fn check_scope(scope: &str) -> Result<()> {
    let (context, name) = split(scope);
    if SUBJECT_MAX_BYTES < scope.len() {
        refuse!(InvalidSubject, "the subject is longer than the limit of {SUBJECT_MAX_BYTES} bytes");
    }
    let is_reserved = matches!(name, "__GLOBAL" | "__EMPTY")
        || name.starts_with(ANY_CONTEXT)
        || name.starts_with(":.")
        || context == ".__GLOBAL" && !name.is_empty();
    if is_reserved || scope.contains(char::is_control) {
        refuse!(
            InvalidSubject,
            "the subject {scope:?} is reserved or has control characters: choose another name"
        );
    }
    Ok(())
}

pub(crate) fn check(subject: &str) -> Result<()> {
    if split(subject).1.is_empty() {
        refuse!(InvalidSubject, "'{subject}' is a context: add the name of a subject");
    }
    check_scope(subject)
}
