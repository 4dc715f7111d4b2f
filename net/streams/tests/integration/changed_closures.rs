//! An aggregate of a table stays right when the closures before it change, as in a new version of the application.

use std::sync::{
    Arc,
    atomic::{AtomicI64, Ordering},
};

use ottla_base::record::crc32c;
use ottla_client::Str;
use ottla_streams::{Builder, Sessions, Table, Topology, Windowed, Windows};

use crate::{
    script::{driver_of, ms},
    site::{Site, while_running},
};

#[test]
fn what_a_row_has_added_is_subtracted() {
    for shape in ["plain", "mapped", "joined with itself", "joined with another"] {
        let (builder, version) = (Builder::new(), Arc::new(AtomicI64::new(0)));
        let [of_filter, of_group] = [(); 2].map(|()| {
            let version = version.clone();
            move || version.load(Ordering::Relaxed)
        });
        let (rows, others) = (builder.table::<i64, i64>("rows"), builder.table::<i64, i64>("others"));
        let kept = rows.filter(move |_, row| row % 3 != of_filter());
        let table = match shape {
            "plain" => kept,
            "mapped" => kept.map_values(|_, row| *row),
            "joined with itself" => kept.join(&rows, |row, _| *row),
            _ => kept.left_join(&others, |row, _| *row),
        };
        let groups = table.group_by(move |_, row| (of_group(), *row));
        groups.aggregate("sum", 0i64, |sum, _, row| *sum += row, |sum, _, row| *sum -= row);
        let mut driver = driver_of(builder);
        let mut sums_after = |keys: &[i64], is_deleted: bool| {
            for key in keys {
                driver.pipe("rows", *key, (!is_deleted).then_some(*key), 0).unwrap();
            }
            [0, 1].map(|group| driver.get::<i64, i64>("sum", &group).unwrap().unwrap_or(0))
        };
        assert_eq!(sums_after(&[1, 2, 3, 4, 5, 6], false), [12, 0], "{shape}");
        version.store(1, Ordering::Relaxed);
        assert_eq!(sums_after(&[1, 2, 3], false), [9, 5], "{shape}");
        assert_eq!(sums_after(&[1, 2, 3, 4, 5, 6], true), [0, 0], "{shape}");
    }
}

fn windowed_counts<'b>(builder: &'b Builder, kind: &str) -> Table<'b, Windowed<String>, i64> {
    let input = builder.stream::<String, String>("in");
    match kind {
        "tumbling" => input.windowed(Windows::tumbling(ms(10)).grace(ms(0))).count("counts"),
        "sessions" => input.sessions(Sessions::with_gap(ms(10)).grace(ms(0))).count("counts"),
        _ => {
            input.windowed(Windows::tumbling(ms(10)).grace(ms(0))).count("counts").suppress_for("held", ms(0))
        }
    }
}

#[test]
fn what_a_window_has_added_is_subtracted() {
    for kind in ["tumbling", "sessions", "suppressed"] {
        let (builder, version) = (Builder::new(), Arc::new(AtomicI64::new(0)));
        let group = version.clone();
        let groups =
            windowed_counts(&builder, kind).group_by(move |_, count| (group.load(Ordering::Relaxed), *count));
        groups.reduce("sum", |sum, count| sum + count, |sum, count| sum - count);
        let mut driver = driver_of(builder);
        let mut sums_after = |key: &str, time: i64| {
            driver.pipe("in", key.to_owned(), "x".to_owned(), time).unwrap();
            [0, 1].map(|group| driver.get::<i64, i64>("sum", &group).unwrap().unwrap_or(0))
        };
        assert_eq!([sums_after("a", 1), sums_after("b", 2)], [[1, 0], [2, 0]], "{kind}");
        version.store(1, Ordering::Relaxed);
        assert_eq!([sums_after("a", 3), sums_after("a", 100)], [[1, 2], [1, 3]], "{kind}");
    }
}

/// Writes the number of rows in each group to `out`. Every row is in the same group.
fn rows_in(group: &'static str) -> Topology {
    let builder = Builder::new();
    let groups = builder
        .table::<String, String>("in")
        .stored_as("table")
        .group_by(move |_, row| (group.to_owned(), row.clone()));
    groups.count("rows").map_values(|_, count| count.to_string()).to("out");
    builder.build().unwrap()
}

/// The keys of a changelog's present rows that `group_by` has added.
fn added_rows(site: &Site, changelog: &str) -> Vec<Vec<u8>> {
    let mut rows = std::collections::BTreeMap::new();
    rows.extend(site.records(changelog).into_iter().map(|record| (record.key.unwrap(), record.value)));
    rows.retain(|key, value| key.starts_with(&[0xff; 16]) && value.is_some());
    rows.into_keys().map(Vec::from).collect()
}

#[test]
fn contributions_expire_with_their_windows() {
    let site = Site::start(&[]);
    site.create("in", 1);
    site.produce("in", (0..200).map(|at| (0, "key".into(), "x".into(), at * 10)));
    let builder = Builder::new();
    let groups = windowed_counts(&builder, "tumbling").group_by(|window, count| (window.key.clone(), *count));
    groups.count("windows").map_values(|_, count| count.to_string()).to("out");
    let streams = site.instance(&builder.build().unwrap(), site.config("state"));
    while_running(&streams, "its output", || site.committed("out").pop().filter(|last| last == "key=200"));
    // The marker is left, and the last window's entry with its index.
    while_running(&streams, "the expiry", || {
        (added_rows(&site, "app-counts-changelog").len() == 3).then_some(())
    });
    site.stop(streams);
}

#[test]
fn contributions_are_computed_again_after_a_commit_of_an_earlier_release() {
    const ROWS: usize = 700;
    let site = Site::start(&[]);
    site.create("in", 1);
    let write_rows = || site.produce("in", (0..ROWS).map(|key| (0, key.to_string(), "x".into(), 1)));
    let await_counts = |streams, counts: &[String]| {
        while_running(streams, "its output", || {
            let output = site.committed("out");
            let latest = |count: &String| output.iter().rfind(|other| other[..2] == count[..2]);
            counts.iter().all(|count| latest(count) == Some(count)).then_some(())
        })
    };
    write_rows();
    let first = site.instance(&rows_in("a"), site.config("first"));
    await_counts(&first, &[format!("a={ROWS}")]);
    site.stop(first.clone());

    // Release 0.3.0 would have left a changelog without the entries, and offsets without their note.
    let (client, changelog) = (site.client(), "app-table-changelog");
    let mut entries = added_rows(&site, changelog);
    assert_eq!(entries.len(), ROWS + 1);
    // The marker stays, as after a rollback.
    entries.pop();
    site.delete_keys(changelog, entries);
    let id = site.runtime.block_on(client.describe_topics(Some(&[changelog]))).unwrap().topics[0].topic_id;
    let end = site.records(changelog).last().unwrap().offset + 1;
    let progress = format!("ottla1 1 exact {:x}:{:x}:{end}", crc32c(changelog.as_bytes()), crc32c(&id.0));
    let offsets = [(("in".to_owned(), 0), (ROWS as i64, Str::from(progress)))];
    site.runtime.block_on(client.commit_with_metadata("app", &offsets.into())).unwrap();

    let upgraded = site.instance(&rows_in("a"), site.config("upgraded"));
    while_running(&upgraded, "the backfill", || (added_rows(&site, changelog).len() > ROWS).then_some(()));
    site.stop(upgraded);
    write_rows();
    let changed = site.instance(&rows_in("b"), site.config("upgraded"));
    await_counts(&changed, &["a=0".into(), format!("b={ROWS}")]);
}
