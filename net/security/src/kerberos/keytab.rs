//! Reads a keytab from memory. The library reads only files, and a cluster link's keytab has none.

use bytes::Buf;
use ottla_base::secret::Secret;

/// An entry of a keytab.
pub(super) struct Key {
    pub(super) principal: String,
    pub(super) version: u32,
    pub(super) encryption_type: i16,
    pub(super) bytes: Secret<Vec<u8>>,
}

/// Reads version 2 of the format, which MIT Kerberos, Heimdal, Java and Active Directory write.
pub(super) fn parse(file: &[u8]) -> Option<Vec<Key>> {
    let mut rest = file.strip_prefix(&[5, 2])?;
    let mut keys = Vec::new();
    while let Ok(size) = rest.try_get_i32()
        && size != 0
    {
        let entry = rest.split_off(..size.unsigned_abs() as usize)?;
        // A negative size marks a deleted entry.
        if size > 0 {
            keys.push(parse_entry(entry)?);
        }
    }
    Some(keys)
}

fn parse_entry(mut entry: &[u8]) -> Option<Key> {
    let count = entry.try_get_u16().ok()?;
    let mut text = || Some(String::from_utf8_lossy(counted(&mut entry)?));
    let realm = text()?;
    let components = (0..count).map(|_| text()).collect::<Option<Vec<_>>>()?;
    let _name_type_and_timestamp = entry.try_get_u64().ok()?;
    let short_version = entry.try_get_u8().ok()?;
    let encryption_type = entry.try_get_i16().ok()?;
    let bytes = Secret::new(counted(&mut entry)?.to_vec());
    let version = entry.try_get_u32().ok().filter(|version| *version != 0).unwrap_or(short_version.into());
    Some(Key { principal: format!("{}@{realm}", components.join("/")), version, encryption_type, bytes })
}

fn counted<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = rest.try_get_u16().ok()?;
    rest.split_off(..usize::from(length))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holes_are_skipped_and_truncation_is_noticed() {
        let entry = b"\0\x02\0\x01R\0\x01a\0\x01b\0\0\0\x01\0\0\0\0\x2c\0\x12\0\x02ky\0\0\x01\x2c";
        let file =
            [&[5, 2][..], &(-1i32).to_be_bytes(), &[0], &(entry.len() as i32).to_be_bytes(), entry].concat();
        let keys = parse(&file).unwrap();
        assert_eq!(
            (keys.len(), &*keys[0].principal, keys[0].version, keys[0].encryption_type),
            (1, "a/b@R", 300, 18)
        );
        assert!((0..file.len()).all(|end| parse(&file[..end]).is_none_or(|keys| keys.is_empty())));
    }
}
