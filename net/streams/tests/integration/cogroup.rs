//! Aggregations of several streams into one table.

use ottla_streams::{Builder, Cogroup, Sessions, Windows};

use crate::script::{driver_of, ms, results, write_windows};

/// Appends the values of `words`, and the lengths of those of `keys`, which are keyed by their values.
fn texts(builder: &Builder) -> Cogroup<'_, String, String> {
    let lengths = builder.stream::<String, String>("keys").map(|_, key| (key.clone(), key.len()));
    let words =
        builder.stream::<String, String>("words").cogroup(|all: &mut String, _, word| all.push_str(word));
    words.cogroup(&lengths, |all, _, length| all.push_str(&length.to_string()))
}

#[test]
fn streams_of_different_types_add_to_the_same_row() {
    let builder = Builder::new();
    texts(&builder).aggregate("texts", ">".to_owned()).to("out");
    let mut driver = driver_of(builder);
    assert_eq!(
        results(&mut driver, "words:k=a@0 keys:x=k@1 keys:x=jj@2 words:k=b@3"),
        ["k=>a", "k=>a1", "jj=>2", "k=>a1b"]
    );
    assert_eq!(driver.get("texts", &"k".to_owned()), Ok(Some(">a1b".to_owned())));
}

#[test]
fn a_record_of_either_stream_closes_the_windows_of_both() {
    let builder = Builder::new();
    write_windows(
        &texts(&builder)
            .windowed(Windows::tumbling(ms(10)).grace(std::time::Duration::ZERO).final_results())
            .aggregate("texts", String::new()),
    );
    let mut driver = driver_of(builder);
    assert_eq!(results(&mut driver, "words:k=a@0 keys:x=k@1 keys:x=k@12"), ["k@0..10=a1"]);
    assert_eq!(results(&mut driver, "words:k=late@9 words:k=b@13 words:j=c@20"), ["k@10..20=1b"]);
    assert_eq!(driver.late(), 1);
}

#[test]
fn a_record_of_one_stream_merges_the_sessions_of_another() {
    let builder = Builder::new();
    let sessions = texts(&builder).sessions(Sessions::with_gap(ms(5)).grace(ms(50)));
    write_windows(&sessions.aggregate("texts", String::new(), |all, other| all.push_str(&other)));
    assert_eq!(
        results(&mut driver_of(builder), "words:k=a@0 words:k=b@10 keys:x=k@5"),
        ["k@0..0=a", "k@10..10=b", "k@0..0=-", "k@10..10=-", "k@0..10=ab1"]
    );
}
