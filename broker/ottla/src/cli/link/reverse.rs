//! `ottla link reverse`.

use std::{collections::BTreeMap, path::PathBuf};

use clap::Args;
use ottla_admin::words::counted;
use ottla_client::{
    Client,
    link::{
        Link,
        settings::{ADMIN_FILE, SOURCE},
    },
};
use ottla_mirror::{
    real::RealWayBack,
    way_back::{Options, Returned},
};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::{decide::note_waiting, login};
use crate::cli::{
    Failure, Output,
    consent::apply,
    mirror::Decisions,
    printable,
    service::Foreground,
    terminal::{note, print_result},
};

#[derive(Args)]
pub(super) struct Reverse {
    /// The link's name.
    name: String,
    /// A Kafka client properties file of an administrator of the source (default: the one from which the link was prepared).
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Only keeps the source up to date, until it is stopped.
    #[arg(long)]
    follow: bool,
    /// Copies although the source has grants, users or passwords that this cluster lacks, and that cannot be revoked for you.
    #[arg(long)]
    keep_grants: bool,
    #[command(flatten)]
    decisions: Decisions,
    /// Changes the source's ACLs without asking.
    #[arg(long, short)]
    yes: bool,
}

impl Reverse {
    /// A link's own login can only read, and never leaves the brokers.
    async fn source(&self, client: &Client) -> Result<Client, Failure> {
        let status = Link::new(client.clone(), &self.name).status().await?;
        let properties = match (&self.source_config, status.details.settings.get(ADMIN_FILE)) {
            (Some(file), _) => login::read(file)?,
            (None, None) => BTreeMap::new(),
            // Whoever may alter the link must not be able to direct this machine's credentials to another address.
            (None, Some(file)) => {
                let found =
                    login::read(file.as_ref()).ok().filter(|found| found.get(SOURCE) == Some(&status.source));
                found.ok_or_else(|| {
                    let file = printable(file);
                    format!("give an administrator's login with --source-config: {file} is missing, or lacks {SOURCE}={}", printable(&status.source))
                })?
            }
        };
        login::client(client.env(), &status.source, &properties)
    }

    pub(super) async fn run(
        self,
        client: &Client,
        output: Output,
        log_format: Output,
    ) -> Result<(), Failure> {
        let source = self.source(client).await?;
        let address = source.config().bootstrap.join(",");
        let options = Options {
            link: self.name.clone(),
            only_follows: self.follow,
            keeps_grants: self.keep_grants,
            settings: self.decisions.settings(),
        };
        let plan = RealWayBack::plan(client, &source, options).await?;
        if self.yes {
            plan.risks.iter().for_each(|risk| note(&risk.harm));
        }
        let mut way_back = apply(plan, self.yes, output).await?;
        let ((foreground, _levels), stopping) = (Foreground::start(log_format), CancellationToken::new());
        let mut returned = None;
        let copy = async {
            returned = way_back.run(&stopping, &mut note_waiting()).await?;
            Ok(())
        };
        if self.follow {
            return foreground
                .run(format!("ottla copies {} back to {address}", self.name), &stopping, Box::pin(copy))
                .await;
        }
        foreground.run_silently(&stopping, Box::pin(copy)).await?;
        let Returned { topics, groups, stateful, notes } =
            returned.ok_or("stopped before the applications can switch: run it again, which also restores the timestamp settings of the source's topics")?;
        notes.iter().for_each(|text| note(printable(text)));
        let mut text = format!(
            "returned {} and {} to {address}: the applications can start there",
            counted(topics.len(), "topic"),
            counted(groups.len(), "group")
        );
        if !stateful.is_empty() {
            text += &format!(
                "\nfirst delete the local state of each instance of: {}",
                printable(&stateful.join(", "))
            );
        }
        print_result(
            output,
            text,
            json!({ "topics": topics, "groups": groups, "delete_state": stateful, "notes": notes }),
        )
    }
}
