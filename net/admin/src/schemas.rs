//! Why a schema registry refuses a schema.

/// Rewrites a registry's messages, which look like `{key: 'value', ...}`, as lines for people.
pub fn refusal(subject: &str, messages: &[String]) -> String {
    let trimmed = |text: &str| text.trim_matches(['\'', '"', '}', ' ']).to_owned();
    let value = |start: &str| {
        messages
            .iter()
            .find(|message| message.starts_with(start))
            .and_then(|message| message.rsplit(':').next())
            .map(trimmed)
    };
    let mut text = match (value("{oldSchemaVersion:"), value("{validateFields:")) {
        (Some(version), Some(level)) => {
            format!("the schema is not {level} compatible with version {version} of {subject}:")
        }
        _ => format!("{subject} refuses the schema:"),
    };
    for message in messages
        .iter()
        .filter(|message| !message.starts_with("{oldSchema") && !message.starts_with("{validateFields"))
    {
        text += &match message.strip_prefix("{errorType:").and_then(|rest| rest.split_once(", description:"))
        {
            Some((code, rest)) => format!(
                "\n  {} [{}]",
                rest.get(1..rest.len().saturating_sub(2)).unwrap_or(rest),
                trimmed(code)
            ),
            None => format!("\n  {message}"),
        };
    }
    text
}
