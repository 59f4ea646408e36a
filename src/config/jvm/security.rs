//! Collects the settings (`camunda.security.*`) that reveal whether a cluster is secured.

use std::collections::BTreeMap;

use super::spelling::canonical;
use crate::error::Source;

pub(crate) const METHOD: &str = "camundasecurityauthenticationmethod";
pub(crate) const UNPROTECTED: &str = "camundasecurityauthenticationunprotectedapi";
const AUTHORIZATIONS: &str = "camundasecurityauthorizationsenabled";
const TENANT_CHECKS: &str = "camundasecuritymultitenancychecksenabled";
const COMPRESSION: &str = "camundaclustercompressionalgorithm";

/// What the JVM settings reveal about the cluster's security.
#[derive(Default)]
pub(crate) struct SecuritySettings {
    /// The settings that say that the cluster is secured, by canonical name: source and spelling.
    pub(crate) secured: BTreeMap<String, (Source, String)>,
    /// `unprotected-api = true`, which overrides them.
    pub(crate) unprotected: Option<(Source, String)>,
    /// The first setting of a gateway of 8.8 or later. Those are secured by default.
    pub(crate) secured_by_default: Option<(Source, String)>,
    /// The first setting that shows the same of a cluster, but not that a gateway is replaced.
    pub(crate) of_newer_cluster: Option<(Source, String)>,
}

impl SecuritySettings {
    /// Takes note of a known JVM setting.
    pub(crate) fn observe(&mut self, at: &Source, name: &str, value: &str) {
        let (key, value) = (canonical(name), value.trim().to_ascii_lowercase());
        let is_true = matches!(value.as_str(), "true" | "on" | "yes" | "1");
        if key.starts_with("camundasecurity")
            || key.starts_with("camundaphysicaltenants")
            || (key == "springprofilesactive" && value.contains("consolidated-auth"))
        {
            self.of_newer_cluster.get_or_insert_with(|| (at.clone(), name.to_owned()));
        }
        let secures = match key.as_str() {
            METHOD => matches!(value.as_str(), "basic" | "oidc"),
            AUTHORIZATIONS | TENANT_CHECKS => is_true,
            UNPROTECTED => {
                self.unprotected = is_true.then(|| (at.clone(), name.to_owned()));
                !is_true
            }
            // Every member needs it to join, so it does not show that a JVM gateway is replaced.
            COMPRESSION if matches!(value.as_str(), "gzip" | "snappy") => false,
            key if key.starts_with("camundaapi") || key.starts_with("camundacluster") => {
                self.secured_by_default.get_or_insert_with(|| (at.clone(), name.to_owned()));
                false
            }
            _ => false,
        };
        if secures {
            self.secured.insert(key, (at.clone(), name.to_owned()));
        } else {
            self.secured.remove(&key);
        }
    }
}
