//! Configuration files as editors save them: UTF-8, UTF-16, or something to be told of by its name.

use std::io;
use std::path::Path;

/// The text of a file.
///
/// # Errors
/// It cannot be read, or is in an encoding that is not known by its beginning.
pub(crate) fn read(path: &Path) -> io::Result<String> {
    decode(&std::fs::read(path)?).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))
}

/// The text that these bytes are.
///
/// # Errors
/// What they are instead.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    let units = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks::<2>();
        let text = String::from_utf16(&pairs.iter().map(|pair| unit(*pair)).collect::<Vec<_>>());
        let whole = text.ok().filter(|_| rest.is_empty());
        whole.ok_or_else(|| "begins like UTF-16, but is not: save it as UTF-8".to_owned())
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => return units(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => return units(rest, u16::from_be_bytes),
        // Every file here begins with a character of ASCII.
        [first, 0, ..] if *first != 0 => return units(bytes, u16::from_le_bytes),
        [0, second, ..] if *second != 0 => return units(bytes, u16::from_be_bytes),
        _ => {}
    }
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    String::from_utf8(bytes.to_vec()).map_err(|error| {
        let valid = error.utf8_error().valid_up_to();
        let line = bytes.iter().take(valid).filter(|byte| **byte == b'\n').count() + 1;
        format!("line {line} is not UTF-8 but, it seems, windows-1252 (ANSI): save it as UTF-8")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_as_editors_save_them() {
        const TEXT: &str = "# ü\n[grpc]\nport = 1\n";
        let units = |order: fn(u16) -> [u8; 2]| TEXT.encode_utf16().flat_map(order).collect();
        let (little, big): (Vec<u8>, Vec<u8>) = (units(u16::to_le_bytes), units(u16::to_be_bytes));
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
