//! The records with which a restored cluster's coordinator learns of a share group.

use std::collections::BTreeMap;

use super::step::{Group, Step};
use crate::{
    controller::Image,
    group::{messages::Refused, records::Record},
    shard::Now,
    types::{Offset, PartitionId},
};

/// Returns the records that create a share group with these starts, as an operator's reset of its offsets would. The
/// coordinator that loads them initializes the state in the share coordinator, with the state epoch that is returned too.
///
/// # Errors
/// The group exceeds the limits on topics or partitions.
pub fn restored_records(
    name: &str,
    starts: &BTreeMap<PartitionId, Option<Offset>>,
    image: &Image,
    now: Now,
) -> Result<(Vec<Record>, i32), Refused> {
    let (mut group, mut last_state_epoch, mut records) = (Group::default(), 0, Vec::new());
    Step { name, group: &mut group, now, last_state_epoch: &mut last_state_epoch, records: &mut records }
        .alter_offsets(starts, image)?;
    Ok((records, last_state_epoch))
}
