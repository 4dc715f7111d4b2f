//! State that was written with another definition is refused, and a damaged file is rebuilt.

use std::time::Duration;

use ottla_streams::{Builder, Data, Json, Sessions, Stream, Topology, Windows};
use serde::{Deserialize, Serialize};

use crate::{
    script::write_windows,
    site::{Site, assert_says},
};

type Input<'b> = Stream<'b, String, String>;

fn topology(add: impl Fn(Input<'_>)) -> Topology {
    let builder = Builder::new();
    add(builder.stream("in"));
    builder.build().unwrap()
}

fn count() -> Topology {
    topology(|input| input.count("n").map_values(|_, count| count.to_string()).to("out"))
}

fn windows(seconds: u64) -> Topology {
    topology(|input| {
        write_windows(
            &input.windowed(Windows::tumbling(Duration::from_secs(seconds)).grace(Duration::ZERO)).count("n"),
        )
    })
}

fn aggregate<A: Data + Default>(add: fn(&mut A), show: fn(&A) -> String) -> Topology {
    topology(|input| {
        input
            .aggregate("n", A::default(), move |all, _, _| add(all))
            .map_values(move |_, all| show(all))
            .to("out")
    })
}

/// A broker on which `old` has processed one record in the directory `a`, and a second record waits.
fn deployed(old: &Topology) -> Site {
    let site = Site::start(&[]);
    let write = || site.produce("in", [(0, "k".into(), "x".into(), 61_000)]);
    site.create("in", 1);
    write();
    site.run_until(old, site.config("a"), 1);
    write();
    site
}

/// The refusal must also leave the state as it was, for a return to `old`.
#[track_caller]
fn assert_refused(old: Topology, new: Topology) {
    let site = deployed(&old);
    for directory in ["a", "fresh", "fresh"] {
        assert_says(
            site.failure(site.instance(&new, site.config(directory))),
            &["the store n was written as", "but is now defined as", "ottla group delete app"],
        );
    }
    let output = site.run_until(&old, site.config("fresh"), 2);
    assert!(output.len() == 2 && output[1].ends_with("=2"), "{output:?}");
}

#[test]
fn another_window_size_is_refused() {
    assert_refused(windows(60), windows(300));
    assert_refused(windows(300), windows(60));
}

#[test]
fn another_type_of_the_same_size_is_refused() {
    assert_refused(count(), aggregate::<f64>(|count| *count += 1.0, f64::to_string));
}

#[test]
fn another_kind_of_store_is_refused() {
    assert_refused(count(), windows(60));
    assert_refused(windows(60), count());
    let sessions = Sessions::with_gap(Duration::from_secs(60)).grace(Duration::ZERO);
    assert_refused(windows(60), topology(|input| write_windows(&input.sessions(sessions).count("n"))));
}

#[test]
fn the_reset_that_a_refusal_names_works() {
    let site = deployed(&windows(60));
    site.failure(site.instance(&windows(300), site.config("a")));
    site.run("group delete app");
    site.runtime.block_on(site.client().delete_topic("app-n-changelog")).unwrap();
    assert_eq!(site.run_until(&windows(300), site.config("a"), 3)[1..], ["k@0..300000=1", "k@0..300000=2"]);
}

#[test]
fn a_json_field_may_be_added_but_not_removed() {
    #[derive(Clone, Default, Serialize, Deserialize)]
    struct Old {
        count: i64,
    }
    #[derive(Clone, Default, Serialize, Deserialize)]
    struct New {
        count: i64,
        note: Option<String>,
    }
    impl Json for Old {}
    impl Json for New {}
    let old = aggregate::<Old>(|old| old.count += 1, |old| old.count.to_string());
    let new = aggregate::<New>(|new| new.count += 1, |new| new.count.to_string());
    for directory in ["a", "fresh"] {
        let site = deployed(&old);
        assert_eq!(site.run_until(&new, site.config(directory), 2), ["k=1", "k=2"]);
        assert_says(
            site.failure(site.instance(&old, site.config("a"))),
            &["the store n was written as", "note"],
        );
    }
}

#[test]
fn a_row_is_refused_if_a_flattened_struct_would_lose_a_field() {
    #[derive(Clone, Default, Serialize, Deserialize)]
    struct Flat<T> {
        #[serde(flatten)]
        inner: T,
    }
    #[derive(Clone, Default, Serialize, Deserialize)]
    struct Old {
        count: Option<i64>,
    }
    #[derive(Clone, Default, Serialize, Deserialize)]
    struct Renamed {
        total: Option<i64>,
    }
    #[derive(Clone, Default, Serialize, Deserialize)]
    struct Aliased {
        #[serde(alias = "count")]
        total: Option<i64>,
    }
    impl Json for Flat<Old> {}
    impl Json for Flat<Renamed> {}
    impl Json for Flat<Aliased> {}
    macro_rules! counting {
        ($type:ty, $field:ident) => {
            aggregate::<(Flat<$type>, i8)>(
                |(all, _)| *all.inner.$field.get_or_insert(0) += 1,
                |(all, _)| all.inner.$field.unwrap().to_string(),
            )
        };
    }
    let site = deployed(&counting!(Old, count));
    let failure = site.failure(site.instance(&counting!(Renamed, total), site.config("a")));
    assert_says(failure, &["stored state cannot be decoded", "the field count"]);
    assert_eq!(site.run_until(&counting!(Aliased, total), site.config("a"), 2), ["k=1", "k=2"]);
}

#[test]
fn an_accepted_change_is_remembered() {
    let (site, unsigned) = (deployed(&count()), aggregate::<u64>(|count| *count += 1, u64::to_string));
    assert_says(site.failure(site.instance(&unsigned, site.config("a"))), &["accept_changed_stores"]);
    let mut config = site.config("a");
    config.accept_changed_stores.insert("n".into());
    assert_eq!(site.run_until(&unsigned, config, 2), ["k=1", "k=2"]);
    for (count, directory) in [(3, "a"), (4, "fresh")] {
        site.write("in", "k=x");
        assert_eq!(
            site.run_until(&unsigned, site.config(directory), count).last(),
            Some(&format!("k={count}"))
        );
    }
}

#[test]
fn a_state_file_with_a_flipped_bit_is_rebuilt_from_the_changelog() {
    let (site, texts) =
        (Site::start(&[]), topology(|input| input.reduce("n", |all, text| all + text).to("out")));
    site.create("in", 1);
    site.write("in", "k=precious");
    site.run_until(&texts, site.config("a"), 1);

    let path = site.dir.path().join("a/0_0.redb");
    let mut file = std::fs::read(&path).unwrap();
    let copies = Vec::from_iter((0..file.len()).filter(|at| file[*at..].starts_with(b"precious")));
    assert!(!copies.is_empty());
    copies.into_iter().for_each(|at| file[at] ^= 1);
    std::fs::write(&path, file).unwrap();

    site.write("in", "k=!");
    assert_eq!(site.run_until(&texts, site.config("a"), 2), ["k=precious", "k=precious!"]);
}
