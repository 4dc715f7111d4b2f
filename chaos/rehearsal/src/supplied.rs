//! What a user supplies because it cannot be read from the cluster.

use std::collections::BTreeMap;

use ottla_admin::shape::Topic;

use crate::plan::Settings;

/// Facts that complete a shape.
#[derive(Clone, Debug, Default)]
pub struct Supplied {
    pub(crate) racks: BTreeMap<i32, String>,
    /// No voters stand for a quorum that no fault hits.
    pub(crate) voters: Option<Vec<i32>>,
    pub(crate) accepts_hidden_topics: bool,
    pub(crate) trusts_silent_brokers: bool,
    min_in_sync: Option<usize>,
    unclean: Option<bool>,
    flush_messages: Option<i64>,
}

impl Supplied {
    /// Takes the rack of a node, as `ID=RACK`.
    ///
    /// # Errors
    /// The text has another form.
    pub fn add_rack(&mut self, text: &str) -> Result<(), String> {
        let parts = text.split_once('=').filter(|(_, rack)| !rack.is_empty());
        let parts = parts.and_then(|(id, rack)| Some((id.trim().parse::<i32>().ok()?, rack)));
        let (id, rack) = parts.ok_or_else(|| format!("--rack {text:?}: use ID=RACK, as in 101=a"))?;
        self.racks.insert(id, rack.to_owned());
        Ok(())
    }

    /// Takes the voters' ids, separated by commas, or `unaffected`.
    ///
    /// # Errors
    /// The text has another form.
    pub fn set_voters(&mut self, text: &str) -> Result<(), String> {
        let ids = text.split(',').map(|id| id.trim().parse::<i32>().ok().filter(|id| 0 <= *id));
        let ids: Option<Vec<i32>> = if text == "unaffected" { Some(Vec::new()) } else { ids.collect() };
        let invalid = || format!("--voters {text:?}: give node ids, as in 1,2,3, or `unaffected`");
        self.voters = Some(ids.ok_or_else(invalid)?);
        Ok(())
    }

    /// Takes a setting, as `NAME=VALUE`, for the topics whose own value is unknown.
    ///
    /// # Errors
    /// The setting does not matter to a rehearsal, or its value is invalid.
    pub fn assume(&mut self, text: &str) -> Result<(), String> {
        let invalid = || {
            format!(
                "--assume {text:?}: use min.insync.replicas=N, unclean.leader.election.enable=true or false, or \
                 flush.messages=N, with N from 1 on"
            )
        };
        match text.split_once('=').ok_or_else(invalid)? {
            ("min.insync.replicas", value) => {
                self.min_in_sync = Some(value.parse::<usize>().ok().filter(|n| 0 < *n).ok_or_else(invalid)?);
            }
            ("unclean.leader.election.enable", value) => {
                self.unclean = Some(value.parse::<bool>().map_err(|_| invalid())?);
            }
            ("flush.messages", value) => {
                self.flush_messages = Some(value.parse::<i64>().ok().filter(|n| 0 < *n).ok_or_else(invalid)?);
            }
            _ => return Err(invalid()),
        }
        Ok(())
    }

    /// Limits the question to the topics that the user may describe.
    pub fn accept_hidden_topics(&mut self) {
        self.accepts_hidden_topics = true;
    }

    /// Assumes that a broker which has not responded is healthy, as the controller does.
    pub fn trust_silent_brokers(&mut self) {
        self.trusts_silent_brokers = true;
    }

    /// Whether a setting is assumed that every topic has itself.
    pub(crate) fn assumes_in_vain(&self, topics: &[Topic]) -> bool {
        (self.min_in_sync.is_some() && topics.iter().all(|topic| topic.min_in_sync.is_some()))
            || (self.unclean.is_some() && topics.iter().all(|topic| topic.unclean.is_some()))
            || (self.flush_messages.is_some() && topics.iter().all(|topic| topic.flush_messages.is_some()))
    }

    /// The settings of a topic, if all of them are known.
    pub(crate) fn settings_of(&self, topic: &Topic) -> Option<Settings> {
        Some(Settings {
            min_in_sync: topic.min_in_sync.or(self.min_in_sync)?.clamp(1, 1_000),
            unclean: topic.unclean.or(self.unclean)?,
            syncs: topic.flush_messages.or(self.flush_messages)? == 1,
        })
    }
}
