//! The scenario `streams`: a shop's orders go through counts, windows, repartitionings, joins and asynchronous calls, and each
//! result has a plain reference function.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_chaos_plan::{File, Plan, Step};
use ottla_chaos_run::run::scenario::Control;
use ottla_client::{messages::ApiKey, partitioner::partition_of};
use ottla_core::collect::CollectTree;
use ottla_streams::{
    BoxError, Builder, Calls, Guarantee, JoinWindow, OnBadRecord, Streams, Topology, Windows,
};
use parking_lot::Mutex;

use super::{Query, Simulation};
use crate::{Feature, Scenario, Settings, features::Features};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "streams",
    about: "a stream processor's counts, windows and joins equal their reference functions",
    bugs: &[
        "streams/commits-store-before-transaction",
        "streams/commits-offsets-apart",
        "streams/keeps-aborted-state",
        "streams/skips-the-changelog",
    ],
    features: &[
        Feature::of("windows", COSTLY, "Orders are counted in windows, which close"),
        Feature::of(
            "repartitions",
            EVEN,
            "Orders get other keys, for windows and for a join with a global table",
        ),
        Feature::of("joins", COSTLY, "Orders are joined with payments"),
        Feature::of("tables", COSTLY, "Two tables are joined by a foreign key"),
        Feature::of("calls", COSTLY, "Each payment needs an asynchronous call"),
        Feature::of("bad_records", COSTLY, "Some refunds fail, and go to a dead-letter topic"),
        Feature::of("queries", EVEN, "Each instance's counts are queried all the time"),
        Feature::of(
            "guarantee",
            &["exactly", "exactly", "exactly", "exactly", "exactly", "at_least"],
            "Exactly once, or at least once. Then only the results that a repeated record does not change are compared.",
        ),
        Feature::of("storage", &["disk", "disk", "mixed", "memory"], "Where the instances have their state"),
        Feature::of("small_cache", EVEN, "The cache is so small that stores read from their files"),
        Feature::of("standbys", &["0", "1"], "`group.streams.num.standby.replicas`"),
        Feature::of(
            "slow_commits",
            EVEN,
            "Commits are up to 2.4 s apart, so most faults meet uncommitted work",
        ),
        Feature::of("evictions", EVEN, "Instances lose their sessions, survive that, and join again"),
        Feature::flag("rebalances", "Instances stop and return, some without their disk"),
    ],
    processes: &[1, 2, 3, 3, 3],
    seconds: 12,
    apis: &[
        ApiKey::Produce,
        ApiKey::EndTxn,
        ApiKey::EndTxn,
        ApiKey::TxnOffsetCommit,
        ApiKey::InitProducerId,
        ApiKey::OffsetFetch,
        ApiKey::StreamsGroupHeartbeat,
    ],
    steps: &[Step::Write(File::Other), Step::Sync(File::Other), Step::Synced(File::Other)],
    settings,
    main: |run| Box::pin(simulation(&run).run(run)),
    ..crate::DEFAULT
};

/// The values of a feature that every other seed has.
const EVEN: &[&str] = &["false", "true"];
/// The same for one in four. Each further topic makes a run slower.
const COSTLY: &[&str] = &["false", "false", "false", "true"];
const ORDERS: i64 = 160;
const CUSTOMERS: u64 = 16;
const PRODUCTS: i64 = 5;
const PARTITIONS: u16 = 2;
const WINDOW: i64 = 200;
const GRACE: i64 = 50;
const PAID_WITHIN: i64 = 100;

/// A customer, a number and a time.
type Event = (String, i64, i64);

fn millis(time: i64) -> Duration {
    Duration::from_millis(time as u64)
}

fn settings(plan: &Plan) -> Settings {
    [
        ("group.streams.num.standby.replicas", plan.word("standbys")),
        ("group.streams.session.timeout.ms", "3000"),
        ("group.streams.heartbeat.interval.ms", "500"),
        ("group.streams.initial.rebalance.delay.ms", "500"),
        ("log.roll.ms", "10000"),
        ("log.cleaner.backoff.ms", "2000"),
        // Records have times of their own, which may be long ago.
        ("log.cleaner.max.compaction.lag.ms", "9223372036854775807"),
        ("log.cleaner.delete.retention.ms", "86400000"),
        ("log.cleaner.min.cleanable.ratio", "0.01"),
    ]
    .map(|(name, value)| (name, value.to_owned()))
    .into()
}

fn topology(run: &Control) -> Topology {
    let (builder, plan) = (Builder::new(), run.plan());
    let orders = builder.stream::<String, i64>("orders");
    orders.to("copies");
    orders.count("counts").to("counts");
    if plan.is_on("windows") {
        let in_windows = orders
            .windowed(Windows::tumbling(millis(WINDOW)).grace(millis(GRACE)).final_results())
            .count("windows");
        in_windows.updates().map(|window, count| ((window.key.clone(), window.start), *count)).to("windows");
    }
    if plan.is_on("repartitions") {
        // A fault can delay the orders of one partition for many seconds, so these windows stay open.
        let by_product = orders.key_by(|_, order| order % PRODUCTS);
        let demand = by_product
            .windowed(Windows::tumbling(millis(WINDOW)).grace(Duration::from_secs(3_600)))
            .count("demand");
        demand.updates().map(|window, count| ((window.key, window.start), *count)).to("demand");
        let prices = builder.global_table::<i64, i64>("prices");
        let priced = orders.join_global(
            &prices,
            |_, order| Some(order % PRODUCTS),
            |order, price| (order % PRODUCTS, *price),
        );
        priced.map(|_, sale| *sale).reduce("revenue", |sum, price| sum + price).to("revenue");
    }
    if plan.is_on("calls") || plan.is_on("joins") {
        let payments = builder.stream::<String, i64>("payments");
        if plan.is_on("calls") {
            let (world, calls) = (run.world().clone(), Calls::new(4, Duration::from_secs(60)));
            let receipts = payments.map_values_async("receipts", calls, move |_: String, payment: i64| {
                let world = world.clone();
                async move {
                    // The calls end out of order, and take long enough that most crashes interrupt some.
                    world.sleep(millis(payment * 37 % 800)).await;
                    Ok::<_, BoxError>(receipt(payment))
                }
            });
            receipts.to("receipts");
            if plan.word("guarantee") != "exactly" {
                // A store behind the queue of calls. A customer's receipts ascend, so it can ignore those that are repeated.
                let number = |(latest, count): &mut (i64, i64), _: &String, receipt: &i64| {
                    if *latest < *receipt {
                        (*latest, *count) = (*receipt, *count + 1);
                    }
                };
                receipts.aggregate("numbered", (0i64, 0i64), number).to("numbered");
            }
        }
        if plan.is_on("joins") {
            let window = JoinWindow::within(millis(PAID_WITHIN)).grace(Duration::from_secs(3_600));
            orders.join(&payments, "paid", window, |order, payment| (*order, *payment)).to("paid");
        }
    }
    if plan.is_on("tables") {
        let (favourites, stock) =
            (builder.table::<String, i64>("favourites"), builder.table::<i64, i64>("stock"));
        favourites
            .join_by(&stock, "offers", |product| Some(*product), |product, left| (*product, *left))
            .to("offers");
    }
    if plan.is_on("bad_records") {
        let check =
            |_: &String, refund: &i64| if is_bad(*refund) { Err("it is too high") } else { Ok(*refund) };
        builder.stream::<String, i64>("refunds").try_map_values(check).to("refunded");
    }
    builder.build().expect("the topology is valid")
}

fn is_bad(refund: i64) -> bool {
    refund % 7 == 3
}

/// Queries each customer's count in turn. At one instance it never falls, and never exceeds the customer's orders.
fn query(run: &Control, totals: BTreeMap<String, i64>) -> Query {
    let (run, totals) = (run.clone(), Arc::new(totals));
    let seen = Arc::<Mutex<BTreeMap<(String, String), i64>>>::default();
    Arc::new(move |streams: Streams, host: String| {
        let (run, totals, seen) = (run.clone(), totals.clone(), seen.clone());
        Box::pin(async move {
            for (customer, total) in totals.iter().cycle() {
                run.world().sleep(Duration::from_millis(30)).await;
                let Ok(count) = streams.get::<String, i64>("counts", customer).await else { continue };
                let count = count.unwrap_or(0);
                let earlier = seen.lock().insert((host.clone(), customer.clone()), count).unwrap_or(0);
                if count != earlier {
                    run.note(&host, format_args!("responds that {customer} has {count} orders"));
                }
                if count < earlier || *total < count {
                    run.fail(format!(
                        "STREAMS-2: {host} counts {count} orders of {customer}, who has {total}, and it has counted {earlier}"
                    ));
                }
                run.count("queries", 1);
            }
        })
    })
}

fn price(product: i64) -> i64 {
    10 + product * product
}

fn receipt(payment: i64) -> i64 {
    1_000 + payment
}

/// The closed windows of each partition, without the orders that came too late for theirs.
fn closed_windows(orders: &[Event]) -> Vec<((String, i64), i64)> {
    let partition = |customer: &str| partition_of(customer.as_bytes(), PARTITIONS.into()) as usize;
    let (mut latest, mut counts) = ([0; PARTITIONS as usize], BTreeMap::new());
    for (customer, _, time) in orders {
        let (now, start) = (&mut latest[partition(customer)], time / WINDOW * WINDOW);
        *now = *time.max(now);
        if *now < start + WINDOW + GRACE {
            *counts.entry((customer.clone(), start)).or_default() += 1;
        }
    }
    counts
        .into_iter()
        .filter(|((customer, start), _)| start + WINDOW + GRACE <= latest[partition(customer)])
        .collect()
}

fn simulation(run: &Control) -> Simulation {
    let (plan, mut draws) = (run.plan(), run.world().draws("shop"));
    let mut events = |count: i64| -> Vec<Event> {
        let event = |number| {
            (
                format!("customer-{}", draws.below(CUSTOMERS)),
                number,
                number * 10 * ORDERS / count + draws.below(120) as i64,
            )
        };
        (0..count).map(event).collect()
    };
    let (orders, payments) = (events(ORDERS), events(ORDERS / 2));
    let (mut counts, mut revenue, mut paid) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    let (mut running_counts, mut demand) = (Vec::new(), BTreeMap::new());
    for (customer, order, time) in &orders {
        running_counts.push((
            customer.clone(),
            *counts.entry(customer.clone()).and_modify(|count| *count += 1).or_insert(1i64),
        ));
        *revenue.entry(order % PRODUCTS).or_default() += price(order % PRODUCTS);
        *demand.entry((order % PRODUCTS, time / WINDOW * WINDOW)).or_default() += 1;
        let matches = payments
            .iter()
            .filter(|payment| payment.0 == *customer && (payment.2 - time).abs() <= PAID_WITHIN);
        paid.extend(matches.map(|payment| (customer.clone(), (*order, payment.1))));
    }
    // Each change is written twice, and the later products are never in stock.
    let favourites: Vec<Event> = payments
        .iter()
        .flat_map(|(customer, number, time)| vec![(customer.clone(), number % (2 * PRODUCTS), *time); 2])
        .collect();
    let stock: Vec<(i64, i64, i64)> =
        orders.iter().step_by(7).map(|(_, order, time)| (order % PRODUCTS, *order, *time)).collect();
    let left: BTreeMap<i64, i64> = stock.iter().map(|(product, left, _)| (*product, *left)).collect_tree();
    let liked: BTreeMap<&String, i64> =
        favourites.iter().map(|(customer, product, _)| (customer, *product)).collect_tree();
    let offers: Vec<_> = liked
        .into_iter()
        .filter_map(|(customer, product)| Some((customer.clone(), (product, *left.get(&product)?))))
        .collect();
    let pairs = |events: &[Event]| {
        Vec::from_iter(events.iter().map(|(customer, number, _)| (customer.clone(), *number)))
    };
    let mut all = Simulation::new(&topology(run))
        .partitions(PARTITIONS)
        .faults_last(Duration::from_secs(plan.seconds.saturating_sub(2)))
        .input("orders", orders.clone())
        .expect_records("copies", pairs(&orders))
        .expect_records("counts", running_counts);
    if plan.is_on("windows") {
        all = all.expect_records("windows", closed_windows(&orders));
    }
    if plan.is_on("repartitions") {
        all = all
            .preloaded("prices", (0..PRODUCTS).map(|product| (product, price(product), 0)))
            .expect_table::<i64, i64>("revenue", revenue)
            .expect_table::<(i64, i64), i64>("demand", demand);
    }
    if plan.is_on("calls") || plan.is_on("joins") {
        all = all.input("payments", payments.clone());
    }
    if plan.is_on("calls") {
        let receipts = payments.iter().map(|(customer, payment, _)| (customer.clone(), receipt(*payment)));
        all = all.expect_records("receipts", receipts.clone());
        if plan.word("guarantee") != "exactly" {
            let mut issued = BTreeMap::<String, i64>::new();
            let numbered = receipts.map(|(customer, receipt)| {
                let count = *issued.entry(customer.clone()).and_modify(|count| *count += 1).or_insert(1);
                (customer, (receipt, count))
            });
            all = all.expect_records("numbered", numbered);
        }
    }
    if plan.is_on("joins") {
        all = all.expect_records("paid", paid);
    }
    if plan.is_on("tables") {
        all = all.input("favourites", favourites).input("stock", stock).expect_table("offers", offers);
    }
    if plan.is_on("bad_records") {
        let refunds = &payments[..payments.len() / 2];
        let (bad, good): (Vec<_>, Vec<_>) =
            pairs(refunds).into_iter().partition(|(_, refund)| is_bad(*refund));
        all = all
            .input("refunds", refunds.to_vec())
            .expect_records("refunded", good)
            .expect_records("rejected", bad);
    }
    let (is_exact, has_dead_letters) = (plan.word("guarantee") == "exactly", plan.is_on("bad_records"));
    if !is_exact {
        all.expectations.retain(|expected| {
            ["copies", "receipts", "numbered", "refunded", "rejected"].contains(&&*expected.topic)
        });
        all.expectations.iter_mut().for_each(|expected| expected.may_repeat = true);
    } else if plan.is_on("queries") {
        all.query = Some(query(run, counts));
    }
    all.configure(move |config| {
        config.guarantee = if is_exact { Guarantee::ExactlyOnce } else { Guarantee::AtLeastOnce };
        if has_dead_letters {
            config.on_bad_record = OnBadRecord::DeadLetter("rejected".into());
        }
    })
}
