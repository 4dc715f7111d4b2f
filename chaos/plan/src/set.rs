//! Changes fields of a plan by their names, in the plan's text.

use super::{Plan, ScenarioPlan, scenario};

impl Plan {
    /// Returns the plan with other values in some fields, written as in the plan's text. A field is one of the plan (`flush`,
    /// `events`), one inside of it (`quorum.is_found`), one of all items of a list (`clients.acks`), or of one (`clients.0.acks`).
    /// `queue` is `Generated` or `None`, and `queue.workers` is a field of the [queue](Plan::queue). [`tiering`](Plan::tiering) is set in the same way.
    /// `scenario.FEATURE` is a feature of the plan's [scenario](ScenarioPlan).
    ///
    /// # Errors
    /// The plan has no such field, or the values do not fit.
    pub fn with<'a>(&self, fields: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Plan, String> {
        let mut plan = self.clone();
        for (field, value) in fields {
            if plan.set_section(field, value)? || plan.set_section_field(field, value)? {
                continue;
            }
            // Accept the spellings that `ask` and Kafka's clients use.
            let value = match value {
                "page-cache" => "PageCache",
                "each" => "Each",
                "all" if field.ends_with("acks") => "-1",
                _ => value,
            };
            let text = replace(&plan.to_string(), field, value).ok_or_else(|| {
                format!("this plan has no field {field}: `run` prints them all; name inner ones as in clients.acks")
            })?;
            let of_scenario = plan.scenario.as_ref().map(ScenarioPlan::listed).unwrap_or_default();
            plan = ron::from_str(&text).map_err(|e| match e.code {
                ron::Error::SuggestRawIdentifier(_) => format!("{field}={value}: expected one value"),
                other => format!("{field}={value}: {}", crate::parse::reason(&other)),
            })?;
            // Replacing `settings` must not remove the plan's scenario.
            if !plan.settings.iter().any(|(name, _)| name == scenario::NAME) {
                plan.settings.splice(..0, of_scenario);
            }
            plan.read_sections()?;
            // The workers are clients of the shared topic, so they are removed with it.
            if field == "shared" && plan.shared.is_none() {
                plan.queue = None;
            }
            if field.starts_with("shared") && !plan.has_tierable_shared_topic() {
                plan.tiering.iter_mut().for_each(|tiering| tiering.off_at_ms = 0);
            }
        }
        // Each partition has one producer. If only the number of partitions was set, adjust the producers to
        // match.
        if plan.clients.len() == self.clients.len() && (1..=1_000).contains(&plan.partitions) {
            plan.clients = plan.clients.iter().copied().cycle().take(plan.partitions as usize).collect();
        }
        let is_copied = matches!(plan.scenario(), Some("link" | "mirror" | "backup"));
        if is_copied && plan.queue.is_some() && self.queue.is_none() {
            return Err(
                "this scenario does not copy or restore the plan's queue: use --scenario applications".into(),
            );
        }
        plan.validate().map(|()| plan)
    }
}

fn replace(text: &str, field: &str, value: &str) -> Option<String> {
    let path: Vec<&str> = field.split('.').collect();
    let outer = format!("\n    {}: ", path[0]);
    let (before, rest) = text.split_once(&outer)?;
    let (old, after) = split_value(rest);
    let (item, name) = match path[1..] {
        [] => return Some(format!("{before}{outer}{value}{after}")),
        // The list may have items in the next plan of a sweep.
        [_] if old == "[]" => return Some(text.to_owned()),
        [name] => (None, name),
        [item, name] => (Some(item.parse::<usize>().ok()?), name),
        _ => return None,
    };
    let mut is_found = false;
    // The first line has the bracket, and each further one an item or a field.
    let lines = old.lines().enumerate().map(|(at, line)| {
        let changed = replace_in_line(line, name, value)
            .filter(|_| item.is_none_or(|item| at.checked_sub(1) == Some(item)));
        is_found |= changed.is_some();
        changed.unwrap_or_else(|| line.to_owned())
    });
    let new = lines.collect::<Vec<_>>().join("\n");
    is_found.then(|| format!("{before}{outer}{new}{after}"))
}

fn replace_in_line(line: &str, name: &str, value: &str) -> Option<String> {
    [format!("({name}: "), format!(" {name}: ")].iter().find_map(|label| {
        let (before, rest) = line.split_once(label)?;
        Some(format!("{before}{label}{value}{}", split_value(rest).1))
    })
}

/// Splits `text` after the value that it begins with.
fn split_value(text: &str) -> (&str, &str) {
    let mut depth = 0;
    let end = text.find(|c| {
        match c {
            '(' | '[' => depth += 1,
            ')' | ']' => depth -= 1,
            _ => {}
        }
        depth < 0 || depth == 0 && c == ','
    });
    text.split_at(end.unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_field_of_a_plan_can_be_set() {
        let plan = crate::Plan::short(3);
        let events = "[(at_ms: 5, fault: Pause(node: 1, for_ms: 7))]";
        let fields = [
            ("replicas", "2"),
            ("oracle", "Everything"),
            ("clients.every_ms", "3"),
            ("clients.1.acks", "0"),
            ("quorum.is_found", "true"),
            ("members", "[]"),
            ("events", events),
            ("events.for_ms", "9"),
        ];
        let set = plan.with(fields).expect("all fit");
        assert_eq!(set.clients.iter().map(|c| (c.every_ms, c.acks)).collect::<Vec<_>>(), [(3, -1), (3, 0)]);
        assert_eq!((set.replicas(), set.quorum.is_found, set.members.len()), (2, true, 0));
        assert_eq!(set.events[0].fault, crate::Fault::Pause { node: 1, for_ms: 9 });
        for (field, value) in [("acks", "1"), ("clients.2.acks", "1"), ("flush", "7"), ("rebalance_s", "0")] {
            let why = plan.with([(field, value)]).expect_err("it is refused");
            assert!(why.contains(field), "{why}");
        }
    }
}
