//! Parses a plan's text. An error message gives the line number and the forms that are valid there.

use super::{Fault, Plan};

impl Plan {
    /// Parses the text of a plan.
    ///
    /// # Errors
    /// The text is not a plan, or its values are inconsistent.
    pub fn parse(text: &str) -> Result<Plan, String> {
        let mut plan: Plan = ron::from_str(text).map_err(|e| describe(text, &e))?;
        plan.read_sections()?;
        plan.validate().map_err(|why| {
            let caused_error = |event| plan.validate_fault(event).is_err_and(|of_fault| of_fault == why);
            let line = match plan.events.iter().position(caused_error) {
                Some(at) => lines_with(text, "fault:").nth(at),
                None => why
                    .split([' ', ':'])
                    .next()
                    .and_then(|field| lines_with(text, &format!("{field}:")).next()),
            };
            line.map_or(why.clone(), |line| format!("line {line}: {why}"))
        })?;
        Ok(plan)
    }
}

/// The number of the line of each occurrence of `word` outside comments.
fn lines_with<'a>(text: &'a str, word: &'a str) -> impl Iterator<Item = usize> + 'a {
    let code = text.lines().map(|line| line.split("//").next().unwrap_or_default());
    (1..).zip(code).flat_map(move |(number, line)| line.matches(word).map(move |_| number))
}

fn describe(text: &str, error: &ron::error::SpannedError) -> String {
    let (number, column) = (error.span.start.line, error.span.start.col);
    let line = text.lines().nth(number.saturating_sub(1)).unwrap_or_default();
    let before: String = line.chars().take(column + 1).collect();
    let is_acks =
        before.rsplit([',', '(']).next().is_some_and(|field| field.trim_start().starts_with("acks"));
    let why = if is_acks { "acks is 0, 1, or -1 for all".to_owned() } else { reason(&error.code) };
    let form =
        before.rsplit_once("fault:").and_then(|(_, rest)| form_of(rest.trim_start().split('(').next()?));
    let form = form.map_or(String::new(), |form| format!("\nthe form of this fault is {form}"));
    format!("line {number}, column {column}: {why}\n    {}{form}", line.trim())
}

/// Describes a RON syntax error.
pub(crate) fn reason(error: &ron::Error) -> String {
    match error {
        // If a value appears where a field name belongs, RON reports it as a name that needs quoting.
        ron::Error::SuggestRawIdentifier(_) | ron::Error::ExpectedIdentifier => "expected a name".to_owned(),
        other => other.to_string(),
    }
}

/// The fields of the fault with this name, as in `Reset(node: ...)`. The error for an unknown field lists them.
fn form_of(name: &str) -> Option<String> {
    match ron::from_str::<Fault>(&format!("{name}(unknown: 0)")).err()?.code {
        ron::Error::NoSuchStructField { expected, .. } => Some(format!(
            "{name}({})",
            Vec::from_iter(expected.iter().map(|field| format!("{field}: ..."))).join(", ")
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use crate::Plan;

    #[test]
    fn a_mistake_gets_its_line_and_the_valid_forms() {
        for (line, parts) in [
            ("clients: [(acks: all)]", &["acks is 0, 1, or -1"][..]),
            ("events: [(fault: Down(2, Power, 500))]", &["Down(node: ..., how: ..., for_ms: ...)"]),
            ("events: [(fault: Reset(node: \"boss\"))]", &["\"boss\" is no role", "\"last in sync\""]),
            ("events: [(fault: Reset(node: \"leader of history-1\"))]", &["partitions are 0 to 0"]),
            ("events: [(fault: At(who: Follower(0, 2), harm: Cut, for_ms: 1))]", &["followers are 0 to 1"]),
            ("events: [(fault: Block(from: 1, to: 1, for_ms: 1))]", &["two different nodes"]),
            ("events: [(after: End, fault: Elect)]", &["the first event"]),
            ("assignment: [[1, 2]]", &["3 brokers"]),
            ("rules: [Kip101]", &["TruncateToHighWatermark"]),
        ] {
            let why = Plan::parse(&format!("(\n    seed: 3,\n    {line},\n)")).unwrap_err();
            assert!(why.starts_with("line 3") && parts.iter().all(|part| why.contains(part)), "{why}");
        }
    }

    #[test]
    fn roles_and_triggers_are_printed_as_they_were_read() {
        let text = r#"(assignment: [[3, 1, 2]], controller: 2, rules: [OldTransactions], events: [
            (at_ms: 5, fault: Block(from: "follower 1", to: "leader", for_ms: 9)),
            (after: Start, when: InSync(0, 2), fault: ReassignTo(partition: 0, replicas: [1, 2])),
        ])"#;
        let plan = Plan::parse(text).unwrap();
        assert!(plan.is_scripted() && plan.to_string().contains("follower 1 of history-0"), "{plan}");
        assert_eq!(Plan::parse(&plan.to_string()), Ok(plan));
    }
}
