//! The generations, or epochs, of the members' group in the log of its coordinators.

use ottla_core::{
    group::{records::Record, stored::Change},
    record::{BatchView, batch::records, retain::plain},
};

use super::GROUP;

pub use ottla_chaos_check::group::Generations;

/// The generation that a record of `__consumer_offsets` begins in the members' group, if it begins one.
///
/// # Errors
/// The record cannot be read.
pub(crate) fn generation_of(key: &[u8], value: Option<&[u8]>) -> Result<Option<i32>, String> {
    Ok(match Record::decode(key, value)? {
        Some(Record::Group(name, Some(stored))) if name == GROUP => Some(stored.generation),
        Some(Record::Consumers(name, Change::Epoch(Some((epoch, _))))) if name == GROUP => Some(epoch),
        _ => None,
    })
}

/// The generations in a batch of `__consumer_offsets`.
///
/// # Panics
/// `bytes` are no whole batch, or hold other records than coordinators write.
pub(crate) fn generations_of(bytes: &[u8]) -> Generations {
    let view = BatchView::new(bytes).expect("it is whole");
    if view.is_control() {
        return Generations::new();
    }
    let plain = plain(&view).expect("nobody has damaged it");
    let begins = |record: ottla_core::record::batch::Record<'_>| {
        let generation = generation_of(record.key.unwrap_or_default(), record.value);
        let at = view.base_offset().0 + record.offset_delta;
        Some((at, generation.expect("coordinators wrote it")?))
    };
    records(&plain).filter_map(begins).collect()
}
