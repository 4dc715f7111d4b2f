//! The parity block that follows a record and can restore any one of the record's blocks.
//!
//! Without it, corruption of the last record would be indistinguishable from a write torn by a power loss.

use super::{BLOCK_BYTES, Head};

type Block = [u8; BLOCK_BYTES];

fn xor(block: &mut Block, other: &Block) {
    block.iter_mut().zip(other).for_each(|(byte, other)| *byte ^= other);
}

/// Returns the XOR of the blocks in `bytes`.
pub(super) fn of(bytes: &[u8]) -> Block {
    let mut parity = [0; BLOCK_BYTES];
    bytes.as_chunks().0.iter().for_each(|block| xor(&mut parity, block));
    parity
}

/// Repairs the record with this `salt` at the start of `bytes`, if only one of its blocks is corrupt. Returns
/// the record's head.
pub(in crate::log::journal) fn repair(bytes: &mut [u8], salt: u64) -> Option<Head> {
    crate::planted!("journal/takes-damage-for-a-torn-write", return None;);
    let blocks = bytes.as_chunks_mut::<BLOCK_BYTES>().0;
    let (first, mut rest) = (*blocks.first()?, [0; BLOCK_BYTES]);
    // The length may be corrupt too, so try each block as the parity block.
    for count in 1..blocks.len() {
        xor(&mut rest, &blocks[count]);
        let fits = |block: &Block| Head::parse(block).is_some_and(|h| h.salt == salt && h.blocks() == count);
        let candidates = if fits(&first) { count } else { usize::from(fits(&rest)) };
        for damaged in 0..candidates {
            let found = blocks[damaged];
            xor(&mut blocks[damaged], &first);
            xor(&mut blocks[damaged], &rest);
            let head = Head::parse(&blocks[0]).filter(|head| head.matches(blocks.as_flattened()));
            if head.is_some() && fits(&blocks[0]) {
                return head;
            }
            blocks[damaged] = found;
        }
    }
    None
}
