//! The process-wide cryptography provider.

use std::sync::{Arc, LazyLock};

use rustls::crypto::CryptoProvider;

#[allow(deprecated, reason = "ring lacks post-quantum algorithms, but is simpler to build")]
pub(super) fn provider() -> Arc<CryptoProvider> {
    static PROVIDER: LazyLock<Arc<CryptoProvider>> =
        LazyLock::new(|| Arc::new(rustls::crypto::ring::default_provider()));
    Arc::clone(&PROVIDER)
}
