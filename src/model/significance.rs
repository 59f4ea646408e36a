//! How a log statement marks its event for the diagnosis of problems.

/// What a warning or error means for the diagnosis of problems. The log statement says so itself,
/// so that nothing depends on the wording of its line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Significance {
    /// What its level says.
    #[default]
    ByLevel,
    /// Nothing: the fault has a rule of its own, or is harmless.
    Ignored,
    /// A client and the port disagree about TLS.
    Handshake,
    /// As much as an error, for example because a job or a connection is lost.
    Fault,
    /// A lasting condition that is logged only about once a minute.
    Reminder,
    /// A proxy sends a PROXY protocol header that the port does not accept.
    ProxyHeader,
    /// Like [`Self::Ignored`], but a person must act on each line, so no rate limit drops one.
    Individual,
}

impl Significance {
    /// The key of the key-value pair that carries it in a log record. It is not printed.
    pub const KEY: &'static str = "significance";

    /// Its value in that pair.
    pub const fn code(self) -> u64 {
        self as u64
    }

    /// The reverse of [`Self::code`].
    pub fn from_code(code: u64) -> Option<Self> {
        let all = [
            Self::ByLevel,
            Self::Ignored,
            Self::Handshake,
            Self::Fault,
            Self::Reminder,
            Self::ProxyHeader,
            Self::Individual,
        ];
        all.into_iter().find(|one| one.code() == code)
    }
}
