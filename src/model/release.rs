//! Zeebe releases, for handling their differences on the wire.

use std::fmt;

/// Major and minor number of a broker's version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release {
    major: u32,
    minor: u32,
}

impl Release {
    /// The first with job UPDATE, message correlation and clock commands.
    pub const V8_6: Self = Self::new(8, 6);
    /// The first that returns a deployed resource.
    pub const V8_7: Self = Self::new(8, 7);
    /// The first whose brokers authorize commands themselves.
    pub const V8_8: Self = Self::new(8, 8);
    /// The first with business ids and cluster variables.
    pub const V8_9: Self = Self::new(8, 9);
    /// The first whose subject names are prefixed with the partition group.
    pub const V8_10: Self = Self::new(8, 10);
    /// The newest release whose API beegate knows.
    pub const SUPPORTED: Self = Self::V8_10;
    /// The release that an unknown version counts as.
    pub const NEWEST: Self = Self::new(u32::MAX, 0);

    const fn new(major: u32, minor: u32) -> Self {
        Self { major, minor }
    }

    /// The release of a version string such as `8.6.0` or `8.10.0-SNAPSHOT`.
    #[must_use]
    pub fn of(version: &str) -> Self {
        let mut numbers = version.split('.').map(str::parse);
        match (numbers.next(), numbers.next()) {
            (Some(Ok(major)), Some(Ok(minor))) => Self::new(major, minor),
            _ => Self::NEWEST,
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_compare_by_number_and_unknown_ones_are_new() {
        assert!(Release::of("8.5.8") < Release::V8_6);
        assert_eq!(Release::of("8.7.0-SNAPSHOT"), Release::V8_7);
        assert!(Release::of("8.10.0") > Release::of("8.9.3"));
        for unknown in ["", "8", "development", "8.x"] {
            assert_eq!(Release::of(unknown), Release::NEWEST, "{unknown}");
        }
    }
}
