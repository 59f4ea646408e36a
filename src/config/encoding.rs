//! Turns the files that users write into text.

use std::io;
use std::path::Path;

/// Reads and decodes a file.
///
/// # Errors
/// It cannot be read, or its encoding is unsupported.
pub(crate) fn read(path: &Path) -> io::Result<String> {
    decode(&std::fs::read(path)?).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))
}

/// Decodes UTF-8, or UTF-16 with a byte order mark.
///
/// # Errors
/// A message with the first line that is neither.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    // No text has NUL, but UTF-16 without a byte order mark does.
    if is_malformed || text.contains('\0') {
        let valid = text.split(['\0', char::REPLACEMENT_CHARACTER]).next().unwrap_or_default();
        let line = valid.matches('\n').count() + 1;
        return Err(format!("line {line} is not UTF-8: save it as UTF-8"));
    }
    Ok(text.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# ü\n[grpc]\nport = 1\n";

    fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    #[test]
    fn files_are_read_as_editors_save_them() {
        let marked = format!("\u{feff}{TEXT}");
        for bytes in [
            TEXT.as_bytes(),
            marked.as_bytes(),
            &utf16(&marked, u16::to_le_bytes),
            &utf16(&marked, u16::to_be_bytes),
        ] {
            assert_eq!(decode(bytes).as_deref(), Ok(TEXT), "{bytes:x?}");
        }
        for text in ["", "a = '\u{fffd}'"] {
            assert_eq!(decode(text.as_bytes()).as_deref(), Ok(text));
        }
    }

    #[test]
    fn other_encodings_are_refused_with_the_line() {
        let appended = [b"a = 1\n", &utf16("port = 1", u16::to_le_bytes)[..]].concat();
        for (bytes, line) in [
            (b"a = 1\nport = \"\xfc\"\n".to_vec(), 2),
            (appended, 2),
            (utf16("port = 1", u16::to_le_bytes), 1),
            (utf16("port = 1", u16::to_be_bytes), 1),
            (b"\xff\xfep\0o\0r\0t".to_vec(), 1),
        ] {
            assert_eq!(decode(&bytes), Err(format!("line {line} is not UTF-8: save it as UTF-8")));
        }
    }
}
