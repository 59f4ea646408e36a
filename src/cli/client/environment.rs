//! The environment variables of Camunda's clients. They disagree on names, so each setting has
//! several; the first that is set wins.

use std::collections::BTreeMap;

type Names = &'static [&'static str];

pub(super) const GRPC_ADDRESS: Names =
    &["CAMUNDA_GRPC_ADDRESS", "CAMUNDA_CLIENT_GRPCADDRESS", "ZEEBE_GRPC_ADDRESS", "ZEEBE_ADDRESS"];
pub(super) const REST_ADDRESS: Names = &[
    "CAMUNDA_REST_ADDRESS",
    "CAMUNDA_CLIENT_RESTADDRESS",
    "ZEEBE_REST_ADDRESS",
    "CAMUNDA_BASE_URL",
];
pub(super) const SECURE: Names = &["CAMUNDA_SECURE_CONNECTION"];
pub(super) const INSECURE: Names = &["ZEEBE_INSECURE_CONNECTION"];
pub(super) const CA_FILE: Names = &[
    "CAMUNDA_CA_CERTIFICATE_PATH",
    "CAMUNDA_MTLS_CA_PATH",
    "CAMUNDA_CUSTOM_ROOT_CERT_PATH",
    "ZEEBE_CA_CERTIFICATE_PATH",
];
pub(super) const CERT_FILE: Names = &["CAMUNDA_MTLS_CERT_PATH", "CAMUNDA_CUSTOM_CERT_CHAIN_PATH"];
pub(super) const KEY_FILE: Names = &["CAMUNDA_MTLS_KEY_PATH", "CAMUNDA_CUSTOM_PRIVATE_KEY_PATH"];
pub(super) const AUTH_STRATEGY: Names = &["CAMUNDA_AUTH_STRATEGY"];
pub(super) const TOKEN: Names = &["CAMUNDA_OAUTH_TOKEN"];
pub(super) const USER: Names = &["CAMUNDA_BASIC_AUTH_USERNAME", "CAMUNDA_USERNAME"];
pub(super) const PASSWORD: Names = &["CAMUNDA_BASIC_AUTH_PASSWORD", "CAMUNDA_PASSWORD"];
pub(super) const CLIENT_ID: Names =
    &["CAMUNDA_CLIENT_ID", "CAMUNDA_CLIENT_AUTH_CLIENTID", "ZEEBE_CLIENT_ID"];
pub(super) const CLIENT_SECRET: Names =
    &["CAMUNDA_CLIENT_SECRET", "CAMUNDA_CLIENT_AUTH_CLIENTSECRET", "ZEEBE_CLIENT_SECRET"];
pub(super) const TOKEN_URL: Names =
    &["CAMUNDA_OAUTH_URL", "CAMUNDA_AUTHORIZATION_SERVER_URL", "ZEEBE_AUTHORIZATION_SERVER_URL"];
pub(super) const AUDIENCE: Names =
    &["CAMUNDA_TOKEN_AUDIENCE", "CAMUNDA_ZEEBE_OAUTH_AUDIENCE", "ZEEBE_TOKEN_AUDIENCE"];
pub(super) const SCOPE: Names =
    &["CAMUNDA_TOKEN_SCOPE", "CAMUNDA_OAUTH_SCOPE", "ZEEBE_TOKEN_SCOPE"];
pub(super) const TENANT: Names = &["CAMUNDA_DEFAULT_TENANT_ID", "CAMUNDA_TENANT_ID"];

/// A snapshot of the environment.
#[derive(Clone, Default)]
pub(super) struct Environment(BTreeMap<String, String>);

impl Environment {
    pub(super) fn of_process() -> Self {
        let text = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        };
        Self(std::env::vars_os().filter_map(text).collect())
    }

    #[cfg(test)]
    pub(super) fn of(variables: &str) -> Self {
        let pairs = variables.split_whitespace().filter_map(|pair| pair.split_once('='));
        Self(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// The value of the first variable that is set. An empty one counts as unset.
    pub(super) fn get(&self, names: Names) -> Option<&str> {
        self.find(names).map(|(_, value)| value)
    }

    /// Like [`Self::get`], with the variable's name.
    pub(super) fn find(&self, names: Names) -> Option<(&'static str, &str)> {
        let mut set = names.iter().filter_map(|name| Some((*name, self.0.get(*name)?.as_str())));
        set.find(|(_, value)| !value.is_empty())
    }

    /// Whether the setting has this value, ignoring case.
    pub(super) fn is(&self, names: Names, value: &str) -> bool {
        self.get(names).is_some_and(|set| set.eq_ignore_ascii_case(value))
    }
}

/// The variables that say where a gateway is, and how to connect and log in to it.
#[cfg(feature = "broker")]
pub(crate) fn connection_variables() -> impl Iterator<Item = &'static str> {
    const CLOUD: Names = &["CAMUNDA_CLIENT_MODE", "CAMUNDA_CLIENT_CLOUD_CLUSTERID"];
    let addresses = [GRPC_ADDRESS, REST_ADDRESS, SECURE, INSECURE, CLOUD];
    let credentials = [AUTH_STRATEGY, TOKEN, USER, PASSWORD, CLIENT_ID, CLIENT_SECRET, TOKEN_URL];
    addresses.into_iter().chain(credentials).flatten().copied()
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_manual_lists_every_variable() {
        let manual = include_str!("../../../docs/reference/cli.md");
        let (source, _) = include_str!("environment.rs").split_once("struct").expect("the names");
        for name in source.split('"').skip(1).step_by(2) {
            assert!(manual.contains(&format!("`{name}")), "{name}");
        }
    }
}
