//! The version that the broker reports, and the release whose rules it follows.

use beegate_config::CamundaVersion;
use beegate_model::Release;

/// The Zeebe version whose protocol and record format this broker implements.
pub const VERSION: &str = "8.10.0";

/// The release that `broker.camunda_version` selects, if any.
pub fn release(version: CamundaVersion) -> Option<Release> {
    match version {
        CamundaVersion::Unset => None,
        CamundaVersion::V8_6 => Some(Release::V8_6),
        CamundaVersion::V8_7 => Some(Release::V8_7),
        CamundaVersion::V8_8 => Some(Release::V8_8),
        CamundaVersion::V8_9 => Some(Release::V8_9),
        CamundaVersion::V8_10 => Some(Release::V8_10),
    }
}

/// The version that the broker announces. Gateways enable features by it.
pub fn announced(version: CamundaVersion) -> String {
    release(version).map_or_else(|| VERSION.to_owned(), |release| format!("{release}.0"))
}
