//! Collects the settings of Camunda 8.8 and later, which is secured by default.

use super::document::Setting;
use super::spelling::canonical;

/// What the JVM settings reveal about the cluster's security.
#[derive(Default)]
pub(crate) struct SecuritySettings {
    /// The authentication method, or else the first setting of 8.8 or later.
    pub(crate) of_cluster: Option<Setting>,
    /// The first one that configures a gateway, and so also counts with the embedded broker.
    pub(crate) of_gateway: Option<Setting>,
    /// `unprotected-api = true`, which cancels the others.
    pub(crate) unprotected: Option<Setting>,
    /// `unprotected-api` with any other value.
    pub(crate) protected: Option<Setting>,
}

impl SecuritySettings {
    /// Takes note of a known JVM setting.
    pub(crate) fn observe(&mut self, setting: Setting) {
        let name = canonical(&setting.name);
        let value = setting.text.trim().to_ascii_lowercase();
        match name.as_str() {
            "camundasecurityauthenticationmethod" => self.of_cluster = Some(setting.clone()),
            "camundasecurityauthenticationunprotectedapi" => {
                let is_true = matches!(value.as_str(), "true" | "on" | "yes" | "1");
                self.unprotected = is_true.then(|| setting.clone());
                self.protected = (!is_true).then(|| setting.clone());
                self.of_gateway.get_or_insert(setting.clone());
            }
            // Every member needs it to join, so it does not show that a JVM gateway is replaced.
            "camundaclustercompressionalgorithm" if value == "gzip" || value == "snappy" => return,
            "springprofilesactive" if value.contains("consolidated-auth") => {}
            "camundamode" if !value.is_empty() => {}
            _ if name.starts_with("camundaapi") || name.starts_with("camundacluster") => {
                self.of_gateway.get_or_insert(setting.clone());
            }
            _ if name.starts_with("camundasecurity") => {}
            _ if name.starts_with("camundaphysicaltenants") => {}
            _ => return,
        }
        self.of_cluster.get_or_insert(setting);
    }
}
