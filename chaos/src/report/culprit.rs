//! What the sentence of a violation is about.

use ottla_chaos_run::TOPIC;

/// The partition and the record that a violation is about, as far as its sentence names them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Culprit {
    /// The topic, if the sentence names one.
    pub topic: Option<String>,
    /// The partition.
    pub partition: Option<i32>,
    /// The record's offset.
    pub offset: Option<i64>,
    /// The node.
    pub node: Option<i64>,
}

impl Culprit {
    /// Reads the sentence of a run with these topics.
    pub fn of(violation: &str, topics: &[&str]) -> Culprit {
        let after = |name| number_after(violation, name);
        let named = words(violation)
            .flat_map(|word| word.split(['/', '"']))
            .filter_map(|word| word.rsplit_once('-'))
            .find(|(topic, _)| topics.contains(topic));
        // These count partitions of the topics of transactions.
        let is_of_transactions = violation.starts_with("COPIED") || violation.starts_with("TWICE");
        let numbered = after("partition").and_then(|p| p.try_into().ok()).filter(|_| !is_of_transactions);
        let partition = named.and_then(|(_, index)| index.parse().ok()).or(numbered);
        Culprit {
            topic: named.map(|(topic, _)| topic.to_owned()),
            partition,
            offset: after("offset")
                .or_else(|| violation.split_once("base: Offset(")?.1.split(')').next()?.parse().ok()),
            node: after("node"),
        }
    }

    /// The topic, which is that of the producers unless the sentence names another.
    pub(super) fn topic(&self) -> &str {
        self.topic.as_deref().unwrap_or(TOPIC)
    }
}

/// The words of a sentence.
pub(super) fn words(sentence: &str) -> impl Iterator<Item = &str> + Clone {
    sentence.split([' ', ',', ';', ':']).filter(|word| !word.is_empty())
}

/// The numbers that follow a word in a sentence.
pub(super) fn numbers_after<'a>(sentence: &'a str, word: &'a str) -> impl Iterator<Item = i64> + 'a {
    let pairs = words(sentence).zip(words(sentence).skip(1));
    pairs.filter(move |(first, _)| *first == word).filter_map(|(_, number)| number.parse().ok())
}

/// The first of them.
pub(super) fn number_after(sentence: &str, word: &str) -> Option<i64> {
    numbers_after(sentence, word).next()
}

#[cfg(test)]
mod tests {
    use super::Culprit;

    #[test]
    fn a_sentence_says_what_it_is_about() {
        let lost =
            Culprit::of("LOST: partition 2 lacks offset 17, acknowledged for c2-000017-; it ends at 9", &[]);
        assert_eq!((lost.partition, lost.offset), (Some(2), Some(17)));
        assert_eq!(Culprit::of("STUCK: nothing", &[]), Culprit::default());
        let named =
            Culprit::of("REPL-6: node 3 could lead a-b-1 after epoch 2, lacks offset 4 on disk", &["a-b"]);
        assert_eq!(
            named,
            Culprit { topic: Some("a-b".into()), partition: Some(1), offset: Some(4), node: Some(3) }
        );
    }
}
