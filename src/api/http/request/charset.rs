//! Decodes JSON that has a byte order mark or is UTF-16, which is detected from the zeros among the
//! first bytes (RFC 4627).

use bytes::Bytes;

/// Converts the body to UTF-8 without a byte order mark. Invalid input is returned unchanged, for
/// the parser to reject.
pub(in crate::http) fn to_utf8(body: Bytes) -> Bytes {
    let decoded = match *body {
        [0xef, 0xbb, 0xbf, ..] => return body.slice(3..),
        [0xff, 0xfe, ref text @ ..] => utf16(text, u16::from_le_bytes),
        [0xfe, 0xff, ref text @ ..] => utf16(text, u16::from_be_bytes),
        [1..=255, 0, ..] => utf16(&body, u16::from_le_bytes),
        [0, 1..=255, ..] => utf16(&body, u16::from_be_bytes),
        _ => None,
    };
    decoded.map_or(body, Bytes::from)
}

fn utf16(text: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (units, rest) = text.as_chunks();
    let decoded = char::decode_utf16(units.iter().copied().map(unit)).collect::<Result<_, _>>();
    decoded.ok().filter(|_| rest.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf_16_and_byte_order_marks_are_decoded() {
        let text = r#"{"ä":"漢😀"}"#;
        let units = || text.encode_utf16();
        let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
        for saved in [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            [b"\xff\xfe", &little[..]].concat(),
            [b"\xfe\xff", &big[..]].concat(),
            little,
            big,
        ] {
            assert_eq!(to_utf8(saved.clone().into()), text, "{saved:?}");
        }
    }

    #[test]
    fn invalid_input_is_unchanged() {
        for odd in [&b""[..], b"\0", b"{", b"\xff\xfe{", b"{\0\0", b"\xff\xfe\x00\xd8"] {
            assert_eq!(to_utf8(Bytes::copy_from_slice(odd)), odd);
        }
    }
}
