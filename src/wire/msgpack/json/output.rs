//! Appends small pieces to a vector with one check of bounds each.
//!
//! A piece is written into room of a fixed size, whatever its own, so copies need no loop and no call.

/// Bytes that one piece may touch.
pub(super) const ROOM: usize = 48;
/// Room is made for so many bytes at a time.
const STEP: usize = 512;

pub(super) type Room = [u8; ROOM];

/// How far a series was converted.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    pub numbers: usize,
    pub read: usize,
    pub written: usize,
}

/// See the module. The vector is longer than what was written until [`Output::finish`].
pub(super) struct Output<'a> {
    bytes: &'a mut Vec<u8>,
    len: usize,
}

// All is inlined, so that the length stays in a register.
impl<'a> Output<'a> {
    #[inline(always)]
    pub fn new(bytes: &'a mut Vec<u8>) -> Self {
        Self { len: bytes.len(), bytes }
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
            None => make_room(self.bytes, self.len),
        };
        self.len += write(room);
    }

    #[inline(always)]
    pub fn push(&mut self, byte: u8) {
        match self.bytes.get_mut(self.len) {
            Some(place) => *place = byte,
            None => make_room(self.bytes, self.len)[0] = byte,
        }
        self.len += 1;
    }

    /// Lets `write` fill all room that is made already.
    #[inline(always)]
    pub fn series(&mut self, write: impl FnOnce(&mut [u8]) -> Progress) -> Progress {
        let done = write(&mut self.bytes[self.len..]);
        self.len += done.written;
        done
    }

    /// For what is large or rare: lets `write` append to the vector itself.
    #[inline(always)]
    pub fn append<T>(&mut self, write: impl FnOnce(&mut Vec<u8>) -> T) -> T {
        self.bytes.truncate(self.len);
        let result = write(self.bytes);
        self.len = self.bytes.len();
        result
    }

    #[inline(always)]
    pub fn finish(self) {
        self.bytes.truncate(self.len);
    }
}

#[cold]
fn make_room(bytes: &mut Vec<u8>, at: usize) -> &mut Room {
    bytes.resize(bytes.capacity().clamp(at + ROOM, at + STEP), 0);
    bytes[at..].first_chunk_mut().expect("it was just made")
}
