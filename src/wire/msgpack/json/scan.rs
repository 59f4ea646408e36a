//! Finds the next byte of a text that needs attention, sixteen bytes at a time.

use wide::{CmpEq as _, CmpLt as _, i8x16};

/// Bytes that are looked at together.
pub(super) const BLOCK: usize = 16;

/// The same in longer texts.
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

/// How many bytes come before the first that was found.
#[inline(always)]
fn before(found: i8x16) -> usize {
    (found.move_mask() | 1 << BLOCK).trailing_zeros() as usize
}

/// Quote, backslash and control characters.
#[inline(always)]
fn special(bytes: i8x16, quote: u8) -> i8x16 {
    bytes.cmp_eq(all(quote)) | bytes.cmp_eq(all(b'\\')) | (bytes & all(0xe0)).cmp_eq(all(0))
}

/// [`plain_prefix`] of one block.
#[inline(always)]
pub(super) fn plain_in(block: &Block, quote: u8) -> usize {
    before(special(load(block), quote))
}

/// What is special or not ASCII.
#[inline(always)]
fn special_or_wide(bytes: i8x16) -> i8x16 {
    // With a sign, what is not ASCII is below a blank, too. One bit makes the quote the next above those.
    (bytes ^ all(2)).cmp_lt(all(b' ' + 1)) | bytes.cmp_eq(all(b'\\'))
}

/// What is special, or begins a character of four bytes.
#[inline(always)]
fn special_or_longest(bytes: i8x16) -> i8x16 {
    special(bytes, b'"') | (bytes & all(0xf0)).cmp_eq(all(0xf0))
}

/// [`ascii_prefix`] of one block.
#[inline(always)]
pub(super) fn ascii_in(block: &Block) -> usize {
    before(special_or_wide(load(block)))
}

/// Copies the [`ascii_prefix`], and gives its length. Both sides are used in whole strides: more may be copied, and
/// the prefix ends with the last one.
#[inline(always)]
pub(super) fn copy_ascii(from: &[u8], to: &mut [u8]) -> usize {
    copy_prefix(from, to, special_or_wide)
}

/// The same for the [`unescaped_prefix`].
#[inline(always)]
pub(super) fn copy_unescaped(from: &[u8], to: &mut [u8]) -> usize {
    copy_prefix(from, to, special_or_longest)
}

#[inline(always)]
fn copy_prefix(from: &[u8], to: &mut [u8], find: impl Fn(i8x16) -> i8x16) -> usize {
    let mut len = 0;
    for (from, to) in from.as_chunks::<STRIDE>().0.iter().zip(to.as_chunks_mut().0) {
        *to = *from;
        let [low, high] = bytemuck::cast::<_, [i8x16; 2]>(*from).map(&find);
        if (low | high).any() {
            return len + (low.move_mask() | high.move_mask() << BLOCK).trailing_zeros() as usize;
        }
        len += STRIDE;
    }
    len
}

/// A bit for each comma, the first byte's being the lowest.
#[inline(always)]
pub(super) fn commas(bytes: &[u8; 4 * BLOCK]) -> u64 {
    let in_block = |block| u64::from(load(block).cmp_eq(all(b',')).move_mask() as u16);
    bytes.as_chunks().0.iter().rfold(0, |later, block| later << BLOCK | in_block(block))
}

/// Length of the prefix of `bytes` without `quote`, backslash and control characters.
pub(super) fn plain_prefix(bytes: &[u8], quote: u8) -> usize {
    prefix(bytes, |block| plain_in(block, quote))
}

/// Length of the prefix of `bytes` that JSON output takes unchanged, and that is ASCII.
pub(super) fn ascii_prefix(bytes: &[u8]) -> usize {
    prefix(bytes, ascii_in)
}

/// Length of the prefix of `text` that JSON output takes unchanged. Characters of four bytes are escaped.
pub(super) fn unescaped_prefix(text: &[u8]) -> usize {
    prefix(text, |block| before(special_or_longest(load(block))))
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
    // Zeros end every prefix.
    let mut padded = [0; BLOCK];
    padded[..rest.len()].copy_from_slice(rest);
    in_block(&padded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_end_at_every_special_byte_in_every_place() {
        for len in [1, 15, 16, 17, 32, 40] {
            for (place, byte) in (0..len).flat_map(|place| (0..=255).map(move |b| (place, b))) {
                let mut bytes = vec![b'a'; len];
                bytes[place] = byte;
                let ends = |special| if special { place } else { len };
                let quoted = byte < 0x20 || byte == b'"' || byte == b'\\';
                assert_eq!(plain_prefix(&bytes, b'"'), ends(quoted));
                assert_eq!(ascii_prefix(&bytes), ends(quoted || byte >= 0x80));
                assert_eq!(unescaped_prefix(&bytes), ends(quoted || byte >= 0xf0));
            }
        }
    }
}
