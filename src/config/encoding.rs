//! Decoding of configuration files: UTF-8 and UTF-16, with a helpful error for other encodings.

use std::io;
use std::path::Path;

/// Reads and decodes a file.
///
/// # Errors
/// It cannot be read, or its encoding is unsupported.
pub(crate) fn read(path: &Path) -> io::Result<String> {
    decode(&std::fs::read(path)?).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))
}

/// Decodes UTF-8 or UTF-16, with or without a byte order mark.
///
/// # Errors
/// A message that names the likely encoding.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    let units = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks::<2>();
        let text = String::from_utf16(&pairs.iter().map(|pair| unit(*pair)).collect::<Vec<_>>());
        let complete = text.ok().filter(|_| rest.is_empty());
        complete.ok_or_else(|| "looks like UTF-16 but is invalid: save it as UTF-8".to_owned())
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => return units(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => return units(rest, u16::from_be_bytes),
        // Configuration files start with an ASCII character, which reveals the byte order.
        [first, 0, ..] if *first != 0 => return units(bytes, u16::from_le_bytes),
        [0, second, ..] if *second != 0 => return units(bytes, u16::from_be_bytes),
        _ => {}
    }
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    String::from_utf8(bytes.to_vec()).map_err(|error| {
        let valid = error.utf8_error().valid_up_to();
        let line = bytes.iter().take(valid).filter(|byte| **byte == b'\n').count() + 1;
        format!("line {line} is not UTF-8 and may be windows-1252 (ANSI): save it as UTF-8")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_as_editors_save_them() {
        const TEXT: &str = "# ü\n[grpc]\nport = 1\n";
        let units = |order: fn(u16) -> [u8; 2]| TEXT.encode_utf16().flat_map(order).collect();
        let little: Vec<u8> = units(u16::to_le_bytes);
        let big: Vec<u8> = units(u16::to_be_bytes);
        for bytes in [
            TEXT.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", TEXT.as_bytes()].concat(),
            little.clone(),
            [b"\xff\xfe".to_vec(), little.clone()].concat(),
            [b"\xfe\xff".to_vec(), big.clone()].concat(),
            big,
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok(TEXT), "{bytes:x?}");
        }
        assert_eq!(decode(b"").as_deref(), Ok(""));
        let ansi = decode(b"a = 1\nb = \"\xfc\"\n").expect_err("no UTF-8");
        assert!(ansi.starts_with("line 2") && ansi.contains("windows-1252"), "{ansi}");
        assert!(decode(&[0xff, 0xfe, 0x41]).is_err(), "half a character");
    }
}
