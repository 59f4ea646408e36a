//! An output buffer that appends small pieces with one bounds check each.
//!
//! Each piece is written into a fixed-size window, whatever its length, so copies need no loop or
//! call.

/// Size of the window that one piece may write to.
pub(super) const WINDOW: usize = 48;
/// Minimum and maximum bytes by which the vector is extended at a time. New bytes must be zeroed,
/// so the step grows with the output.
const STEP_MIN: usize = 256;
const STEP_MAX: usize = 1536;

pub(super) type Window = [u8; WINDOW];

/// Appends to a vector, which is longer than the written data until [`Output::finish`].
pub(super) struct Output<'a> {
    bytes: &'a mut Vec<u8>,
    len: usize,
    /// End of the last [`Output::append`], which truncated the vector.
    appended: usize,
}

// Everything is inlined so that the length stays in a register.
impl<'a> Output<'a> {
    /// Prepares `bytes` for about `expected` more bytes.
    #[inline(always)]
    pub fn new(bytes: &'a mut Vec<u8>, expected: usize) -> Self {
        let len = bytes.len();
        grow(bytes, len, WINDOW, expected);
        Self { bytes, len, appended: len }
    }

    #[inline(always)]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Bytes that can be written before the vector must be reallocated.
    #[inline(always)]
    pub fn spare(&self) -> usize {
        self.bytes.capacity() - self.len
    }

    #[inline(always)]
    pub fn written(&mut self) -> &mut [u8] {
        &mut self.bytes[..self.len]
    }

    /// Passes the next window to `write`, which returns the number of bytes it wrote.
    #[inline(always)]
    pub fn piece(&mut self, write: impl FnOnce(&mut Window) -> usize) {
        let window = match self.bytes.get_mut(self.len..).and_then(<[u8]>::first_chunk_mut) {
            Some(window) => window,
            None => next_window(self.bytes, self.len, self.appended),
        };
        self.len += write(window);
    }

    #[inline(always)]
    pub fn push(&mut self, byte: u8) {
        match self.bytes.get_mut(self.len) {
            Some(slot) => *slot = byte,
            None => next_window(self.bytes, self.len, self.appended)[0] = byte,
        }
        self.len += 1;
    }

    /// Passes the whole buffer and the current length to `write`, which returns the new length.
    #[inline(always)]
    pub fn fill<T>(&mut self, write: impl FnOnce(&mut [u8], usize) -> (usize, T)) -> T {
        let result;
        (self.len, result) = write(self.bytes, self.len);
        result
    }

    /// Makes sure that `needed` more bytes can be written.
    #[inline(always)]
    pub fn ensure(&mut self, needed: usize) {
        if self.bytes.len() - self.len < needed {
            grow(self.bytes, self.len, needed, STEP_MIN + self.len - self.appended);
        }
    }

    /// Removes the last byte if it equals `byte`.
    #[inline(always)]
    pub fn pop_if(&mut self, byte: u8) {
        self.len -= usize::from(self.written().last() == Some(&byte));
    }

    /// Lets `write` append to the vector directly. For large or rare values.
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
fn next_window(bytes: &mut Vec<u8>, at: usize, appended: usize) -> &mut Window {
    grow(bytes, at, WINDOW, STEP_MIN + at - appended);
    bytes[at..].first_chunk_mut().expect("the vector was just extended")
}

/// Reallocates only for the `needed` bytes. The `wanted` bytes are added as capacity allows.
fn grow(bytes: &mut Vec<u8>, at: usize, needed: usize, wanted: usize) {
    let min = at + needed;
    bytes.resize(bytes.capacity().clamp(min, min + wanted.min(STEP_MAX)), 0);
}
