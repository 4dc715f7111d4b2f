//! Preferred and unclean leader elections, and giving up lost partitions.

use ottla_client::{
    Client, ClientError, Env, ErrorCode,
    cluster_admin::{Outcome, Place},
};

use crate::{
    configuration, health,
    operation::{Error, Plan, Report, Risk},
    outcomes::{CLUSTER, Outcomes, PartitionPlan, place},
    words::counted,
};

/// Who may become a partition's leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    /// Its first replica, if that is in sync.
    Preferred,
    /// Any replica, if it has no leader.
    Unclean,
    /// A new and empty replica, if all its replicas are in missing log directories.
    Empty,
}

/// Elects leaders for partitions such as `orders-0`. An empty list selects all.
///
/// # Errors
/// A name is not that of a partition.
pub fn elect<E: Env>(
    client: &Client<E>,
    partitions: &[String],
    election: Election,
) -> Result<PartitionPlan, Error> {
    let places = partitions.iter().map(|text| place(text)).collect::<Result<Vec<Place>, Error>>()?;
    let client = client.clone();
    let outcomes = Outcomes::default();
    let recorder = outcomes.clone();
    let plan = Plan::new(CLUSTER, async move {
        let places = if places.is_empty() { None } else { Some(&places[..]) };
        let results = match election {
            Election::Preferred => client.elect(places, false).await?,
            Election::Unclean => elect_unclean(&client, places).await?,
            Election::Empty => start_empty(&client, places).await?,
        };
        let steps = recorder.record(results, "elected")?;
        Ok(Report {
            summary: format!("Elected another leader for {}", counted(steps.len(), "partition")),
            steps,
        })
    });
    let (harm, action) = match election {
        Election::Preferred => {
            let effect =
                "each partition's first replica becomes its leader, if it is in sync. No record is lost";
            return Ok(PartitionPlan { plan: plan.causes(effect), outcomes });
        }
        Election::Unclean => (
            "in each partition without a leader any replica may lead from now on, and what it lacks is lost, also where a \
             broker with all records is only starting again",
            "go on",
        ),
        Election::Empty => (
            "all partitions whose log directories are missing lose their records, also if a disk is only not mounted",
            "empty them all, or name the partitions",
        ),
    };
    let risk = partitions.is_empty().then(|| Risk::new(harm, action));
    let plan = plan.destroys("the records that a new leader lacks are lost").with_risks(risk);
    Ok(PartitionPlan { plan, outcomes })
}

async fn elect_unclean<E: Env>(
    client: &Client<E>,
    places: Option<&[Place]>,
) -> Result<Vec<Outcome>, ClientError> {
    let attached = continue_from_store(client, places.unwrap_or_default()).await?;
    let mut outcomes = client.elect(places, true).await?;
    for (place, outcome) in &mut outcomes {
        if attached.contains(place) {
            *outcome = Ok(());
        }
    }
    Ok(outcomes)
}

/// The object store counts as an out-of-sync replica of a tiered partition whose disks are all missing. Returns those of
/// `places` that continue from it.
async fn continue_from_store<E: Env>(
    client: &Client<E>,
    places: &[Place],
) -> Result<Vec<Place>, ClientError> {
    let mut topics: Vec<&str> = places.iter().map(|place| place.0.as_str()).collect();
    topics.sort_unstable();
    topics.dedup();
    let metadata = client.describe_topics(Some(&topics)).await?;
    let enabled = configuration::of_topics(client, &metadata, "remote.storage.enable").await?;
    let mut tiered = places.to_vec();
    tiered.retain(|place| enabled.get(&place.0).is_some_and(|value| value == "true"));
    if tiered.is_empty() {
        return Ok(tiered);
    }
    match health::abandon(client, Some(&tiered)).await {
        Err(ClientError::Unsupported(_) | ClientError::Broker(ErrorCode::UnsupportedVersion, _)) => {
            Ok(Vec::new())
        }
        started => started,
    }
}

async fn start_empty<E: Env>(
    client: &Client<E>,
    places: Option<&[Place]>,
) -> Result<Vec<Outcome>, ClientError> {
    let started = health::abandon(client, places).await?;
    let why = "it does not exist, or is not known to be lost: all its brokers must be running, each without its \
               log directory. Cancel any reassignment of it first";
    let outcome = |place: &Place| match started.contains(place) {
        true => (place.clone(), Ok(())),
        false => (place.clone(), Err(ClientError::Broker(ErrorCode::InvalidRequest, why.into()))),
    };
    Ok(places.unwrap_or(&started).iter().map(outcome).collect())
}
