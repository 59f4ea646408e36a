//! Who gives way when not all commands can be taken. Each command names its class in the table of
//! [`CommandKind`](super::CommandKind).

/// How important a command is when not all can be taken: the later it stands here, the more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Asks for work.
    Poll,
    /// Begins work.
    Creation,
    /// Moves work on.
    Progress,
    /// Ends work, or keeps it from being done twice: what a worker says of its job.
    Completion,
}

impl Class {
    /// How many eighths of a limit it may fill.
    const fn eighths(self) -> usize {
        match self {
            Self::Poll => 5,
            Self::Creation => 6,
            Self::Progress => 7,
            Self::Completion => 8,
        }
    }

    /// How much of a limit commands of this class and lower ones may fill.
    #[must_use]
    pub fn share(self, limit: usize) -> usize {
        (limit / 8 * self.eighths() + limit % 8 * self.eighths() / 8).max(1)
    }
}
