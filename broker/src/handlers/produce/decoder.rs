//! In-place decoding of the fields of a produce request.

use bytes::{Buf, BytesMut};
use ottla_core::limits::{STRING_LENGTH_MAX_BYTES, TAGGED_FIELDS_MAX};
use ottla_net::wire::DecodeError;

/// Reads fields of a produce request without allocating.
pub(super) struct Decoder {
    /// The bytes that were not read yet.
    pub(super) frame: BytesMut,
    /// Whether this is a flexible version, with compact lengths and tagged fields.
    pub(super) flexible: bool,
}

impl Decoder {
    pub(super) fn take<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let bytes = self.frame.first_chunk().copied().ok_or(DecodeError::Truncated)?;
        self.frame.advance(N);
        Ok(bytes)
    }

    #[inline]
    pub(super) fn i16(&mut self) -> Result<i16, DecodeError> {
        self.take().map(i16::from_be_bytes)
    }

    #[inline]
    pub(super) fn i32(&mut self) -> Result<i32, DecodeError> {
        self.take().map(i32::from_be_bytes)
    }

    fn uvarint(&mut self) -> Result<u32, DecodeError> {
        let mut value = 0u64;
        for shift in (0..35).step_by(7) {
            let [byte] = self.take::<1>()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return u32::try_from(value).map_err(|_| DecodeError::Varint);
            }
        }
        Err(DecodeError::Varint)
    }

    #[inline]
    pub(super) fn length(&mut self, short: bool, compact: bool) -> Result<Option<usize>, DecodeError> {
        if compact {
            return match (self.uvarint()? as usize).checked_sub(1) {
                // A string of this length could not be encoded in the response.
                Some(length) if short && STRING_LENGTH_MAX_BYTES < length => {
                    Err(DecodeError::Length(length as i64))
                }
                length => Ok(length),
            };
        }
        let length = if short { i64::from(self.i16()?) } else { i64::from(self.i32()?) };
        Ok(usize::try_from(length).ok())
    }

    /// Takes `length` bytes off the front.
    #[inline]
    pub(super) fn split(&mut self, length: usize) -> Result<BytesMut, DecodeError> {
        if self.frame.len() < length {
            return Err(DecodeError::Length(length as i64));
        }
        Ok(self.frame.split_to(length))
    }

    #[inline]
    pub(super) fn count(&mut self) -> Result<usize, DecodeError> {
        let count = self.length(false, self.flexible)?.ok_or(DecodeError::Length(-1))?;
        if self.frame.len() < count { Err(DecodeError::Length(count as i64)) } else { Ok(count) }
    }

    #[inline]
    pub(super) fn skip_tags(&mut self) -> Result<(), DecodeError> {
        self.flag(u32::MAX).map(drop)
    }

    /// Reads the tagged fields, and returns whether the boolean with this tag is set.
    #[inline]
    pub(super) fn flag(&mut self, tag: u32) -> Result<bool, DecodeError> {
        if !self.flexible {
            return Ok(false);
        }
        let count = self.uvarint()?;
        if TAGGED_FIELDS_MAX < count {
            return Err(DecodeError::TooMany(count.into()));
        }
        let mut is_set = false;
        for _ in 0..count {
            let found = self.uvarint()?;
            let size = self.uvarint()? as usize;
            is_set |= self.split(size)?[..] == [1] && found == tag;
        }
        Ok(is_set)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An overlong topic name must be rejected, because encoding it in the response would crash the broker.
    #[test]
    fn a_compact_string_is_no_longer_than_any_other() {
        let length = |first, short| {
            Decoder { frame: BytesMut::from(&[first, 0x80, 2][..]), flexible: true }.length(short, true)
        };
        assert!(matches!(length(0x80, true), Ok(Some(STRING_LENGTH_MAX_BYTES))));
        assert!(matches!(length(0x81, true), Err(DecodeError::Length(32_768))));
        assert!(matches!(length(0x81, false), Ok(Some(32_768))));
    }
}
