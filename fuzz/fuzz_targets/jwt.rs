//! Fuzzes tokens: none is accepted without a private key, and any claims yield a caller or a
//! refusal.

#![no_main]

use std::sync::LazyLock;

use beegate_auth::core::jwks::{self, Key};
use beegate_auth::core::jwt::{Claims, Token};
use beegate_auth::core::principal::PrincipalClaims;
use beegate_auth::core::rules::Rules;
use beegate_model::Millis;
use libfuzzer_sys::fuzz_target;

const NOW: Millis = Millis(1_700_000_000_000);

/// One public key of each type. Nobody has the private keys.
static KEYS: LazyLock<Vec<Key>> =
    LazyLock::new(|| jwks::keys(include_bytes!("../keys.json")).expect("a key set"));

static RULES: LazyLock<Rules> = LazyLock::new(|| Rules {
    audiences: vec!["zeebe".to_owned()],
    issuer: Some("issuer".to_owned()),
    tenants_claim: Some("$.access[*].tenants".parse().expect("a path")),
    principal: PrincipalClaims {
        username: "sub".parse().expect("a path"),
        ..PrincipalClaims::default()
    },
    needs_principal: true,
    skew: Millis(60_000),
    nbf_skew: Millis(60_000),
});

fuzz_target!(|text: &str| {
    if let Ok(token) = Token::parse(text) {
        assert!(token.verify(KEYS.iter()).is_err(), "accepts a forged signature");
    }
    // A fuzzer cannot sign, so the claims are also read the way that skips the signature.
    if let Ok(claims) = Claims::verified_elsewhere(text.as_bytes())
        && let Ok(verified) = RULES.check(&claims, NOW)
    {
        assert!(verified.expires > NOW, "accepts an expired token");
    }
});
