//! Each rule with a history that breaks it, and with a similar one that is allowed.

use super::*;

const RULES: Rules = Rules {
    lock: ms(1_000),
    delivery_limit: 3,
    backoff: ms(200),
    has_dead_letters: true,
    may_lose: false,
    may_reset_again: false,
    is_ordered: false,
    blocks_on_failure: false,
    may_compact: false,
};
const OWED: RequiredRecord = RequiredRecord { place: Place { partition: 0, offset: 0 }, digest: 0 };

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// A delivery of offset 0 at this time, whose acknowledgements are each confirmed after 10 ms.
fn delivery(at: u64, count: i16, given: &[(Kind, u64)]) -> Delivery {
    let confirmed = |&(kind, at): &(Kind, u64)| Acknowledgement {
        kind,
        asked: ms(at),
        outcome: Outcome::Confirmed(ms(at + 10)),
    };
    Delivery {
        count,
        requested: ms(at),
        received: ms(at + 10),
        origin: Origin { memory: Some(1), ..Origin::default() },
        acknowledgements: given.iter().map(confirmed).collect(),
        ..Delivery::default()
    }
}

fn with_outcome(mut delivery: Delivery, outcome: Outcome) -> Delivery {
    delivery.acknowledgements.iter_mut().for_each(|given| given.outcome = outcome);
    delivery
}

fn reloaded(delivery: Delivery) -> Delivery {
    Delivery { origin: Origin { memory: Some(2), ..delivery.origin }, ..delivery }
}

fn ids(found: Vec<crate::Violation>) -> String {
    found.iter().filter_map(|text| text.split(':').next()).collect::<Vec<_>>().join(", ")
}

#[test]
fn deliveries_are_checked_alone_and_in_pairs() {
    use Kind::{Accept, Release, Renew};
    let (accepted, again) = (delivery(0, 1, &[(Accept, 50)]), reloaded(delivery(100, 1, &[])));
    let outdated = Origin { is_outdated: true, ..again.origin };
    let cases = [
        ("RETURNED", vec![accepted.clone(), again.clone()]),
        ("", vec![with_outcome(accepted.clone(), Outcome::Unknown), again.clone()]),
        ("", vec![accepted.clone(), Delivery { origin: outdated, ..again.clone() }]),
        ("", vec![accepted.clone(), Delivery { is_after_reset: true, ..again.clone() }]),
        ("WRONG COUNT", vec![delivery(0, 4, &[])]),
        ("WRONG COUNT", vec![delivery(0, 1, &[]), delivery(2_000, 1, &[])]),
        ("WRONG COUNT", vec![delivery(0, 2, &[]), again.clone()]),
        ("WRONG COUNT", vec![delivery(0, 1, &[(Release, 50)]), again.clone()]),
        ("", vec![delivery(0, 1, &[]), again.clone()]),
        ("TWO HOLDERS", vec![delivery(0, 1, &[(Accept, 500)]), delivery(100, 2, &[])]),
        ("", vec![delivery(0, 1, &[(Accept, 1_500)]), delivery(1_100, 2, &[])]),
        ("TWO HOLDERS", vec![delivery(0, 1, &[(Renew, 800), (Accept, 1_500)]), delivery(1_100, 2, &[])]),
        ("", vec![delivery(0, 1, &[]), delivery(100, 2, &[])]),
        ("NOT DUE", vec![delivery(0, 1, &[(Release, 50)]), delivery(100, 2, &[])]),
        ("", vec![delivery(0, 1, &[(Release, 50)]), delivery(210, 2, &[])]),
        ("NOT DUE", vec![Delivery { early_by: ms(1), ..accepted.clone() }]),
        ("", vec![Delivery { early_by: ms(1), ..delivery(0, 2, &[]) }]),
        ("DELETED", vec![Delivery { origin: Origin { log_start: 1, ..outdated }, ..accepted.clone() }]),
    ];
    for (expected, history) in cases {
        assert_eq!(ids(check_deliveries(&history, &RULES)), expected, "{history:#?}");
    }
    assert_eq!(ids(check_deliveries(&[accepted, again], &Rules { may_lose: true, ..RULES })), "");
}

#[test]
fn a_finished_record_needs_an_acceptance_a_letter_or_its_limit() {
    let evidence = Evidence { started: [(0, ms(0))].into(), finished: [OWED].into(), ..Evidence::default() };
    let exhausted = Evidence { counts: [(OWED.place, 3)].into(), ..evidence.clone() };
    let letter = DeadLetter { place: OWED.place, contents: Some(0) };
    let check = |history: &[Delivery], evidence: &Evidence, letters: &[DeadLetter], has_dead_letters| {
        let ending = Ending { letters: letters.to_vec(), ..Ending::default() };
        ids(check_completion(history, evidence, &ending, &Rules { has_dead_letters, ..RULES }))
    };
    let [accepted, rejected] = [Kind::Accept, Kind::Reject].map(|kind| [delivery(0, 1, &[(kind, 50)])]);
    assert_eq!(check(&[], &evidence, &[], false), "UNPROCESSED");
    let early = Evidence { counts: [(OWED.place, 2)].into(), ..evidence.clone() };
    assert_eq!(check(&[], &early, &[], false), "UNPROCESSED");
    assert_eq!(check(&[], &exhausted, &[], false), "");
    assert_eq!(check(&[], &exhausted, &[], true), "UNPROCESSED");
    assert_eq!(check(&[], &exhausted, &[letter], true), "");
    assert_eq!(check(&accepted.clone().map(|d| with_outcome(d, Outcome::Unknown)), &evidence, &[], true), "");
    assert_eq!(
        check(&accepted.clone().map(|d| with_outcome(d, Outcome::Refused)), &evidence, &[], true),
        "UNPROCESSED"
    );
    assert_eq!(check(&rejected, &evidence, &[], false), "");
    assert_eq!(check(&rejected, &evidence, &[], true), "UNPROCESSED");
    assert_eq!(check(&rejected, &evidence, &[letter], true), "");
    assert_eq!(
        check(&rejected, &evidence, &[DeadLetter { contents: Some(1), ..letter }], true),
        "WRONG LETTER"
    );
    assert_eq!(check(&accepted, &evidence, &[letter], true), "WRONG LETTER");
    assert_eq!(check(&accepted, &Evidence::default(), &[], true), "NO START");
}

#[test]
fn a_record_without_a_readable_due_time_needs_only_its_letter() {
    let evidence = Evidence { started: [(0, ms(0))].into(), finished: [OWED].into(), ..Evidence::default() };
    let check = |contents: Option<u64>| {
        let letters = Vec::from_iter(
            contents.map(|contents| DeadLetter { place: OWED.place, contents: Some(contents) }),
        );
        let ending = Ending { letters, unreadable_due_times: [(OWED.digest, 7)].into(), ..Ending::default() };
        String::from_iter(completion::check(&[], &evidence, &ending, &RULES).into_iter().map(String::from))
    };
    assert_eq!(check(Some(7)), "");
    assert!(check(Some(8)).starts_with("WRONG LETTER"));
    assert!(check(None).starts_with("UNPROCESSED"));
}

#[test]
fn the_final_position_is_recounted() {
    let second = RequiredRecord { place: Place { partition: 0, offset: 1 }, digest: 0 };
    let history = [delivery(0, 1, &[(Kind::Accept, 50)])];
    let check = |start, lag, removed: Option<i64>, was_reset| {
        let gone = removed.map(|_| second);
        let evidence = Evidence {
            started: [(0, ms(0))].into(),
            removed: gone.into_iter().collect(),
            ..Evidence::default()
        };
        let position = Position { start: Some(start), lag, end: 2..=2, removed: removed.unwrap_or(0) };
        let records = if gone.is_some() { Vec::new() } else { vec![OWED, second] };
        let ending = Ending {
            unreadable_due_times: Default::default(),
            positions: [(0, position)].into(),
            records,
            letters: Vec::new(),
            was_reset,
        };
        ids(check_completion(&history, &evidence, &ending, &RULES))
    };
    assert_eq!(check(0, Some(1), None, false), "");
    for lag in [None, Some(0), Some(2)] {
        assert_eq!(check(0, lag, None, false), "WRONG LAG");
    }
    assert_eq!(check(1, Some(1), None, false), "");
    assert_eq!(check(1, Some(1), None, true), "UNPROCESSED");
    assert_eq!(check(2, Some(0), None, false), "UNPROCESSED");
    assert_eq!(check(2, Some(0), Some(1), false), "");
    assert_eq!(check(2, Some(0), Some(0), false), "UNCOUNTED");
}

#[test]
fn a_key_has_one_record_in_flight_and_never_goes_back() {
    let rules = Rules { is_ordered: true, blocks_on_failure: true, ..RULES };
    let first = |at, given: &[(Kind, u64)]| Delivery { key: Some(7), ..delivery(at, 1, given) };
    let second = |at| Delivery { place: Place { partition: 0, offset: 1 }, ..first(at, &[]) };
    let check = |history: [Delivery; 2]| ids(check_deliveries(&history, &rules));
    assert_eq!(check([first(0, &[(Kind::Accept, 50)]), second(60)]), "");
    assert_eq!(check([first(0, &[(Kind::Accept, 50)]), second(20)]), "KEY ORDER");
    assert_eq!(check([first(0, &[(Kind::Accept, 50)]), Delivery { key: Some(8), ..second(20) }]), "");
    let outdated = Origin { is_outdated: true, ..Origin::default() };
    assert_eq!(check([second(0), Delivery { origin: outdated, ..first(20, &[]) }]), "KEY ORDER");
    let rejected = first(0, &[(Kind::Reject, 50)]);
    assert_eq!(check([rejected.clone(), second(100)]), "KEY ORDER");
    assert_eq!(check([Delivery { resolved_at: Some(ms(80)), ..rejected }, second(100)]), "");
}
