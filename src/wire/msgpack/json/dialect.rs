//! The two JSON dialects: lenient for gRPC, strict for REST.

/// How strictly JSON is parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonDialect {
    /// gRPC: blank input is the empty document, single quotes and a byte order mark are accepted,
    /// and duplicate keys are preserved.
    Lenient,
    /// REST: standard JSON. The last of several duplicate keys wins.
    Strict,
}

impl JsonDialect {
    /// Maximum nesting depth. The JVM gateway has no limit for gRPC, and its REST parser stops at
    /// 1000. No real document comes near either limit, and each level costs memory.
    pub const fn max_depth(self) -> usize {
        match self {
            Self::Lenient => 10_000,
            Self::Strict => 1_000,
        }
    }
}
