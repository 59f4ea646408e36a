//! Priority classes for load shedding. The table of [`CommandKind`](super::command::CommandKind)
//! assigns a class to each command.

/// The priority of a command under overload, in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Polls for work.
    Poll,
    /// Starts new work.
    Creation,
    /// Advances existing work.
    Progress,
    /// A worker's report on its job, which ends work or prevents it from being done twice.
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

    /// The part of a limit that commands of this class and lower ones may fill.
    pub fn share(self, limit: usize) -> usize {
        (limit / 8 * self.eighths() + limit % 8 * self.eighths() / 8).max(1)
    }
}
