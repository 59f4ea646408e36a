//! The signals that beegate handles or sends.

/// A request to a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// Ctrl-C.
    Interrupt,
    /// On Windows, Ctrl-Break or the closing of the console.
    Terminate,
    /// Never occurs on Windows.
    Hangup,
    /// A write exceeds the limit on the size of files. Never occurs on Windows.
    FileTooLarge,
    /// Ends a process at once. It cannot be watched.
    Kill,
    /// Suspends a process, except on Windows. It cannot be watched.
    Freeze,
    /// Lets a suspended process continue.
    Resume,
}

impl Signal {
    /// Those that ask a process to stop.
    pub const ENDING: &[Self] = &[Self::Interrupt, Self::Terminate];

    /// Its name on Unix.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Interrupt => "SIGINT",
            Self::Terminate => "SIGTERM",
            Self::Hangup => "SIGHUP",
            Self::FileTooLarge => "SIGXFSZ",
            Self::Kill => "SIGKILL",
            Self::Freeze => "SIGSTOP",
            Self::Resume => "SIGCONT",
        }
    }
}
