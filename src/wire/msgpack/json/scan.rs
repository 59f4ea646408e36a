//! SIMD search for the next byte of a string that needs special handling.

use wide::i8x16;

/// Bytes examined at once.
pub(super) const BLOCK: usize = 16;

/// Bytes examined at once in longer strings.
pub(super) const STRIDE: usize = 2 * BLOCK;

type Block = [u8; BLOCK];

#[inline(always)]
fn load(block: &Block) -> i8x16 {
    bytemuck::cast(*block)
}

#[inline(always)]
fn all(byte: u8) -> i8x16 {
    i8x16::splat(byte.cast_signed())
}

/// Number of bytes before the first match.
#[inline(always)]
fn before(found: i8x16) -> usize {
    (found.to_bitmask() | 1 << BLOCK).trailing_zeros() as usize
}

/// Quote, backslash and control characters.
#[inline(always)]
fn special(bytes: i8x16, quote: u8) -> i8x16 {
    bytes.simd_eq(all(quote)) | bytes.simd_eq(all(b'\\')) | (bytes & all(0xe0)).simd_eq(all(0))
}

/// [`plain_prefix`] of one block.
#[inline(always)]
pub(super) fn plain_in(block: &Block, quote: u8) -> usize {
    before(special(load(block), quote))
}

/// Special and non-ASCII bytes.
#[inline(always)]
fn special_or_non_ascii(bytes: i8x16) -> i8x16 {
    // As signed bytes, non-ASCII bytes are less than a space too. Flipping one bit moves the quote
    // directly above that range.
    (bytes ^ all(2)).simd_lt(all(b' ' + 1)) | bytes.simd_eq(all(b'\\'))
}

/// Special bytes, and the first bytes of four-byte characters.
#[inline(always)]
fn special_or_four_byte(bytes: i8x16) -> i8x16 {
    special(bytes, b'"') | (bytes & all(0xf0)).simd_eq(all(0xf0))
}

/// [`ascii_prefix`] of one block.
#[inline(always)]
pub(super) fn ascii_in(block: &Block) -> usize {
    before(special_or_non_ascii(load(block)))
}

/// Copies the [`ascii_prefix`] and returns its length. Works in whole strides, so it may copy more,
/// and it stops at the last whole stride.
#[inline(always)]
pub(super) fn copy_ascii(from: &[u8], to: &mut [u8]) -> usize {
    copy_prefix(from, to, special_or_non_ascii)
}

/// Like [`copy_ascii`], for the [`unescaped_prefix`].
#[inline(always)]
pub(super) fn copy_unescaped(from: &[u8], to: &mut [u8]) -> usize {
    copy_prefix(from, to, special_or_four_byte)
}

#[inline(always)]
fn copy_prefix(from: &[u8], to: &mut [u8], find: impl Fn(i8x16) -> i8x16) -> usize {
    let mut len = 0;
    for (from, to) in from.as_chunks::<STRIDE>().0.iter().zip(to.as_chunks_mut().0) {
        *to = *from;
        let [low, high] = bytemuck::cast::<_, [i8x16; 2]>(*from).map(&find);
        if (low | high).any() {
            return len + (low.to_bitmask() | high.to_bitmask() << BLOCK).trailing_zeros() as usize;
        }
        len += STRIDE;
    }
    len
}

/// Length of the prefix of `bytes` without `quote`, backslash and control characters.
pub(super) fn plain_prefix(bytes: &[u8], quote: u8) -> usize {
    prefix(bytes, |block| plain_in(block, quote))
}

/// Length of the ASCII prefix of `bytes` that needs no escaping in JSON.
pub(super) fn ascii_prefix(bytes: &[u8]) -> usize {
    prefix(bytes, ascii_in)
}

/// Length of the prefix of `text` that needs no escaping in JSON. Four-byte characters are escaped.
pub(super) fn unescaped_prefix(text: &[u8]) -> usize {
    prefix(text, |block| before(special_or_four_byte(load(block))))
}

#[inline(always)]
fn prefix(bytes: &[u8], in_block: impl Fn(&Block) -> usize) -> usize {
    let (blocks, rest) = bytes.as_chunks();
    for (index, block) in blocks.iter().enumerate() {
        if let plain @ ..BLOCK = in_block(block) {
            return index * BLOCK + plain;
        }
    }
    if let Some(last) = bytes.last_chunk() {
        return bytes.len() - BLOCK + in_block(last);
    }
    // The zero padding ends every prefix.
    let mut padded = [0; BLOCK];
    padded[..rest.len()].copy_from_slice(rest);
    in_block(&padded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_end_at_every_special_byte_at_every_index() {
        for len in [1, 15, 16, 17, 32, 40] {
            for (index, byte) in (0..len).flat_map(|index| (0..=255).map(move |b| (index, b))) {
                let mut bytes = vec![b'a'; len];
                bytes[index] = byte;
                let ends = |special| if special { index } else { len };
                let quoted = byte < 0x20 || byte == b'"' || byte == b'\\';
                assert_eq!(plain_prefix(&bytes, b'"'), ends(quoted));
                assert_eq!(ascii_prefix(&bytes), ends(quoted || byte >= 0x80));
                assert_eq!(unescaped_prefix(&bytes), ends(quoted || byte >= 0xf0));
            }
        }
    }
}
