//! An aggregate of a table stays right when the closures before it change, as in a new version of the application.

use std::sync::{
    Arc,
    atomic::{AtomicI64, Ordering},
};

use ottla_streams::Builder;

use crate::script::driver_of;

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
