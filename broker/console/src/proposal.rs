//! A plan as the console shows it.

use ottla_admin::operation::Plan;

use crate::{command::Command, view::Table};

/// A plan, with what its confirmation and its report show beside it.
pub(crate) struct Proposal {
    pub(crate) plan: Plan,
    /// The command that makes the same change.
    pub(crate) command: Command,
    /// The page that reports the change, if that is not the one that the user came from.
    pub(crate) next: Option<String>,
    pub(crate) preview: Option<Table>,
}

impl Proposal {
    /// The command gains `--yes` if the plan has a risk.
    pub(crate) fn new(plan: Plan, command: Command) -> Proposal {
        let command = command.flag_if(!plan.risks.is_empty(), "--yes");
        Proposal { plan, command, next: None, preview: None }
    }

    pub(crate) fn then(self, next: impl Into<String>) -> Proposal {
        Proposal { next: Some(next.into()), ..self }
    }

    pub(crate) fn previewing(self, preview: Table) -> Proposal {
        Proposal { preview: Some(preview), ..self }
    }

    pub(crate) fn needs_confirmation(&self) -> bool {
        self.plan.consequence.is_some() || !self.plan.risks.is_empty()
    }
}
