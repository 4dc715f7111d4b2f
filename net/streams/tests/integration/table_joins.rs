//! Joins of tables that derive from one input, and of tables that emit their windows late.

use ottla_streams::{Builder, Table, TestDriver, Windowed, Windows};

use crate::{
    script::{driver_of, ms, pipe, results, write_windows},
    site::{assert_says, sorted},
};

#[test]
fn a_join_of_two_views_of_one_table_gives_one_result_for_each_change() {
    for is_stored in [false, true] {
        let builder = Builder::new();
        let rows = builder.table::<String, String>("in");
        let (lower, upper) =
            (rows.map_values(|_, row| row.clone()), rows.map_values(|_, row| row.to_uppercase()));
        let upper = if is_stored { upper.stored_as("upper") } else { upper };
        lower.join(&upper, |lower, upper| lower.clone() + upper).to("out");
        assert_eq!(results(&mut driver_of(builder), "in:k=a@0 in:k=b@1 in:k=-@2"), ["k=aA", "k=bB", "k=-"]);
    }
}

#[test]
fn a_join_of_two_views_of_one_table_is_counted_once() {
    let builder = Builder::new();
    let orders = builder.table::<String, i64>("orders");
    let (net, tax) = (orders.map_values(|_, price| *price), orders.map_values(|_, price| price / 10));
    let gross = net.join(&tax, |net, tax| net + tax).group_by(|_, gross| (0i64, *gross));
    gross.count("rows");
    gross.reduce("sum", |sum, gross| sum + gross, |sum, gross| sum - gross);
    let mut driver = driver_of(builder);
    for (price, expected) in [(Some(100i64), [1, 110]), (Some(200), [1, 220]), (None, [0, 0])] {
        driver.pipe("orders", "a".to_owned(), price, 0).unwrap();
        assert_eq!(
            ["rows", "sum"].map(|store| driver.get::<i64, i64>(store, &0).unwrap()),
            expected.map(Some)
        );
    }
}

#[test]
fn a_row_that_moves_between_two_filters_of_one_table_is_never_in_both() {
    let builder = Builder::new();
    let rows = builder.table::<String, String>("in");
    let (short, long) = (rows.filter(|_, row| row.len() < 2), rows.filter(|_, row| 2 <= row.len()));
    short.outer_join(&long, |short, long| format!("{:?}", (short.is_some(), long.is_some()))).to("out");
    assert_eq!(
        results(&mut driver_of(builder), "in:k=a@0 in:k=aa@1 in:k=a@2 in:k=-@3"),
        ["k=(true, false)", "k=(false, true)", "k=(true, false)", "k=-"]
    );
}

type Counts<'b> = Table<'b, Windowed<String>, i64>;

/// Counts `views` and `clicks` in windows of 60 ms, which are emitted when they close, and joins them with an outer or a left join.
///
/// There is one driver for each way to hold windows back. The store `total` has the sum of the joined rows.
fn final_joins(is_outer: bool) -> [TestDriver; 2] {
    [false, true].map(|is_suppressed| {
        let (builder, windows) = (Builder::new(), Windows::tumbling(ms(60)).grace(std::time::Duration::ZERO));
        let [views, clicks]: [Counts<'_>; 2] = ["views", "clicks"].map(|name| {
            let stream = builder.stream::<String, String>(name);
            match is_suppressed {
                true => stream.windowed(windows).count(name).suppress_until_closed(&format!("{name}-held")),
                false => stream.windowed(windows.final_results()).count(name),
            }
        });
        // The tens are the views, and the ones are the clicks.
        let digits =
            |views: Option<&i64>, clicks: Option<&i64>| 10 * views.unwrap_or(&0) + clicks.unwrap_or(&0);
        let joined = match is_outer {
            true => views.outer_join(&clicks, digits),
            false => views.left_join(&clicks, move |views, clicks| digits(Some(views), clicks)),
        };
        write_windows(&joined);
        joined.group_by(|_, row| (0i64, *row)).reduce("total", |sum, row| sum + row, |sum, row| sum - row);
        driver_of(builder)
    })
}

const FIRST_WINDOW: &str = "views:ad=x@1 views:ad=x@2 clicks:ad=x@3";

#[test]
fn a_join_of_final_results_ends_with_both_sides() {
    for mut driver in [false, true].into_iter().flat_map(final_joins) {
        let output = results(&mut driver, &format!("{FIRST_WINDOW} clicks:ad=x@61 views:ad=x@62"));
        assert_eq!(output.last().unwrap(), "ad@0..60=21", "{output:?}");
        assert_eq!(driver.get("total", &0i64), Ok(Some(21i64)));
    }
}

#[test]
fn a_join_of_final_results_ends_with_both_sides_if_one_is_far_ahead() {
    for (ahead, behind) in [("views", "clicks"), ("clicks", "views")] {
        for mut driver in [false, true].into_iter().flat_map(final_joins) {
            pipe(&mut driver, FIRST_WINDOW).unwrap();
            (1..=20).for_each(|n| pipe(&mut driver, &format!("{ahead}:other=x@{}", n * 1_000)).unwrap());
            let mut output = results(&mut driver, &format!("{behind}:ad=x@61"));
            output.retain(|row| row.starts_with("ad@"));
            assert_eq!(output.last().unwrap(), "ad@0..60=21", "{ahead} ahead: {output:?}");
            // Each of the 19 closed windows of the other key has one record of the side that is ahead.
            let total = driver.get::<i64, i64>("total", &0).unwrap().unwrap();
            assert!(
                if ahead == "views" { total == 21 + 190 } else { [21, 21 + 19].contains(&total) },
                "{total}"
            );
        }
    }
}

#[test]
fn a_join_does_not_see_a_final_result_before_its_window_closes() {
    let (builder, windows) = (Builder::new(), Windows::tumbling(ms(10)).grace(std::time::Duration::ZERO));
    let input = builder.stream::<String, String>("in");
    let closed = input.windowed(windows.final_results()).count("closed");
    write_windows(&input.windowed(windows).count("open").left_join(&closed, |_, closed| closed.is_some()));
    let mut driver = driver_of(builder);
    assert_eq!(results(&mut driver, "in:k=x@1 in:k=x@2"), ["k@0..10=false"; 2]);
    assert_eq!(sorted(results(&mut driver, "in:k=x@11")), ["k@0..10=true", "k@10..20=false"]);
}

#[test]
fn a_versioned_table_cannot_be_repartitioned() {
    let builder = Builder::new();
    builder.table::<String, String>("in").versioned("versions", ms(10)).repartition("moved", None);
    assert_says(builder.build().unwrap_err().to_string(), &["call `versioned` after `repartition`"]);
}

#[test]
fn a_repartitioned_table_has_the_rows_and_deletions_of_its_input() {
    let builder = Builder::new();
    let moved = builder.table::<String, String>("left").repartition("moved", Some(3));
    moved.join(&builder.table::<String, String>("right"), |left, right| left.clone() + right).to("out");
    moved.group_by(|_, row| (0i64, row.clone())).count("rows");
    let mut driver = driver_of(builder);
    assert_eq!(
        results(&mut driver, "right:k=x@0 left:k=a@1 left:j=a@1 left:k=b@2 left:k=-@3"),
        ["k=ax", "k=bx", "k=-"]
    );
    assert_eq!(driver.get("rows", &0i64), Ok(Some(1i64)));
}
