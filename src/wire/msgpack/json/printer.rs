//! The loop that prints entries of frequent kinds.
//!
//! It checks bounds once for each entry, makes no room and reports no errors. So its state stays in registers.
//!
//! Every value is printed with a comma behind it. The end of a container takes the last one's place.

use super::digits::{NUMBER_ROOM, cents, copy_digits, is_decimal, write_decimal, write_whole};
use super::literal::NUMBER_MAX;
use super::scan::{BLOCK, ascii_in};
use super::text;

/// Bytes of a key or value that are looked at.
const TOKEN: usize = 1 + BLOCK;
/// Bytes that must be left of the input for one more entry, and of the output.
pub(super) const ENTRY: usize = 2 * TOKEN;
pub(super) const ENTRY_ROOM: usize = TOKEN + 2 + NUMBER_ROOM;
/// Containers that the loop opens before it leaves that to its caller.
const DEPTH: usize = 16;
/// Long doubles that are printed together.
const DOUBLES: usize = 4;

/// A container that is being printed.
#[derive(Clone, Copy, Default)]
pub(super) struct Open {
    pub is_map: bool,
    /// Entries that are not begun.
    pub left: u32,
}

impl Open {
    #[inline(always)]
    pub fn opening(self) -> u8 {
        if self.is_map { b'{' } else { b'[' }
    }

    #[inline(always)]
    pub fn closing(self) -> u8 {
        if self.is_map { b'}' } else { b']' }
    }
}

/// The containers around the next entry.
pub(super) struct Nesting {
    pub inner: Open,
    /// The outermost ones, and those within them. Around the document there is the default.
    shallow: [Open; DEPTH],
    deep: Vec<Open>,
    depth: usize,
}

impl Nesting {
    pub fn new() -> Self {
        let (inner, shallow) = Default::default();
        Self { inner, shallow, deep: Vec::new(), depth: 0 }
    }

    pub fn depth(&self) -> usize {
        self.depth
    }

    pub fn open(&mut self, opened: Open) {
        let around = std::mem::replace(&mut self.inner, opened);
        match self.shallow.get_mut(self.depth) {
            Some(place) => *place = around,
            None => self.deep.push(around),
        }
        self.depth += 1;
    }

    /// Gives the container that ends; none at the end of the document.
    pub fn close(&mut self) -> Option<Open> {
        self.depth = self.depth.checked_sub(1)?;
        let around = self.deep.pop().unwrap_or_else(|| self.shallow[self.depth]);
        Some(std::mem::replace(&mut self.inner, around))
    }
}

/// What the loop leaves to its caller.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Pause {
    /// Input or room are short.
    Short,
    /// A key of another kind; its entry is not counted yet.
    Key,
    /// A value whose entry is counted already.
    Value,
    /// The end of the document, or of a container that is empty or deep.
    End,
}

/// Prints entries, and gives the bytes read and written. The last `padding` bytes of `msgpack` are not its own, and
/// are the byte that MsgPack never uses. `out` begins with the last byte that was written.
#[inline(never)]
pub(super) fn print(
    msgpack: &[u8],
    padding: usize,
    nesting: &mut Nesting,
    out: &mut [u8],
) -> (usize, usize, Pause) {
    let (size, mut inner) = (out.len(), nesting.inner);
    let mut at = Cursor { rest: msgpack, out };
    let pause = loop {
        if at.out.len() <= ENTRY_ROOM {
            break Pause::Short;
        }
        if inner.left == 0 {
            match nesting.shallow.get(nesting.depth.wrapping_sub(1)) {
                Some(around) if at.out[0] == b',' => {
                    at.out[..2].copy_from_slice(&[inner.closing(), b',']);
                    at.advance(0, 1);
                    (inner, nesting.depth) = (*around, nesting.depth - 1);
                    continue;
                }
                _ => break Pause::End,
            }
        }
        if at.rest.len() < ENTRY {
            break Pause::Short;
        }
        if inner.is_map && !at.short_text(b':') {
            if !at.text(b':') {
                break Pause::Key;
            } else if at.rest.len() < TOKEN || at.out.len() <= NUMBER_ROOM {
                inner.left -= 1;
                break Pause::Value;
            }
        }
        inner.left -= 1;
        if at.short_text(b',') {
            continue;
        }
        let first = at.rest[0];
        if (first < 0x80 || at.rest.len() >= padding + NUMBER_MAX) && at.number() {
            continue;
        }
        match first {
            0x80..=0x9f => {
                let Some(place) = nesting.shallow.get_mut(nesting.depth) else {
                    break Pause::Value;
                };
                *place = inner;
                inner = Open { is_map: first < 0x90, left: u32::from(first & 0x0f) };
                nesting.depth += 1;
                at.word(&[inner.opening()]);
            }
            0xc0 => at.word(b"null,"),
            0xc2 => at.word(b"false,"),
            0xc3 => at.word(b"true,"),
            _ if at.text(b',') => {}
            _ => break Pause::Value,
        }
    };
    nesting.inner = inner;
    (msgpack.len() - at.rest.len(), size - at.out.len(), pause)
}

/// The same for up to `most` numbers of an array, in a loop that looks for nothing else. Counts them, too.
#[inline(never)]
pub(super) fn print_numbers(msgpack: &[u8], most: u32, out: &mut [u8]) -> (usize, usize, u32) {
    let (size, mut left, mut at) = (out.len(), most, Cursor { rest: msgpack, out });
    while left >= DOUBLES as u32 && at.long_doubles() {
        left -= DOUBLES as u32;
    }
    while left > 0 && at.out.len() > NUMBER_ROOM && at.number() {
        left -= 1;
    }
    (msgpack.len() - at.rest.len(), size - at.out.len(), most - left)
}

/// What is left of the input, and of the output from its last byte on.
struct Cursor<'a> {
    rest: &'a [u8],
    out: &'a mut [u8],
}

impl Cursor<'_> {
    #[inline(always)]
    fn advance(&mut self, read: usize, written: usize) {
        self.rest = &self.rest[read..];
        self.out = &mut std::mem::take(&mut self.out)[written..];
    }

    /// Prints a text of up to one block that needs no escapes, and says whether it was one.
    #[inline(always)]
    fn short_text(&mut self, behind: u8) -> bool {
        let Some([first, text @ ..]) = self.rest.first_chunk::<TOKEN>() else { return false };
        let len = usize::from(*first).wrapping_sub(0xa0);
        if len > BLOCK || ascii_in(text) < len {
            return false;
        }
        let room = &mut self.out[1..][..TOKEN + 2];
        room[0] = b'"';
        room[1..TOKEN].copy_from_slice(text);
        room[1 + len..][..2].copy_from_slice(&[b'"', behind]);
        self.advance(1 + len, len + 3);
        true
    }

    /// The same for one that [`text::quote`] takes.
    #[inline(always)]
    fn text(&mut self, behind: u8) -> bool {
        let printed = text::quote(self.rest, behind, &mut self.out[1..]);
        printed.map(|(read, written)| self.advance(read, written)).is_some()
    }

    /// Prints what one byte stands for.
    #[inline(always)]
    fn word<const N: usize>(&mut self, word: &[u8; N]) {
        self.out[1..=N].copy_from_slice(word);
        self.advance(1, N);
    }

    /// Prints a number of a frequent kind, and says whether it was one.
    #[inline(always)]
    fn number(&mut self) -> bool {
        let Some(&[first, ref after @ ..]) = self.rest.first_chunk::<NUMBER_MAX>() else {
            return false;
        };
        let [one, two, three, four, ..] = *after;
        match first {
            0x00..=0x7f => self.whole(1, first.into()),
            0xcb => {
                let value = f64::from_be_bytes(*after);
                if is_decimal(value) {
                    self.digits(NUMBER_MAX, |room| write_decimal(value, room));
                } else if is_decimal(-value) {
                    self.digits(NUMBER_MAX, |room| {
                        room[0] = b'-';
                        1 + write_decimal(-value, &mut room[1..])
                    });
                } else {
                    return false;
                }
            }
            0xcc => self.whole(2, one.into()),
            0xcd => self.whole(3, u16::from_be_bytes([one, two]).into()),
            0xce => self.whole(5, u32::from_be_bytes([one, two, three, four]).into()),
            0xcf => self.whole(NUMBER_MAX, u64::from_be_bytes(*after)),
            0xe0.. => self.signed(1, first.cast_signed().into()),
            0xd0..=0xd3 => {
                let width = 1 << (first & 3);
                self.signed(1 + width, i64::from_be_bytes(*after) >> (64 - 8 * width));
            }
            _ => return false,
        }
        true
    }

    /// Prints the next [`DOUBLES`] values if they are decimals and the first is no price, and says whether it did.
    #[inline(always)]
    fn long_doubles(&mut self) -> bool {
        let Some(next) = self.rest.as_chunks::<NUMBER_MAX>().0.first_chunk::<DOUBLES>() else {
            return false;
        };
        let values = next.map(|[_, bits @ ..]| f64::from_be_bytes(bits));
        if next.iter().any(|[first, ..]| *first != 0xcb)
            || !values.iter().all(|value| is_decimal(value.abs()))
            || cents(values[0].abs()).is_some()
            || self.out.len() <= DOUBLES * NUMBER_ROOM
        {
            return false;
        }
        // All are formatted first: to copy digits that were just written, the processor has to wait.
        let (mut buffers, mut texts) = ([(); DOUBLES].map(|()| zmij::Buffer::new()), [""; DOUBLES]);
        for ((text, buffer), value) in texts.iter_mut().zip(&mut buffers).zip(values) {
            *text = buffer.format_finite(value);
        }
        for text in texts {
            self.digits(NUMBER_MAX, |room| copy_digits(text.as_bytes(), room));
        }
        true
    }

    #[inline(always)]
    fn whole(&mut self, size: usize, value: u64) {
        self.digits(
            size,
            #[inline(always)]
            |room| write_whole(value, room),
        );
    }

    #[inline(always)]
    fn signed(&mut self, size: usize, value: i64) {
        self.digits(size, |room| {
            let sign = usize::from(value < 0);
            room[0] = b'-';
            sign + write_whole(value.unsigned_abs(), &mut room[sign..])
        });
    }

    #[inline(always)]
    fn digits(&mut self, size: usize, write: impl FnOnce(&mut [u8]) -> usize) {
        let room = &mut self.out[1..][..NUMBER_ROOM];
        let len = write(room);
        room[len] = b',';
        self.advance(size, len + 1);
    }
}
