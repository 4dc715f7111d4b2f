//! An operator who sets and deletes a group's offset, and reads it back.

use ottla_client::{Client, ClientError, group_admin::Offsets};
use ottla_core::collect::FromItems;
use ottla_sim::SimEnv;

use super::{GROUP, pause, random_below};
use crate::workloads::{notebook::Notebook, target::TOPIC};

pub(super) async fn run(client: Client<SimEnv>, notebook: Notebook) {
    // A request that has failed may still take effect, so each round has a group of its own.
    for round in 0..u64::MAX {
        pause(client.env()).await;
        let group = format!("{GROUP}-{round}");
        if let Ok(Some(offset)) = left_after_deletion(&client, &group).await {
            notebook.found(format!(
                "NOT DELETED: group {group} has the offset {offset} after its deletion was confirmed"
            ));
        }
    }
}

async fn left_after_deletion(client: &Client<SimEnv>, group: &str) -> Result<Option<i64>, ClientError> {
    let place = (TOPIC.to_owned(), 0);
    client.commit_for(group, &Offsets::from_items([(place.clone(), 0)])).await?;
    pause(client.env()).await;
    match random_below(client.env(), 2) {
        0 => client.delete_group(group).await?,
        _ => client.delete_offsets(group, &[place]).await?,
    }
    pause(client.env()).await;
    Ok(client.stable_offsets(group).await?.into_values().next())
}
