//! Ends the connection to a server that neither reads nor closes.
//!
//! hyper keeps the connection of an abandoned request until its buffer is written.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{Sleep, sleep};

/// Limits how long the writes to one socket may wait without progress.
#[derive(Debug)]
pub struct WriteTimeout {
    limit: Duration,
    /// Set while a write waits.
    timer: Option<Pin<Box<Sleep>>>,
}

impl WriteTimeout {
    /// A timeout that starts when a write has to wait.
    pub fn new(limit: Duration) -> Self {
        Self { limit, timer: None }
    }

    /// Gives the next write the whole time again.
    pub fn restart(&mut self) {
        self.timer = None;
    }

    /// Passes on the result of a write to `tcp`, or fails it if it has waited too long.
    pub fn check(
        &mut self,
        cx: &mut Context<'_>,
        tcp: &TcpStream,
        written: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        if written.is_ready() {
            self.restart();
            return written;
        }
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep(self.limit)));
        ready!(timer.as_mut().poll(cx));
        // After an orderly close, the kernel would keep the unsent bytes for minutes.
        tcp.set_zero_linger()?;
        Poll::Ready(Err(ErrorKind::TimedOut.into()))
    }
}
