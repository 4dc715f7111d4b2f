//! Clients register, read and delete schemas at three registries, while registries and brokers crash and are cut off, and the
//! topic is compacted. Every fourth cluster has the older transaction protocol.

mod history;
mod workload;

use std::{sync::Arc, time::Duration};

use futures_util::future::{join, try_join_all};
use ottla_client::{
    Client, ClientError, Security,
    messages::{
        ApiKey,
        generated::update_features::{
            UpdateFeaturesRequest, UpdateFeaturesResponse, request::FeatureUpdateKey,
        },
    },
};
use ottla_core::env::{Env, Network};
use ottla_registry::{Registry, RegistryConfig};
use ottla_sim::{SimEnv, World};

use self::workload::Workload;
use crate::{
    Counts, Scenario,
    cluster::{Processes, broker_config, client, insist},
};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "registry",
    about: "an id always names one schema, and no acknowledged change is lost, while three registries write",
    bugs: &["table/responds-before-reading-back", "table/decides-before-the-barrier"],
    main: |world| Box::pin(main(world)),
};

const FAULTS_LAST: Duration = Duration::from_secs(25);

async fn registry(env: SimEnv, id: usize) {
    let listener = env.network().listen(&format!("r{id}:8081")).await.expect("the port is free");
    let registry: Arc<_> =
        Registry::new(&client(&env, "b", Security::default()), RegistryConfig::default(), None);
    registry.serve(listener, format!("r{id}"), None, Default::default()).await;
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

async fn main(world: World) -> Result<Counts, String> {
    const COMPACTING: [(&str, &str); 4] = [
        ("log.roll.ms", "2000"),
        ("log.cleaner.backoff.ms", "1000"),
        ("log.cleaner.min.cleanable.ratio", "0.01"),
        ("log.cleaner.delete.retention.ms", "8000"),
    ];
    let mut processes = Processes::new(&world);
    (1..=3).for_each(|id| {
        processes.start(format!("b{id}"), move |env| {
            ottla_chaos_run::serve(env, broker_config("b", id, &COMPACTING))
        })
    });
    let env = world.boot("clients");
    let (admin, is_classic) = (client(&env, "b", Security::default()), env.random_u64().is_multiple_of(4));
    insist(&env, "waiting for all brokers", || admin.create_topic("ready", 1, 3, &[])).await?;
    if is_classic {
        insist(&env, "downgrading", || downgrade_transactions(&admin)).await?;
    }
    (1..=3).for_each(|id| processes.start(format!("r{id}"), move |env| registry(env, id)));
    let (workload, end) = (Workload::new(&env), env.now() + FAULTS_LAST);
    let (faults, worked) =
        join(processes.disturb(FAULTS_LAST), try_join_all((0..4).map(|_| workload.run(end)))).await;
    worked?;
    // The fourth instance knows only what compaction has left.
    processes.start("r4".into(), |env| registry(env, 4));
    let mut counts = workload.verify(4).await?;
    counts.extend([("faults", faults), ("older protocol", is_classic.into())]);
    Ok(counts)
}
