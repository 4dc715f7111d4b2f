//! `ottla quota`: limits on what clients may use of each broker.

use std::net::IpAddr;

use clap::{Args, Subcommand};
use ottla_admin::access::{quota_rate, quotas};
use ottla_client::{
    TokioEnv,
    quota::{Entity, QuotaKind, Selector},
};
use serde_json::{Value, json};

use super::{Connect, Failure, Output, consent::carry_out, table, terminal::print_json};

#[derive(Args)]
pub(super) struct QuotaArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: QuotaCommand,
}

#[derive(Subcommand)]
enum QuotaCommand {
    /// Sets quotas: `ottla quota set --user billing producer_byte_rate=10MB`.
    #[command(alias = "alter")]
    Set {
        #[command(flatten)]
        clients: Clients,
        /// Rates per second and broker: producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate,
        /// or for addresses connection_creation_rate.
        #[arg(required = true, value_name = "QUOTA=RATE", value_parser = quota)]
        quotas: Vec<(QuotaKind, f64)>,
    },
    /// Lists all quotas.
    List,
    /// Removes quotas.
    Delete {
        #[command(flatten)]
        clients: Clients,
        /// The quotas to remove (default: all of these clients).
        #[arg(value_name = "QUOTA", value_parser = kind)]
        quotas: Vec<QuotaKind>,
    },
}

#[derive(Args)]
#[group(required = true, multiple = true)]
struct Clients {
    /// A user's name.
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Each user that has no quota of its own.
    #[arg(long, conflicts_with = "user")]
    default_user: bool,
    /// A client id.
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// Each client id that has no quota of its own.
    #[arg(long, conflicts_with = "client_id")]
    default_client_id: bool,
    /// A client's IP address.
    #[arg(long)]
    ip: Option<IpAddr>,
    /// Each address that has no quota of its own.
    #[arg(long, conflicts_with = "ip")]
    default_ip: bool,
}

impl Clients {
    fn entity(self) -> Entity {
        let selector = |name: Option<String>, is_default| {
            name.map_or(if is_default { Selector::Default } else { Selector::Absent }, Selector::Named)
        };
        Entity {
            user: selector(self.user, self.default_user),
            client_id: selector(self.client_id, self.default_client_id),
            ip: selector(self.ip.map(|ip| ip.to_canonical().to_string()), self.default_ip),
        }
    }
}

fn kind(key: &str) -> Result<QuotaKind, String> {
    QuotaKind::from_key(key).ok_or_else(|| {
        format!(
            "use one of {}",
            QuotaKind::VALUES.iter().map(|kind| kind.key()).collect::<Vec<_>>().join(", ")
        )
    })
}

fn quota(text: &str) -> Result<(QuotaKind, f64), String> {
    let (key, rate) = text.split_once('=').ok_or("write QUOTA=RATE")?;
    let kind = kind(key)?;
    Ok((kind, quota_rate(kind, rate)?))
}

pub(super) async fn main(env: TokioEnv, arguments: QuotaArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    let plan = match arguments.command {
        QuotaCommand::Set { clients, quotas: rates } => {
            quotas::set(&client, &clients.entity(), &rates).await?
        }
        QuotaCommand::Delete { clients, quotas: kinds } => {
            quotas::delete(&client, &clients.entity(), &kinds).await?
        }
        QuotaCommand::List => {
            let all = client.list_quotas().await?;
            let rows = all
                .iter()
                .flat_map(|(entity, rates)| rates.iter().map(move |(kind, rate)| (entity, kind.key(), rate)));
            let to_json = |(entity, key, rate): (&Entity, _, _)| {
                let entity: Value = entity.components().collect();
                json!({ "entity": entity, "quota": key, "rate": rate })
            };
            if output == Output::Json {
                return print_json(rows.map(to_json).collect());
            }
            let cells = rows.map(|(entity, key, rate)| [entity.to_string(), key.into(), rate.to_string()]);
            return Ok(table::print(["CLIENTS", "QUOTA", "RATE"], cells)?);
        }
    };
    carry_out(plan, false, output).await
}
