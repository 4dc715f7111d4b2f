//! Computes the new offsets of a consumer group.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{
    Client, ClientError, Env, Str,
    cluster_admin::Place,
    group_admin::Offsets,
    offsets::{EARLIEST, LATEST},
};

/// Where a group is to continue.
pub enum Target {
    /// The log start offset.
    Earliest,
    /// The end of the partition.
    Latest,
    /// The first record at or after a time, in milliseconds since 1970.
    Time(i64),
    /// The same offset in each partition.
    Offset(i64),
    /// An offset for each partition.
    Listed(Offsets),
    /// So many records after the committed offset, or after the start if there is none.
    Shift(i64),
}

/// Where a partition is, and where it goes.
pub struct Reset {
    /// The partition.
    pub place: Place,
    /// The committed offset.
    pub from: Option<i64>,
    /// The new offset, which lies within the log.
    pub to: i64,
    /// The end of the partition.
    pub end: i64,
}

/// Computes the resets without committing anything. Waits up to `within` for each missing leader.
///
/// # Errors
/// A partition does not exist, or has no leader.
pub async fn plan<E: Env>(
    client: &Client<E>,
    committed: &Offsets,
    places: Vec<Place>,
    target: &Target,
    within: Duration,
) -> Result<Vec<Reset>, ClientError> {
    let asked: Vec<(Str, i32)> =
        places.iter().map(|(topic, index)| (topic.as_str().into(), *index)).collect();
    if asked.is_empty() {
        return Ok(Vec::new());
    }
    let asked = &asked;
    let at = |timestamp| client.retry_for(within, move || client.list_offsets(asked, timestamp));
    let (starts, ends) = (at(EARLIEST).await?, at(LATEST).await?);
    let found = if let Target::Time(ms) = target { at(*ms).await? } else { BTreeMap::new() };
    let reset = |(place, key): (Place, &(Str, i32))| {
        let (start, end, from) = (starts[key], ends[key], committed.get(&place).copied());
        let wanted = match target {
            Target::Earliest => start,
            Target::Latest => end,
            Target::Time(_) => Some(found[key]).filter(|offset| 0 <= *offset).unwrap_or(end),
            Target::Offset(offset) => *offset,
            Target::Listed(offsets) => offsets.get(&place).copied().or(from).unwrap_or(start),
            Target::Shift(by) => from.unwrap_or(start).saturating_add(*by),
        };
        Reset { place, from, to: wanted.max(start).min(end), end }
    };
    Ok(places.into_iter().zip(asked).map(reset).collect())
}
