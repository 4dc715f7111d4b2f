//! Detects clock skew by comparing the brokers' wall clocks.

/// Returns how far a clock is ahead of the median of all clocks, in milliseconds; `None` without another
/// clock.
///
/// `all_ms` holds all clocks at one instant, including `own_ms`. With an even number of clocks, the middle
/// value farther from `own_ms` is used. In a two-node cluster both nodes therefore see the skew, because
/// neither can know which clock is right.
pub(super) fn ahead_of_median(own_ms: i64, mut all_ms: Vec<i64>) -> Option<i64> {
    if all_ms.len() < 2 {
        return None;
    }
    all_ms.sort_unstable();
    let middle = [all_ms[(all_ms.len() - 1) / 2], all_ms[all_ms.len() / 2]];
    middle.into_iter().map(|median| own_ms.saturating_sub(median)).max_by_key(|ahead| ahead.unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::ahead_of_median;

    #[test]
    fn one_wrong_clock_of_three_is_the_one_that_differs() {
        let all = vec![1_000, 1_003, 9_000];
        let ahead: Vec<_> = all.iter().map(|own| ahead_of_median(*own, all.clone())).collect();
        assert_eq!(ahead, [Some(-3), Some(0), Some(7_997)]);
    }

    #[test]
    fn where_halves_differ_all_see_the_difference() {
        assert_eq!(ahead_of_median(5, vec![5]), None);
        assert_eq!(ahead_of_median(5, vec![9_000, 5]), Some(-8_995));
        assert_eq!(ahead_of_median(9_000, vec![9_000, 5]), Some(8_995));
        assert_eq!(ahead_of_median(5, vec![5, 5, 9_000, 9_000]), Some(-8_995));
        assert_eq!(ahead_of_median(5, vec![5, 5, 5, 9_000]), Some(0));
        assert_eq!(ahead_of_median(i64::MIN, vec![i64::MIN, i64::MAX]), Some(i64::MIN), "no overflow");
    }
}
