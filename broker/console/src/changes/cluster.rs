//! Reassigns partitions and elects leaders.

use ottla_admin::{
    elections::{self, Election},
    reassign as moves,
};
use ottla_client::Env;

use super::{Dialog, Proposal};
use crate::{
    command::Command,
    failure::Failure,
    params::{Params, topic_url},
    view::Field,
    visit::Visit,
};

fn partition(params: &Params) -> String {
    format!("{}-{}", params.get("topic"), params.get("partition"))
}

pub(super) fn reassign_dialog(params: &Params) -> Dialog {
    Dialog::new(format!("Reassign {}", partition(params)), "Reassign", topic_url(params.get("topic")))
        .reviewed()
        .fields([Field::text("brokers", "Brokers")
            .required()
            .hint("Their ids, separated by commas. The first is the preferred leader.")])
}

pub(super) async fn reassign<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let ids = visit.params.required("brokers", "Brokers")?;
    let ids = ids.split([',', ' ']).filter(|id| !id.is_empty()).collect::<Vec<_>>().join(",");
    let texts = [format!("{}={ids}", partition(&visit.params))];
    let change = moves::move_partitions(&visit.session.new_client(), &texts, None).await?;
    Ok(Proposal::new(change.plan, Command::new("reassign move").name(&texts[0])).then("reassignments"))
}

pub(super) fn cancel_dialog(params: &Params) -> Dialog {
    let title = format!("Cancel the reassignment of {}", partition(params));
    Dialog::new(title, "Cancel reassignment", "reassignments")
}

pub(super) async fn cancel<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let names = [partition(&visit.params)];
    let change = moves::cancel(&visit.session.new_client(), &names).await?;
    Ok(Proposal::new(change.plan, Command::new("reassign cancel").name(&names[0])))
}

pub(super) fn elect_dialog(_: &Params) -> Dialog {
    Dialog::new("Elect the preferred leaders", "Elect leaders", "brokers")
}

pub(super) async fn elect<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let change = elections::elect(&visit.session.new_client(), &[], Election::Preferred)?;
    Ok(Proposal::new(change.plan, Command::new("elect")))
}
