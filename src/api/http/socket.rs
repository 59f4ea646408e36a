//! What actix-web reads from and writes to: the socket, TLS, and what watches the bytes in between.

use std::cell::{Cell, RefCell};
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::connection::{Connection, HalfClose};
use super::turn::Turn;

/// Bytes both ways.
pub(super) trait Bytes: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Bytes for T {}

/// A client's connection, with what its requests are to know of it.
pub(super) struct ClientIo {
    io: Box<dyn Bytes>,
    last_word: Rc<HalfClose>,
    turn: Rc<Turn>,
    /// What is left to write of a question whether the client is there.
    question: &'static [u8],
    connection: RefCell<Option<Connection>>,
}

/// An answer before the answer, which every client of HTTP/1.1 passes over.
const QUESTION: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

impl ClientIo {
    /// See the type.
    pub(super) fn new(io: Box<dyn Bytes>, connection: Connection) -> Self {
        let (last_word, turn) = (Rc::clone(&connection.half_close), Rc::clone(&connection.turn));
        Self { io, last_word, turn, question: &[], connection: RefCell::new(Some(connection)) }
    }

    /// What the requests are to know; it is there once.
    pub(super) fn take_connection(&self) -> Option<Connection> {
        self.connection.take()
    }

    /// Writes the question to its end, if it was begun.
    fn poll_question(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.question.is_empty() {
            match ready!(Pin::new(&mut self.io).poll_write(cx, self.question))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.question = self.question.get(written..).unwrap_or_default(),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for ClientIo {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = buffer.remaining();
        ready!(Pin::new(&mut self.io).poll_read(cx, buffer))?;
        match buffer.remaining() {
            left if left < room => self.last_word.record_read(),
            0 => {}
            _ => self.last_word.record_eof(),
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for ClientIo {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.turn.end(cx);
        ready!(self.poll_question(cx))?;
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.turn.end(cx);
        ready!(self.poll_question(cx))?;
        Pin::new(&mut self.io).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    /// actix-http calls it whenever it ran and everything before is written.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.turn.end(cx);
        if self.last_word.should_probe() {
            self.question = QUESTION;
        }
        ready!(self.poll_question(cx))?;
        if self.last_word.is_eof() {
            // Nothing can be written, too, once the client's system has refused something.
            ready!(Pin::new(&mut self.io).poll_write(cx, &[]))?;
        }
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

/// How actix-http begins its answer to a head that takes too long. It asks nobody before.
const TIMEOUT: &[u8] = b"HTTP/1.1 408 ";

/// Counts answers with status 408: ours, of which it is told, and those that actix-http gives by itself.
pub(super) struct Timeouts<T> {
    inner: T,
    own: Rc<Cell<u32>>,
    told: Box<dyn FnMut()>,
}

impl<T> Timeouts<T> {
    /// Tells `told` of those that are not among `own`.
    pub(super) fn new(inner: T, own: Rc<Cell<u32>>, told: Box<dyn FnMut()>) -> Self {
        Self { inner, own, told }
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for Timeouts<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_read(cx, buffer)
    }
}

/// Not vectored: actix-http writes each answer's head at the begin of a piece.
impl<T: AsyncWrite + Unpin> AsyncWrite for Timeouts<T> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.inner).poll_write(cx, bytes);
        if matches!(written, Poll::Ready(Ok(_))) && bytes.starts_with(TIMEOUT) {
            match self.own.get().checked_sub(1) {
                Some(left) => self.own.set(left),
                None => (self.told)(),
            }
        }
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}
