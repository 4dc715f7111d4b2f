//! Clients register, read and delete schemas at several registries, which store them in one compacted topic.

mod changes;
mod history;
mod records;
mod removal;
mod requests;
mod workload;

use std::time::Duration;

use futures_util::future::{try_join, try_join_all};
use ottla_chaos_plan::{Fault, Plan};
use ottla_chaos_run::run::scenario::{Control, TopicChecks};
use ottla_client::{
    Client, ClientError,
    messages::{
        ApiKey,
        generated::update_features::{
            UpdateFeaturesRequest, UpdateFeaturesResponse, request::FeatureUpdateKey,
        },
    },
};
use ottla_core::env::{Env, Network};
use ottla_registry::{Registry, RegistryConfig};
use ottla_sim::SimEnv;

use self::{records::Records, requests::Registries};
use crate::{
    Feature, Scenario, Settings,
    cluster::{client_of, create_topic, insist, wait_for_brokers},
    faults,
    features::Features,
};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "registry",
    about: "an id always names one schema, and no acknowledged change is lost, while several registries write",
    bugs: &["table/responds-before-reading-back", "table/decides-before-the-barrier"],
    features: &[
        Feature::of("clients", &["2", "4", "4"], "The number of clients that work at once"),
        Feature::flag("compaction", "The registry's topic is compacted all the time, and tombstones expire"),
        Feature::flag("contexts", "Some subjects are in a second context, which has ids of its own"),
        Feature::flag(
            "deletions",
            "Subjects and versions are deleted, softly and permanently, and registered again",
        ),
        Feature::of(
            "removal",
            &["none", "request", "tombstone"],
            "How the newest schema is removed before the registries load their topic again",
        ),
        Feature::flag("conflicts", "Two registries get schemas for one subject that are not compatible"),
        Feature::flag("references", "A schema gets a reference while that reference is deleted"),
        Feature::flag("settings", "Subjects get a mode or a compatibility level, which must then hold"),
        Feature::flag("imports", "Two registries import different schemas under one id"),
        Feature::of(
            "records",
            &["none", "none", "avro", "protobuf", "json"],
            "Serializers write records of this format, brokers validate their ids, and a deserializer reads them",
        ),
        Feature::of(
            "creates_topic",
            &["false", "false", "true"],
            "The registries create their topic themselves",
        ),
        Feature::of(
            "older_protocol",
            &["false", "false", "false", "true"],
            "The cluster has `transaction.version` 1",
        ),
    ],
    processes: &[1, 2, 3, 3, 3],
    apis: &[
        ApiKey::Produce,
        ApiKey::Produce,
        ApiKey::Fetch,
        ApiKey::EndTxn,
        ApiKey::EndTxn,
        ApiKey::InitProducerId,
        ApiKey::ListOffsets,
        ApiKey::WriteTxnMarkers,
    ],
    takes,
    settings,
    main: |run| Box::pin(main(run)),
    ..crate::DEFAULT
};

const TOPIC: &str = "_schemas";
/// How long the clients work after the faults. Every response must be current then.
const CALM_WORK: Duration = Duration::from_secs(1);

fn takes(plan: &Plan, fault: &Fault) -> bool {
    // A topic that is created while a broker is away has fewer replicas.
    let is_excluded = plan.is_on("creates_topic") && faults::loses_replicas(fault)
        || plan.is_on("older_protocol") && faults::delays_markers(fault);
    faults::is_ordinary(fault) && !is_excluded
}

fn settings(plan: &Plan) -> Settings {
    let compacting = [
        ("log.roll.ms", "2000"),
        ("log.cleaner.min.cleanable.ratio", "0.01"),
        ("log.cleaner.delete.retention.ms", "6000"),
    ];
    let resting = [("log.cleaner.max.compaction.lag.ms", "3600000")];
    let chosen = if plan.is_on("compaction") { &compacting[..] } else { &resting[..] };
    chosen.iter().map(|(name, value)| (*name, value.to_string())).collect()
}

async fn registry(run: Control, env: SimEnv, host: String) -> Result<(), String> {
    let listener = env.network().listen(&format!("{host}:8081")).await.map_err(|e| e.to_string())?;
    let registry = Registry::new(&client_of(&run, &env, run.brokers()), RegistryConfig::default(), None);
    registry.serve(listener, host, None, Default::default()).await;
    Ok(())
}

fn start_registries(run: &Control) {
    for node in run.processes() {
        let (own, host) = (run.clone(), run.plan().host(node));
        run.start(node, move |env| registry(own.clone(), env, host.clone()));
    }
}

async fn downgrade_transactions(admin: &Client<SimEnv>) -> Result<(), ClientError> {
    const SAFE_DOWNGRADE: i8 = 2;
    let update = FeatureUpdateKey {
        feature: "transaction.version".into(),
        max_version_level: 1,
        upgrade_type: SAFE_DOWNGRADE,
        ..Default::default()
    };
    let response: UpdateFeaturesResponse = admin
        .call(
            ApiKey::UpdateFeatures,
            &UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() },
        )
        .await?;
    ottla_client::check(response.error_code, response.error_message.as_ref())
}

async fn main(run: Control) -> Result<(), String> {
    let (env, plan) = (run.env(), run.plan());
    let admin = client_of(&run, env, run.brokers());
    run.check_topic(TOPIC, TopicChecks::Log);
    wait_for_brokers(&run, &admin).await?;
    if !plan.is_on("creates_topic") {
        create_topic(&admin, TOPIC, (1, plan.replicas()), &[("cleanup.policy", "compact")]).await?;
    }
    if plan.is_on("older_protocol") {
        insist(env, "downgrading", || downgrade_transactions(&admin)).await?;
    }
    start_registries(&run);
    let registries = Registries::new(&run);
    let records = Records::create(&run, &admin, &registries).await?;
    let work = async |goes_on: &dyn Fn() -> bool| {
        let clients = (0..plan.number("clients")).map(|_| workload::run(&registries, goes_on));
        try_join(try_join_all(clients), records.exchange(goes_on)).await.map(drop)
    };
    work(&|| run.has_faults()).await?;
    run.heal().await;
    workload::verify(&registries).await?;
    let end = env.now() + CALM_WORK;
    registries.require_current(true);
    work(&|| env.now() < end).await?;
    registries.require_current(false);
    removal::remove_newest(&registries, &admin).await?;
    run.restart().await;
    // These know only what compaction has left.
    start_registries(&run);
    env.sleep(Duration::from_millis(100)).await;
    workload::verify(&registries).await?;
    records.verify().await
}
