//! Appends small pieces to a vector with one check of bounds each.
//!
//! A piece is written into room of a fixed size, whatever its own, so copies need no loop and no call.

/// Bytes that one piece may touch.
pub(super) const ROOM: usize = 48;
/// Least and most bytes that room is made for at a time. It has to be zeroed, so it grows with what was needed.
const STEP_MIN: usize = 256;
const STEP_MAX: usize = 1536;

pub(super) type Room = [u8; ROOM];

/// See the module. The vector is longer than what was written until [`Output::finish`].
pub(super) struct Output<'a> {
    bytes: &'a mut Vec<u8>,
    len: usize,
    /// Where the last [`Output::append`] ended, which gave all room up.
    appended: usize,
}

// All is inlined, so that the length stays in a register.
impl<'a> Output<'a> {
    /// With room for the bytes that are `expected`.
    #[inline(always)]
    pub fn new(bytes: &'a mut Vec<u8>, expected: usize) -> Self {
        let len = bytes.len();
        grow(bytes, len, ROOM, expected);
        Self { bytes, len, appended: len }
    }

    #[inline(always)]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Bytes that can be written before the vector has to be moved.
    #[inline(always)]
    pub fn spare(&self) -> usize {
        self.bytes.capacity() - self.len
    }

    #[inline(always)]
    pub fn written(&mut self) -> &mut [u8] {
        &mut self.bytes[..self.len]
    }

    /// Lets `write` fill the room behind what was written, and keeps as many bytes as it says.
    #[inline(always)]
    pub fn piece(&mut self, write: impl FnOnce(&mut Room) -> usize) {
        let room = match self.bytes.get_mut(self.len..).and_then(<[u8]>::first_chunk_mut) {
            Some(room) => room,
            None => make_room(self.bytes, self.len, self.appended),
        };
        self.len += write(room);
    }

    #[inline(always)]
    pub fn push(&mut self, byte: u8) {
        match self.bytes.get_mut(self.len) {
            Some(place) => *place = byte,
            None => make_room(self.bytes, self.len, self.appended)[0] = byte,
        }
        self.len += 1;
    }

    /// Gives `write` all that was written and the room behind it, and where they meet. It says where they do afterwards.
    #[inline(always)]
    pub fn fill<T>(&mut self, write: impl FnOnce(&mut [u8], usize) -> (usize, T)) -> T {
        let result;
        (self.len, result) = write(self.bytes, self.len);
        result
    }

    /// Sees to it that there is room for so many bytes.
    #[inline(always)]
    pub fn ensure(&mut self, needed: usize) {
        if self.bytes.len() - self.len < needed {
            grow(self.bytes, self.len, needed, STEP_MIN + self.len - self.appended);
        }
    }

    /// The same as far as the vector need not be moved for it. It is a call, which leaves the converter its registers.
    #[inline(always)]
    pub fn wish(&mut self, wanted: usize) {
        grow_in_place(self.bytes, self.len, wanted);
    }

    /// Removes the last byte if it is this one.
    #[inline(always)]
    pub fn take_back(&mut self, byte: u8) {
        self.len -= usize::from(self.written().last() == Some(&byte));
    }

    /// For what is large or rare: lets `write` append to the vector itself.
    #[inline(always)]
    pub fn append<T>(&mut self, write: impl FnOnce(&mut Vec<u8>) -> T) -> T {
        self.bytes.truncate(self.len);
        let result = write(self.bytes);
        (self.len, self.appended) = (self.bytes.len(), self.bytes.len());
        result
    }

    #[inline(always)]
    pub fn finish(self) {
        self.bytes.truncate(self.len);
    }
}

#[cold]
fn make_room(bytes: &mut Vec<u8>, at: usize, appended: usize) -> &mut Room {
    grow(bytes, at, ROOM, STEP_MIN + at - appended);
    bytes[at..].first_chunk_mut().expect("it was just made")
}

#[inline(never)]
fn grow_in_place(bytes: &mut Vec<u8>, at: usize, wanted: usize) {
    if bytes.len() - at < wanted {
        bytes.resize(bytes.capacity().min(at + STEP_MAX), 0);
    }
}

/// The vector is moved for what is `needed`, never for what is `wanted` besides.
fn grow(bytes: &mut Vec<u8>, at: usize, needed: usize, wanted: usize) {
    let least = at + needed;
    bytes.resize(bytes.capacity().clamp(least, least + wanted.min(STEP_MAX)), 0);
}
