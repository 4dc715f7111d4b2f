//! Converts the sections of a plan to and from their spelling in a plan's text and in `--set`: `SECTION.FIELD`, with a value.

use serde::{Serialize, de::DeserializeOwned};

use super::{
    DaysPlan, DefaultsPlan, ErraticPlan, HealthPlan, HoldPlan, MachinePlan, Plan, QueuePlan, ScenarioPlan,
    TieringPlan, operator, scenario,
};

/// A section of a plan: a struct whose field values are numbers or single words.
pub(super) trait Section: Serialize + DeserializeOwned + Default {
    /// The part of its settings' names before the dot.
    const NAME: &'static str;
    /// The noun that error messages use for the section.
    const NOUN: &'static str;
    /// The field that is listed even with its default value, so that the text shows that the section is
    /// present.
    const ALWAYS_LISTED: &'static str;

    /// Returns the name and the value of each field, as a plan's text has them.
    fn fields(&self) -> Vec<(String, String)> {
        let text = ron::to_string(self).expect("numbers and names can be written");
        let fields = text.trim_matches(['(', ')']).split(',').filter_map(|field| field.split_once(':'));
        fields.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// Returns the section with another value in one field.
    fn with(&self, field: &str, value: &str) -> Result<Self, String> {
        let section = Self::NAME;
        let mut fields = self.fields();
        let Some((_, old)) = fields.iter_mut().find(|(name, _)| name == field) else {
            let names: Vec<String> = fields.into_iter().map(|(name, _)| name).collect();
            return Err(format!("{} has no field {field}: it has {}", Self::NOUN, names.join(", ")));
        };
        if !value.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
            return Err(format!("{section}.{field}={value}: a value is one word, or a number from 0 on"));
        }
        value.clone_into(old);
        let text: Vec<String> = fields.iter().map(|(name, value)| format!("{name}:{value}")).collect();
        ron::from_str(&format!("({})", text.join(",")))
            .map_err(|e| format!("{section}.{field}={value}: {}", e.code))
    }
}

/// Returns the settings that describe a section. Fields with their default value are left out.
fn list<S: Section>(section: Option<S>) -> Vec<(String, String)> {
    let Some(section) = section else { return Vec::new() };
    let defaults = S::default().fields();
    let mut fields = section.fields();
    fields.retain(|field| field.0 == S::ALWAYS_LISTED || !defaults.contains(field));
    fields.into_iter().map(|(name, value)| (format!("{}.{name}", S::NAME), value)).collect()
}

/// Reads the value of `--set SECTION=VALUE`.
fn is_generated<S: Section>(value: &str) -> Result<bool, String> {
    let (name, field) = (S::NAME, S::ALWAYS_LISTED);
    match value {
        "Generated" => Ok(true),
        "None" => Ok(false),
        _ => Err(format!("{name}={value}: it is Generated or None; name a field as in {name}.{field}")),
    }
}

impl Plan {
    /// The `settings` of the plan's text: those of the brokers, and the fields of the sections.
    pub fn listed_settings(&self) -> Vec<(String, String)> {
        // The share coordinator's settings are listed after the queue that they serve.
        let first_of_queue =
            self.settings.iter().position(|(name, _)| name.starts_with("share.coordinator."));
        let (before_queue, after_queue) =
            self.settings.split_at(first_of_queue.unwrap_or(self.settings.len()));
        [
            self.scenario.as_ref().map(ScenarioPlan::listed).unwrap_or_default(),
            before_queue.to_vec(),
            list(self.queue),
            after_queue.to_vec(),
            list(self.tiering),
            list(Some(self.machine).filter(|machine| *machine != MachinePlan::default())),
            list(Some(self.erratic).filter(|erratic| *erratic != ErraticPlan::default())),
            list(Some(self.health).filter(|health| *health != HealthPlan::default())),
            list(self.hold),
            list(self.defaults),
            list(self.days),
            self.listed_steps(),
        ]
        .concat()
    }

    /// Returns the plan as if its text lacked one of the [listed settings](Plan::listed_settings). Returns
    /// `None` if the remaining settings cannot be parsed.
    pub fn without_setting(&self, name: &str) -> Option<Plan> {
        let mut plan = Plan { settings: self.listed_settings(), ..self.clone() };
        plan.settings.retain(|(other, _)| other != name);
        plan.read_sections().ok()?;
        Some(plan)
    }

    /// Replaces all sections by those that `settings` lists, and leaves only the brokers' settings there.
    pub(super) fn read_sections(&mut self) -> Result<(), String> {
        let listed = std::mem::take(&mut self.settings);
        self.queue = None;
        self.tiering = None;
        self.machine = MachinePlan::default();
        self.erratic = ErraticPlan::default();
        self.health = HealthPlan::default();
        self.hold = None;
        self.defaults = None;
        self.days = None;
        self.operator.clear();
        // The scenario's name may be listed after its features.
        let named = listed.iter().rfind(|(name, _)| name == scenario::NAME);
        self.scenario = named.map(|(_, name)| ScenarioPlan { name: name.clone(), ..ScenarioPlan::default() });
        for (name, value) in listed {
            if name != scenario::NAME && !self.set_section_field(&name, &value)? {
                self.settings.push((name, value));
            }
        }
        Ok(())
    }

    /// Sets `SECTION.FIELD`, and adds the section if the plan lacks it. Returns false for any other name.
    pub(super) fn set_section_field(&mut self, name: &str, value: &str) -> Result<bool, String> {
        let Some((section, field)) = name.split_once('.') else { return Ok(false) };
        match section {
            QueuePlan::NAME => self.queue = Some(self.queue.unwrap_or_default().with(field, value)?),
            TieringPlan::NAME => self.tiering = Some(self.tiering.unwrap_or_default().with(field, value)?),
            MachinePlan::NAME => self.machine = self.machine.with(field, value)?,
            ErraticPlan::NAME => self.erratic = self.erratic.with(field, value)?,
            HealthPlan::NAME => self.health = self.health.with(field, value)?,
            HoldPlan::NAME => self.hold = Some(self.hold.unwrap_or_default().with(field, value)?),
            DefaultsPlan::NAME => self.defaults = Some(self.defaults.unwrap_or_default().with(field, value)?),
            DaysPlan::NAME => self.days = Some(self.days.unwrap_or_default().with(field, value)?),
            operator::NAME => self.set_step(field, value)?,
            scenario::NAME => self.set_scenario_field(field, value)?,
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Applies `--set SECTION=VALUE`. Returns false if `name` is not a section.
    pub(super) fn set_section(&mut self, name: &str, value: &str) -> Result<bool, String> {
        match name {
            QueuePlan::NAME if is_generated::<QueuePlan>(value)? => *self = self.clone().with_queue(),
            QueuePlan::NAME => self.queue = None,
            TieringPlan::NAME if is_generated::<TieringPlan>(value)? => *self = self.clone().with_tiering(),
            TieringPlan::NAME => self.tiering = None,
            MachinePlan::NAME if is_generated::<MachinePlan>(value)? => *self = self.clone().with_machine(),
            MachinePlan::NAME => self.machine = MachinePlan::default(),
            ErraticPlan::NAME if is_generated::<ErraticPlan>(value)? => *self = self.clone().with_erratic(),
            ErraticPlan::NAME => self.erratic = ErraticPlan::default(),
            HealthPlan::NAME if is_generated::<HealthPlan>(value)? => {
                *self = self.clone().with_health_checks()
            }
            HealthPlan::NAME => self.health = HealthPlan::default(),
            HoldPlan::NAME if is_generated::<HoldPlan>(value)? => *self = self.clone().with_hold(),
            HoldPlan::NAME => self.hold = None,
            DefaultsPlan::NAME if is_generated::<DefaultsPlan>(value)? => {
                *self = self.clone().with_defaults()
            }
            DefaultsPlan::NAME => self.defaults = None,
            DaysPlan::NAME if is_generated::<DaysPlan>(value)? => *self = self.clone().with_days(),
            DaysPlan::NAME => self.days = None,
            "settings" if value == "Generated" => *self = self.clone().with_table_settings(1),
            operator::NAME => self.set_operator(value)?,
            scenario::NAME => {
                return Err(format!(
                    "{name}={value}: use --scenario {value} to generate a plan of a scenario"
                ));
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use crate::Plan;

    #[test]
    fn the_text_lists_sections_among_the_settings() {
        let listed = [
            ("scenario", "link"),
            ("scenario.peers", "3"),
            ("scenario.operator", "true"),
            ("fetch.max.bytes", "1024"),
            ("tiering.upload_delay_ms", "1000"),
            ("tiering.local_ms", "1"),
            ("machine.cold_reads", "true"),
            ("hold.operation", "Upload"),
        ];
        let text = Plan::short(3).to_string().replace("settings: []", &format!("settings: {listed:?}"));
        let plan = Plan::parse(&text).expect("it is a plan");
        assert_eq!((plan.settings.len(), plan.peers(), plan.machine.cold_reads), (1, 3, true));
        assert_eq!(plan.tiering.map(|tiering| tiering.local_ms), Some(1));
        assert_eq!(plan.listed_settings(), listed.map(|(name, value)| (name.to_owned(), value.to_owned())));
        assert_eq!(plan.without_setting("hold.operation"), Some(Plan { hold: None, ..plan.clone() }));
    }
}
