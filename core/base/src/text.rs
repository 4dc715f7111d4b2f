//! The encodings of text files. None is guessed: a wrong guess would change a password or a schema without an error.

use encoding_rs::{Encoding, UTF_8, mem::decode_latin1};

/// Decodes UTF-8, or the encoding that a byte-order mark names.
///
/// # Errors
/// The cause and its remedy, without any of the contents. The caller adds the file's name.
pub fn decode_text(bytes: &[u8]) -> Result<String, String> {
    // The mark of little-endian UTF-32 begins with that of UTF-16.
    if matches!(bytes, [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..]) {
        return Err("it has the byte-order mark of UTF-32: save the file as UTF-8".into());
    }
    let (encoding, mark_length) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
    let bytes = &bytes[mark_length..];
    if encoding != UTF_8 {
        return match encoding.decode_without_bom_handling_and_without_replacement(bytes) {
            Some(text) if !text.contains('\0') => Ok(text.into_owned()),
            _ => Err(format!(
                "it has the byte-order mark of {}, but is not text in that encoding: save the file as UTF-8",
                encoding.name()
            )),
        };
    }
    let line_at = |position: usize| bytes[..position].split(|byte| *byte == b'\n').count();
    // ASCII in UTF-16 is valid UTF-8, with a zero byte beside each character.
    if let Some(position) = bytes.iter().position(|byte| *byte == 0) {
        return Err(format!(
            "line {} has a zero byte, so this is binary data or UTF-16 without a byte-order mark: save the file as UTF-8",
            line_at(position)
        ));
    }
    match str::from_utf8(bytes) {
        Ok(text) => Ok(text.to_owned()),
        Err(e) => Err(format!("line {} is not UTF-8: save the file as UTF-8", line_at(e.valid_up_to()))),
    }
}

/// Like [`decode_text`], for a properties file. Text without a byte-order mark that is not UTF-8 is Latin-1, as in Kafka.
///
/// # Errors
/// The file has a zero byte, does not have the encoding that its mark names, or has text that Latin-1 would garble.
pub fn decode_properties(bytes: &[u8]) -> Result<String, String> {
    let why = match decode_text(bytes) {
        Err(why) if Encoding::for_bom(bytes).is_none() && !bytes.contains(&0) => why,
        decoded => return decoded,
    };
    for (number, line) in (1_usize..).zip(bytes.split(|byte| *byte == b'\n')) {
        if line.utf8_chunks().any(|chunk| !chunk.valid().is_ascii()) {
            return Err(format!("it mixes encodings. Line {number} has UTF-8, but {why}"));
        }
        // These are control characters in Latin-1, and letters or punctuation in Windows-1252.
        if line.iter().any(|byte| matches!(*byte, 0x80..=0x9f)) {
            return Err(format!("line {number} is neither UTF-8 nor Latin-1: save the file as UTF-8"));
        }
    }
    Ok(decode_latin1(bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# A rack\r\nbroker.rack=Zürich\r\n";
    const LATIN_1: &[u8] = b"# A rack\r\nbroker.rack=Z\xfcrich\r\n";

    fn utf_16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn utf_8_and_marked_files_are_read() {
        let marked = format!("\u{feff}{TEXT}");
        for bytes in [
            TEXT.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            utf_16(&marked, u16::to_le_bytes),
            utf_16(&marked, u16::to_be_bytes),
        ] {
            assert_eq!(decode_text(&bytes).unwrap(), TEXT, "{bytes:?}");
            assert_eq!(decode_properties(&bytes).unwrap(), TEXT, "{bytes:?}");
        }
        assert_eq!(decode_text(b"").unwrap(), "");
    }

    #[test]
    fn only_properties_may_be_latin_1() {
        assert_eq!(decode_properties(LATIN_1).unwrap(), TEXT);
        assert_eq!(decode_text(LATIN_1).unwrap_err(), "line 2 is not UTF-8: save the file as UTF-8");
    }

    #[test]
    fn properties_that_latin_1_would_garble_are_refused() {
        let mixed = decode_properties(b"log.dirs=/x/donn\xc3\xa9es\n# caf\xe9\n").unwrap_err();
        assert!(mixed.contains("Line 1 has UTF-8, but line 2 is not UTF-8"), "{mixed}");
        let windows = decode_properties(b"# caf\xe9\npassword=5\x80\n").unwrap_err();
        assert!(windows.starts_with("line 2 is neither UTF-8 nor Latin-1"), "{windows}");
    }

    #[test]
    fn other_encodings_are_refused_with_their_cause() {
        for (bytes, cause) in [
            (utf_16("a=1", u16::to_le_bytes), "UTF-16 without a byte-order mark"),
            (utf_16(TEXT, u16::to_be_bytes), "UTF-16 without a byte-order mark"),
            (b"\xef\xbb\xbfa=\xfc".to_vec(), "line 1 is not UTF-8"),
            (b"\xfe\xff\0a\0".to_vec(), "mark of UTF-16BE"),
            (b"\xff\xfe\0\0a\0\0\0".to_vec(), "mark of UTF-32"),
            (b"\0\0\xfe\xff\0\0\0a".to_vec(), "mark of UTF-32"),
        ] {
            for why in [decode_text(&bytes).unwrap_err(), decode_properties(&bytes).unwrap_err()] {
                assert!(why.contains(cause), "{why}");
            }
        }
    }
}
