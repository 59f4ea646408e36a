//! Fuzzes key sets: a document is refused or has keys, and no key accepts a signature of zeros.

#![no_main]

use beegate_auth::core::algorithm::Algorithm;
use beegate_auth::core::jwks;
use libfuzzer_sys::fuzz_target;

/// Each algorithm, with the length of its signatures.
const SIGNATURES: [(Algorithm, usize); 6] = [
    (Algorithm::Rs256, 256),
    (Algorithm::Rs384, 256),
    (Algorithm::Rs512, 256),
    (Algorithm::Es256, 64),
    (Algorithm::Es384, 96),
    (Algorithm::Es512, 132),
];

fuzz_target!(|document: &[u8]| {
    let Ok(keys) = jwks::keys(document) else { return };
    assert!(!keys.is_empty(), "accepts a set without keys");
    for key in &keys {
        for (algorithm, length) in SIGNATURES {
            assert!(key.verify(algorithm, b"message", &vec![0; length]).is_err(), "{key:?}");
        }
    }
});
