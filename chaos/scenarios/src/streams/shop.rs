//! The scenario `streams`: a shop's orders go through counts, windows, repartitionings, joins and asynchronous calls, and each
//! result has a plain reference function.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::partitioner::partition_of;
use ottla_sim::World;
use ottla_streams::{BoxError, Builder, Calls, JoinWindow, Topology, Windows};

use super::Simulation;
use crate::Scenario;

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "streams",
    about: "a stream processor's counts, windows and joins equal their reference functions",
    bugs: &[
        "streams/commits-store-before-transaction",
        "streams/commits-offsets-apart",
        "streams/keeps-aborted-state",
        "streams/skips-the-changelog",
    ],
    unconverted: Some(|world| Box::pin(simulation(&world).run(world))),
    ..crate::DEFAULT
};

const ORDERS: i64 = 300;
const CUSTOMERS: u64 = 24;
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

fn topology(world: &World) -> Topology {
    let builder = Builder::new();
    let (orders, payments) =
        (builder.stream::<String, i64>("orders"), builder.stream::<String, i64>("payments"));
    let prices = builder.global_table::<i64, i64>("prices");
    let counts = orders.count("counts");
    counts.to("counts");
    let in_windows = orders
        .windowed(Windows::tumbling(millis(WINDOW)).grace(millis(GRACE)).final_results())
        .count("windows");
    in_windows.updates().map(|window, count| ((window.key.clone(), window.start), *count)).to("windows");
    // A fault can delay the orders of one partition for many seconds, so these windows stay open.
    let by_product = orders.key_by(|_, order| order % PRODUCTS);
    let demand = by_product
        .windowed(Windows::tumbling(millis(WINDOW)).grace(Duration::from_secs(3_600)))
        .count("demand");
    demand.updates().map(|window, count| ((window.key, window.start), *count)).to("demand");
    let (world, calls) = (world.clone(), Calls::new(4, Duration::from_secs(60)));
    let receipts = payments.map_values_async("receipts", calls, move |_: String, payment: i64| {
        let world = world.clone();
        async move {
            // The calls end out of order, and take long enough that most crashes interrupt some.
            world.sleep(millis(payment * 37 % 800)).await;
            Ok::<_, BoxError>(receipt(payment))
        }
    });
    receipts.to("receipts");
    let window = JoinWindow::within(millis(PAID_WITHIN)).grace(Duration::from_secs(3_600));
    orders.join(&payments, "paid", window, |order, payment| (*order, *payment)).to("paid");
    let priced = orders.join_global(
        &prices,
        |_, order| Some(order % PRODUCTS),
        |order, price| (order % PRODUCTS, *price),
    );
    priced.map(|_, sale| *sale).reduce("revenue", |sum, price| sum + price).to("revenue");
    let (favourites, stock) =
        (builder.table::<String, i64>("favourites"), builder.table::<i64, i64>("stock"));
    favourites
        .join_by(&stock, "offers", |product| Some(*product), |product, left| (*product, *left))
        .to("offers");
    builder.build().expect("the topology is valid")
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

fn simulation(world: &World) -> Simulation {
    let mut draws = world.draws("shop");
    let mut events = |count: i64| -> Vec<Event> {
        let event = |number| {
            (
                format!("c{}", draws.below(CUSTOMERS)),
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
            *counts.entry(customer).and_modify(|count| *count += 1).or_insert(1i64),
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
    let left: BTreeMap<i64, i64> = stock.iter().map(|(product, left, _)| (*product, *left)).collect();
    let liked: BTreeMap<&String, i64> =
        favourites.iter().map(|(customer, product, _)| (customer, *product)).collect();
    let offers = liked
        .into_iter()
        .filter_map(|(customer, product)| Some((customer.clone(), (product, *left.get(&product)?))));
    Simulation::new(&topology(world))
        .expect_table("offers", offers)
        .input("favourites", favourites)
        .input("stock", stock)
        .partitions(PARTITIONS)
        .expect_records("counts", running_counts)
        .expect_records("windows", closed_windows(&orders))
        .expect_records("paid", paid)
        .expect_table::<i64, i64>("revenue", revenue)
        .expect_table::<(i64, i64), i64>("demand", demand)
        .expect_records(
            "receipts",
            payments.iter().map(|(customer, payment, _)| (customer.clone(), receipt(*payment))),
        )
        .preloaded("prices", (0..PRODUCTS).map(|product| (product, price(product), 0)))
        .input("orders", orders)
        .input("payments", payments)
}
