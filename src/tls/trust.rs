//! Trust settings for outgoing https: identity providers, collectors, the cluster's REST API and
//! other gateways.

use rustls::{ClientConfig, RootCertStore};

use super::crypto::provider;
use super::material;
use super::watch::{FILE_MAX, TlsError, read};
use beegate_model::event;

/// Trusts the authorities in `ca_file`, which the setting `key` names, or the system's where that is empty.
///
/// # Errors
/// [`TlsError`] names the setting and the file.
pub fn client(key: &'static str, ca_file: &str) -> Result<ClientConfig, TlsError> {
    let authorities = match ca_file {
        "" => system_roots(),
        file => read(file, FILE_MAX).and_then(|text| material::authorities(&text)).map_err(
            |problem| TlsError::File { key: key.to_owned(), file: file.to_owned(), problem },
        )?,
    };
    Ok(ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(|cause| TlsError::Setup { table: key, cause })?
        .with_root_certificates(authorities)
        .with_no_client_auth())
}

fn system_roots() -> RootCertStore {
    let mut store = RootCertStore::empty();
    let found = rustls_native_certs::load_native_certs();
    for error in &found.errors {
        event!(Warn, "system_certificates_not_read", cause = quoted(error));
    }
    // Some systems ship malformed certificates; the remaining ones are enough.
    let (_, unusable) = store.add_parsable_certificates(found.certs);
    if unusable > 0 {
        event!(Debug, "system_certificates_unusable", count = unusable);
    }
    store
}
