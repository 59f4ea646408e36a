//! The releases of Camunda that beegate knows. `behaviour` has their differences in the broker.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Major and minor number of a broker's version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Release {
    major: u32,
    minor: u32,
}

macro_rules! releases {
    ($($(#[$doc:meta])* $id:ident = $major:literal, $minor:literal, $name:literal;)*) => {
        impl Release {
            $($(#[$doc])* pub const $id: Self = Self::new($major, $minor);)*
            /// The releases that the embedded broker can follow, oldest first.
            pub const ALL: &[Self] = &[$(Self::$id),*];
            /// Their names, which are the values of `--camunda`.
            pub const NAMES: [&str; Self::ALL.len()] = [$($name),*];
            /// The version that stands for [`Self::SUPPORTED`].
            pub const SUPPORTED_VERSION: &str = [$(concat!($name, ".0")),*][Self::ALL.len() - 1];
        }

        /// `broker.camunda_version`: the release whose rules the embedded broker follows.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
        pub enum CamundaVersion {
            $($(#[$doc])* #[serde(rename = $name)] $id,)*
        }

        impl CamundaVersion {
            /// The release that it selects.
            pub const fn release(self) -> Release {
                match self {
                    $(Self::$id => Release::$id,)*
                }
            }
        }
    };
}

releases! {
    /// The first with job UPDATE, message correlation and clock commands.
    V8_6 = 8, 6, "8.6";
    /// The first that returns a deployed resource.
    V8_7 = 8, 7, "8.7";
    /// The first whose brokers authorize commands themselves.
    V8_8 = 8, 8, "8.8";
    /// The first with business ids and cluster variables.
    V8_9 = 8, 9, "8.9";
    /// The first whose subject names are prefixed with the physical tenant.
    V8_10 = 8, 10, "8.10";
}

impl CamundaVersion {
    /// Whether it is a release without authorizations, whose commands name no caller.
    pub const fn is_before_8_8(self) -> bool {
        matches!(self, Self::V8_6 | Self::V8_7)
    }

    /// The version that the broker announces. Gateways enable features by it, and a patch of 8.10
    /// has added one.
    pub fn announced(self) -> String {
        let patch = if self == Self::V8_10 { 9 } else { 0 };
        format!("{}.{patch}", self.release())
    }
}

impl Release {
    /// The oldest release whose brokers the gateway supports.
    pub const OLDEST: Self = Self::new(8, 5);
    /// The newest release whose API beegate knows.
    pub const SUPPORTED: Self = Self::ALL[Self::ALL.len() - 1];
    /// The release that an unknown version counts as.
    pub const NEWEST: Self = Self::new(u32::MAX, 0);

    /// The release `major.minor`.
    pub const fn new(major: u32, minor: u32) -> Self {
        Self { major, minor }
    }

    /// A patch of this release.
    pub const fn patch(self, patch: u32) -> Version {
        Version { release: self, patch }
    }

    /// The release of a version string such as `8.6.0` or `8.10.0-SNAPSHOT`.
    pub fn of(version: &str) -> Self {
        let mut numbers = version.split('.').map(str::parse);
        match (numbers.next(), numbers.next()) {
            (Some(Ok(major)), Some(Ok(minor))) => Self::new(major, minor),
            _ => Self::NEWEST,
        }
    }
}

impl Default for Release {
    /// The release that the embedded broker follows unless another is chosen.
    fn default() -> Self {
        Self::SUPPORTED
    }
}

/// A broker's version. Versions are ordered from the oldest to the newest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    /// Its major and minor number.
    pub release: Release,
    patch: u32,
}

impl Version {
    /// Reads a version string. An unreadable part counts as the newest.
    pub fn of(version: &str) -> Self {
        let patch = version.split(['.', '-', '+']).nth(2).and_then(|patch| patch.parse().ok());
        Release::of(version).patch(patch.unwrap_or(u32::MAX))
    }
}

/// Something that a call relies on, and that older brokers would silently omit. It is checked again
/// when the call is sent, because it may wait for a leader that is older than the cluster was.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Requirement {
    /// A field of the request, and the first version that supports it.
    Field(&'static str, Version),
    /// The check of a tenant that the caller is not known to have.
    TenantCheck,
}

impl Requirement {
    /// The first version that meets it.
    pub fn since(self) -> Version {
        match self {
            Self::Field(_, since) => since,
            Self::TenantCheck => Release::V8_8.patch(0),
        }
    }

    /// Makes this the requirement of a call, unless that already needs brokers as new.
    pub fn add_to(self, requirement: &mut Option<Self>) {
        if requirement.is_none_or(|earlier| earlier.since() < self.since()) {
            *requirement = Some(self);
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

/// The first version of a release is named like the release.
impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.patch {
            0 => self.release.fmt(f),
            patch => write!(f, "{}.{patch}", self.release),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_is_sorted_and_its_names_match_its_numbers() {
        assert!(Release::ALL.is_sorted());
        assert_eq!(Release::NAMES.map(Release::of), Release::ALL);
    }

    #[test]
    fn versions_compare_by_number_and_unknown_ones_are_new() {
        assert!(Release::of("8.5.8") < Release::V8_6);
        assert_eq!(Release::of("8.7.0-SNAPSHOT"), Release::V8_7);
        assert!(Release::of("8.10.0") > Release::of("8.9.3"));
        for unknown in ["", "8", "development", "8.x"] {
            assert_eq!(Release::of(unknown), Release::NEWEST, "{unknown}");
        }
        let versions = ["8.9.28", "8.10.0-alpha5", "8.10.6", "8.10.10", "8.11.0", "development"];
        assert!(versions.map(Version::of).is_sorted_by(|older, newer| older < newer));
    }
}
