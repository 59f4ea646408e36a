//! Recognising a text without keeping it.

use aws_lc_rs::digest::{SHA256, digest};

/// The SHA-256 of a text, in hexadecimal. It is fast and unsalted, and so not meant for passwords.
pub fn fingerprint(text: &str) -> String {
    digest(&SHA256, text.as_bytes()).as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}
