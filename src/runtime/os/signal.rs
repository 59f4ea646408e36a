//! The signals that beegate handles.

/// A request to a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// Ctrl-C.
    Interrupt,
    /// On Windows, Ctrl-Break or the closing of the console.
    Terminate,
    /// Never occurs on Windows.
    Hangup,
}

impl Signal {
    /// Those that ask a process to stop.
    pub const STOP: &[Self] = &[Self::Interrupt, Self::Terminate];

    /// Its name on Unix.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Interrupt => "SIGINT",
            Self::Terminate => "SIGTERM",
            Self::Hangup => "SIGHUP",
        }
    }
}
