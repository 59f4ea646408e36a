//! Tests of token verification and of the key cache, in simulated time.

use std::assert_matches;
use std::sync::Arc;

use harness::tokens::{RSA_1, RSA_2, Signer, encoded, jwks as document, token};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::Refusal;
use super::jwks::{self, JwksError, Key};
use super::jwt::Token;
use super::keys::{ABSENT_MAX, KeyCache, Lookup};
use super::rules::{Rules, Verified};
use beegate_model::Millis;

const NOW: Millis = Millis(1_700_000_000_000);
const SECOND: i64 = 1_000;
const HOUR: i64 = 3_600 * SECOND;

fn rsa() -> Signer {
    Signer::rsa("k1", RSA_1, "RS256")
}

fn key(signer: &Signer) -> Key {
    jwks::keys(document(&[signer]).as_bytes()).expect("a key set").remove(0)
}

fn claims() -> Value {
    json!({"aud": ["account", "zeebe-api"], "iss": "https://idp", "exp": NOW.0 / 1000 + 60})
}

fn rules() -> Rules {
    Rules { audiences: vec!["other".to_owned(), "zeebe-api".to_owned()], ..Rules::default() }
}

fn verify(token: &str, key: &Key, rules: &Rules) -> Result<Verified, Refusal> {
    rules.check(&Token::parse(token)?.verify([key])?, NOW)
}

/// Checks claims that are properly signed, with one claim changed.
fn with(name: &str, value: Value) -> Result<Verified, Refusal> {
    let mut claims = claims();
    match value {
        Value::Null => drop(claims.as_object_mut().expect("an object").remove(name)),
        value => claims[name] = value,
    }
    verify(&rsa().token(&claims), &key(&rsa()), &rules())
}

#[test]
fn each_accepted_algorithm_is_verified_with_its_key_only() {
    let signers = [
        Signer::rsa("a", RSA_1, "RS256"),
        Signer::rsa("a", RSA_1, "RS384"),
        Signer::rsa("a", RSA_1, "RS512"),
        Signer::ecdsa("a", "ES256"),
        Signer::ecdsa("a", "ES384"),
        Signer::ecdsa("a", "ES512"),
    ];
    let mut document: Value = serde_json::from_str(&document(&signers.each_ref())).expect("JSON");
    for pinned in [true, false] {
        if !pinned {
            for key in document["keys"].as_array_mut().expect("keys") {
                drop(key.as_object_mut().expect("a key").remove("alg"));
            }
        }
        let keys = jwks::keys(document.to_string().as_bytes()).expect("keys");
        assert_eq!(keys.len(), signers.len());
        for (i, signer) in signers.iter().enumerate() {
            let token = signer.token(&claims());
            for (j, key) in keys.iter().enumerate() {
                let outcome = verify(&token, key, &rules());
                // One RSA key serves all three of its algorithms unless it is pinned to one.
                let same = i == j || (!pinned && i < 3 && j < 3);
                let expected =
                    if same { Ok(NOW + Millis(60 * SECOND)) } else { Err(Refusal::Algorithm) };
                assert_eq!(outcome.map(|v| v.expires), expected, "{i} with key {j}");
            }
        }
    }
}

#[test]
fn an_rsa_key_needs_256_bytes_but_not_their_first_bit() {
    use base64::Engine as _;
    // Keys of 2047 and 2040 bits. The first has its signatures of `order`.
    let document = include_str!("short-keys.json");
    let [key] = &jwks::keys(document.as_bytes()).expect("keys")[..] else { panic!("one key") };
    let published: serde_json::Value = serde_json::from_str(document).expect("JSON");
    for name in ["RS256", "RS512"] {
        let text = published["keys"][0][name].as_str().expect("a signature");
        let signature = base64::prelude::BASE64_URL_SAFE_NO_PAD.decode(text).expect("base64");
        let algorithm = super::algorithm::Algorithm::named(name).expect("an algorithm");
        assert_eq!(key.verify(algorithm, b"order", &signature), Ok(()));
        assert_eq!(key.verify(algorithm, b"other", &signature), Err(Refusal::Signature));
    }
    // RFC 7518, sections 3.3 and 3.5, demand 2048 bits.
    for name in ["RS384", "PS256", "PS384", "PS512"] {
        let algorithm = super::algorithm::Algorithm::named(name).expect("an algorithm");
        let refusal = key.verify(algorithm, b"order", &[1; 256]).expect_err("too short");
        assert!(refusal.to_string().contains("fewer than 2048 bits"), "{name}: {refusal}");
    }
}

#[test]
fn the_numbers_of_a_key_may_be_in_standard_base64_with_padding_and_line_breaks() {
    let mut jwk = rsa().jwk();
    let standard = jwk["n"].as_str().unwrap().replace('-', "+").replace('_', "/");
    assert!(standard.contains(['+', '/']));
    let (first, rest) = standard.split_at(76);
    jwk["n"] = format!("{first}\r\n{rest}==\n").into();
    let keys = jwks::keys(json!({"keys": [jwk]}).to_string().as_bytes());
    assert_eq!(keys, Ok(vec![key(&rsa())]));
}

#[test]
fn an_integer_in_sub_is_taken_for_its_digits() {
    let mut rules = rules();
    rules.principal.username = "sub".parse().unwrap();
    for (sub, expected) in [
        (json!(4711), Some("4711")),
        (json!(9_007_199_254_740_993_i64), Some("9007199254740993")),
        (json!(1e30), None),
        (json!(true), None),
    ] {
        let mut claims = claims();
        claims["sub"] = sub;
        let token = rsa().token(&claims);
        let subject = verify(&token, &key(&rsa()), &rules).ok().map(|it| it.subject);
        assert_eq!(subject.and_then(|it| it.username).as_deref(), expected);
        let of_cluster = super::jwt::Claims::verified_elsewhere(token.as_bytes()).unwrap();
        assert_eq!(of_cluster.string("sub"), expected);
    }
}

#[test]
fn an_ed25519_key_keeps_its_leading_zero() {
    use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
    let pair = |seed: u32| Ed25519KeyPair::from_seed_unchecked(&seed.to_be_bytes().repeat(8)).ok();
    let pair = (0..100_000)
        .filter_map(pair)
        .find(|pair| pair.public_key().as_ref()[0] == 0)
        .expect("a key");
    let jwk = json!({"kty": "OKP", "crv": "Ed25519", "x": encoded(pair.public_key())});
    let key = jwks::keys(json!({"keys": [jwk]}).to_string().as_bytes()).expect("keys").remove(0);
    for (algorithm, expected) in [("EdDSA", Ok(())), ("PS256", Err(Refusal::Algorithm))] {
        let sign = |signed: &[u8]| pair.sign(signed).as_ref().to_vec();
        let token = token(&json!({"alg": algorithm}), &claims(), sign);
        assert_eq!(verify(&token, &key, &rules()).map(drop), expected);
    }
}

#[test]
fn unsigned_tokens_and_shared_secrets_are_refused() {
    let key = key(&rsa());
    let public = rsa().jwk()["n"].as_str().expect("a modulus").to_owned();
    for algorithm in ["none", "None", "", "HS256", "HS512", "PS256", "EdDSA", "RS1"] {
        let header = json!({"alg": algorithm, "kid": "k1"});
        // Algorithm confusion: the public key used as the secret of a MAC.
        let mac = |signed: &[u8]| {
            let secret = aws_lc_rs::hmac::Key::new(aws_lc_rs::hmac::HMAC_SHA256, public.as_bytes());
            aws_lc_rs::hmac::sign(&secret, signed).as_ref().to_vec()
        };
        for token in [token(&header, &claims(), mac), token(&header, &claims(), |_| Vec::new())] {
            assert_eq!(verify(&token, &key, &rules()), Err(Refusal::Algorithm), "{algorithm}");
        }
    }
    // A key embedded in the header is ignored.
    let other = Signer::rsa("k1", RSA_2, "RS256");
    let header = json!({"alg": "RS256", "kid": "k1", "jwk": other.jwk(), "jku": "http://evil"});
    let token = token(&header, &claims(), |signed| other.sign(signed));
    assert_eq!(verify(&token, &key, &rules()), Err(Refusal::Signature));
}

#[test]
fn a_token_changed_after_signing_is_refused() {
    let good = rsa().token(&claims());
    let key = key(&rsa());
    assert!(verify(&good, &key, &rules()).is_ok());
    let parts: Vec<&str> = good.split('.').collect();
    let mut forged = claims();
    forged["exp"] = json!(NOW.0);
    let forged = format!("{}.{}.{}", parts[0], encoded(forged.to_string()), parts[2]);
    assert_eq!(verify(&forged, &key, &rules()), Err(Refusal::Signature));
    let without = format!("{}.{}.", parts[0], parts[1]);
    assert_eq!(verify(&without, &key, &rules()), Err(Refusal::Signature));
}

#[test]
fn malformed_tokens_are_refused() {
    let part = encoded("{}");
    let text = encoded("\"text\"");
    let long = token(&json!({"alg": "RS256"}), &json!({"a": "a".repeat(24_600)}), |_| Vec::new());
    let critical = token(&json!({"alg": "RS256", "crit": ["b64"]}), &claims(), |_| Vec::new());
    for token in [
        "",
        "abc",
        "Basic abc",
        "a.b",
        "..",
        "a.b.c.d",
        &format!("{part}.{part}.!"),
        &format!("{text}.{part}.{part}"),
        &format!("{part}.{text}.{part}"),
        &long,
        &critical,
    ] {
        let refused = Token::parse(token).map(|_| ()).unwrap_err();
        assert_matches!(refused, Refusal::Malformed(_), "{token:.40}");
    }
}

#[test]
fn a_token_for_another_purpose_is_refused() {
    let outcome = |typ: &str| {
        let token = token(&json!({"alg": "RS256", "typ": typ}), &claims(), |it| rsa().sign(it));
        verify(&token, &key(&rsa()), &rules()).map(drop)
    };
    for typ in ["JWT", "JOSE", "at+jwt", "at+JWT", "application/at+jwt"] {
        assert_eq!(outcome(typ), Ok(()), "{typ}");
    }
    let refusal = Refusal::Malformed("typ is not that of an access token");
    for typ in ["logout+jwt", "application/Logout+JWT", "secevent+jwt", "dc+sd-jwt"] {
        assert_eq!(outcome(typ), Err(refusal.clone()), "{typ}");
    }
}

proptest! {
    #[test]
    fn parsing_never_panics(text in ".{0,200}", header in ".{0,60}", claims in ".{0,60}") {
        drop(Token::parse(&text));
        let token = format!("{}.{}.{}", encoded(&header), encoded(&claims), encoded(&text));
        drop(Token::parse(&token));
        drop(jwks::keys(text.as_bytes()));
    }
}

#[test]
fn audience_issuer_and_times_are_checked() {
    let now = NOW.0 / 1000;
    assert!(with("aud", json!("zeebe-api")).is_ok());
    for audience in [json!("zeebe-ap"), json!([]), json!(["a"]), json!(1), Value::Null] {
        assert_matches!(with("aud", audience), Err(Refusal::Claims(_)));
    }
    assert_eq!(with("exp", json!(now)), Err(Refusal::Expired));
    assert_eq!(with("exp", json!(-1)), Err(Refusal::Expired));
    assert!(with("exp", json!(now as f64 + 1.5)).is_ok());
    assert_eq!(with("exp", Value::Null), Err(Refusal::Claims("exp is missing")));
    assert_eq!(with("exp", json!("soon")), Err(Refusal::Claims("exp is not a timestamp")));
    assert!(with("exp", json!(i64::MAX)).is_ok());
    assert!(with("nbf", json!(now)).is_ok());
    assert_eq!(with("nbf", json!(now + 1)), Err(Refusal::Claims("nbf is in the future")));
    assert!(with("iss", Value::Null).is_ok(), "without a rule the issuer does not matter");

    let skewed = Rules { skew: Millis(5 * SECOND), nbf_skew: Millis(9 * SECOND), ..rules() };
    let mut late = claims();
    late["exp"] = json!(now - 4);
    late["nbf"] = json!(now + 9);
    let verified = verify(&rsa().token(&late), &key(&rsa()), &skewed).expect("within the skew");
    assert_eq!(verified.expires, NOW + Millis(SECOND));

    let strict = Rules { issuer: Some("https://idp".to_owned()), ..rules() };
    assert!(verify(&rsa().token(&claims()), &key(&rsa()), &strict).is_ok());
    let with_slash = Rules { issuer: Some("https://idp/".to_owned()), ..rules() };
    assert!(verify(&rsa().token(&claims()), &key(&rsa()), &with_slash).is_ok());
    for (issuer, is_same) in [("https://idp/", true), ("https://idp//", false), ("", false)] {
        let mut claims = claims();
        claims["iss"] = issuer.into();
        assert_eq!(verify(&rsa().token(&claims), &key(&rsa()), &strict).is_ok(), is_same);
    }
    let other_issuer = Rules { issuer: Some("https://idp/a".to_owned()), ..rules() };
    let refused = verify(&rsa().token(&claims()), &key(&rsa()), &other_issuer);
    let text = "the token's issuer is 'https://idp', but authentication.issuer is 'https://idp/a'";
    assert_eq!(refused, Err(Refusal::Issuer(text.into())));
}

#[test]
fn tenants_come_from_the_claim() {
    let rules = Rules { tenants_claim: Some("tenants".parse().expect("a path")), ..rules() };
    let tenants = |value: Value| {
        let mut claims = claims();
        claims["tenants"] = value;
        verify(&rsa().token(&claims), &key(&rsa()), &rules).expect("valid").tenants.expect("a rule")
    };
    assert_eq!(tenants(json!(["a", "b"])), ["a", "b"]);
    assert_eq!(tenants(json!("a b")), ["a b"]);
    for nothing in [json!(null), json!(1), json!(["a", 1]), json!({"a": 1})] {
        assert!(tenants(nothing).is_empty());
    }
}

#[test]
fn unsupported_keys_are_skipped() {
    let good = rsa().jwk();
    let changed = |name: &str, value: Value| {
        let mut key = good.clone();
        key[name] = value;
        key
    };
    let useless = [
        json!({"kty": "oct", "k": "c2VjcmV0", "kid": "k1", "alg": "HS256"}),
        json!({"kty": "OKP", "crv": "Ed25519", "x": "AAAA"}),
        json!({"kty": "EC", "crv": "P-256", "x": encoded([1; 33]), "y": encoded([1; 32])}),
        changed("use", json!("enc")),
        changed("alg", json!("HS256")),
        changed("n", json!(encoded([255; 128]))),
        changed("n", json!("!")),
        changed("kid", json!("k".repeat(300))),
        json!({}),
    ];
    for key in &useless {
        let document = json!({"keys": [key]}).to_string();
        assert_eq!(jwks::keys(document.as_bytes()), Err(JwksError::Empty), "{key}");
    }
    let mut all = useless.to_vec();
    all.push(good);
    let keys = jwks::keys(json!({"keys": all}).to_string().as_bytes()).expect("one is valid");
    assert_eq!(keys.len(), 1);
    for other in ["", "[]", "{}", r#"{"keys":{}}"#, "<html>"] {
        assert_eq!(jwks::keys(other.as_bytes()), Err(JwksError::Unreadable), "{other}");
    }
}

fn cache() -> KeyCache {
    KeyCache::new(Millis(600 * SECOND), Millis(10 * SECOND))
}

/// The name of the lookup's result.
fn found(cache: &mut KeyCache, id: &str, now: i64) -> &'static str {
    match cache.lookup(Some(id), false, Millis(now)) {
        Lookup::Found(_) => "found",
        Lookup::Fetch => "fetch",
        Lookup::Wait => "wait",
        Lookup::Unknown => "unknown",
        Lookup::Unavailable => "unavailable",
    }
}

#[test]
fn the_first_token_triggers_a_fetch_and_others_wait() {
    let mut cache = cache();
    assert_eq!(cache.refresh_at(), Some(Millis(0)), "due at once");
    assert_eq!(found(&mut cache, "k1", 5), "fetch");
    assert_eq!(found(&mut cache, "k1", 6), "wait");
    assert_eq!(cache.refresh_at(), None);
    assert!(!cache.begin(Millis(7)));
    cache.fetched(Some(vec![key(&rsa())]), Millis(8));
    assert_eq!(found(&mut cache, "k1", 9), "found");
    // A token without a key id may be signed with any.
    let second = Signer::rsa("k2", RSA_2, "RS256");
    cache.fetched(Some(vec![key(&rsa()), key(&second)]), Millis(10));
    let Lookup::Found(keys) = cache.lookup(None, false, Millis(99_999)) else { panic!("two keys") };
    let nameless = json!({"alg": "RS256"});
    let token = token(&nameless, &claims(), |signed| second.sign(signed));
    let verify = |keys: &[Arc<Key>]| {
        let token = Token::parse(&token).expect("a token");
        token.verify(keys.iter().map(AsRef::as_ref)).map(|_claims| ())
    };
    assert_eq!((keys.len(), verify(&keys)), (2, Ok(())));
    assert_eq!(verify(&keys[..1]), Err(Refusal::Signature));
}

#[test]
fn a_flood_of_unknown_keys_costs_one_fetch_per_cooldown() {
    let mut cache = cache();
    assert!(cache.begin(Millis(0)));
    cache.fetched(Some(vec![key(&rsa())]), Millis(0));
    let mut fetches = 0;
    for now in 0..60 * SECOND {
        let id = format!("unknown-{}", now % 5_000);
        match cache.lookup(Some(&id), now % 2 == 0, Millis(now)) {
            Lookup::Fetch => {
                fetches += 1;
                cache.fetched(Some(vec![key(&rsa())]), Millis(now));
            }
            Lookup::Unknown => {}
            other => panic!("{other:?}"),
        }
        assert_eq!(found(&mut cache, "k1", now), "found");
    }
    assert!((4..=5).contains(&fetches), "{fetches} fetches in a minute");
}

#[test]
fn a_repeated_unknown_key_costs_one_fetch_a_minute() {
    let mut cache = cache();
    assert!(cache.begin(Millis(0)));
    cache.fetched(Some(vec![key(&rsa())]), Millis(0));
    let mut fetches = 0;
    for now in (10 * SECOND..190 * SECOND).step_by(100) {
        if found(&mut cache, "old", now) == "fetch" {
            fetches += 1;
            cache.fetched(Some(vec![key(&rsa())]), Millis(now));
            assert_matches!(cache.lookup(Some("old"), true, Millis(now)), Lookup::Unknown);
        }
    }
    assert_eq!(fetches, 3);
}

#[test]
fn a_failed_fetch_does_not_show_that_a_key_is_absent() {
    let mut cache = cache();
    cache.fetched(Some(vec![key(&rsa())]), Millis(0));
    assert_eq!(found(&mut cache, "new", 0), "fetch");
    cache.fetched(None, Millis(0));
    assert_matches!(cache.lookup(Some("new"), true, Millis(0)), Lookup::Unknown);
    assert_eq!(found(&mut cache, "new", SECOND), "fetch");
}

#[test]
fn a_full_table_of_absent_keys_drops_only_its_expired_entries() {
    // The cooldown keeps fetches away until the last lookups.
    let mut cache = KeyCache::new(Millis(HOUR), Millis(70 * SECOND));
    assert!(cache.begin(Millis(0)));
    cache.fetched(Some(vec![key(&rsa())]), Millis(0));
    let mut miss = |id: &str, second: i64| {
        assert_matches!(cache.lookup(Some(id), true, Millis(second * SECOND)), Lookup::Unknown);
    };
    (1..ABSENT_MAX).for_each(|id| miss(&id.to_string(), 0));
    miss("last that fits", 30);
    miss("too many", 30);
    miss("after the expiry", 60);
    assert_eq!(found(&mut cache, "last that fits", 70 * SECOND), "unknown");
    assert_eq!(found(&mut cache, "after the expiry", 70 * SECOND), "unknown");
    assert_eq!(found(&mut cache, "too many", 70 * SECOND), "fetch");
}

#[test]
fn a_rotated_key_is_found_at_once_and_a_withdrawn_one_is_noticed() {
    let old = key(&rsa());
    let new = key(&Signer::rsa("k2", RSA_2, "RS256"));
    let mut cache = cache();
    assert!(cache.begin(Millis(0)));
    assert!(!cache.fetched(Some(vec![old.clone()]), Millis(0)));
    assert_eq!(found(&mut cache, "k2", 5 * SECOND), "unknown", "within the cooldown");
    assert_eq!(found(&mut cache, "k2", 10 * SECOND), "fetch", "it was not recorded as absent");
    assert!(!cache.fetched(Some(vec![old, new.clone()]), Millis(10 * SECOND)), "both are valid");
    assert_eq!(found(&mut cache, "k1", 11 * SECOND), "found");
    assert_eq!(found(&mut cache, "k2", 11 * SECOND), "found");
    assert_eq!(cache.refresh_at(), Some(Millis(610 * SECOND)));
    assert!(cache.begin(Millis(610 * SECOND)));
    assert!(cache.fetched(Some(vec![new]), Millis(610 * SECOND)), "withdrawn");
    assert_eq!(found(&mut cache, "k1", 611 * SECOND), "unknown");
}

#[test]
fn an_outage_of_an_hour_is_not_noticed_by_valid_tokens() {
    let mut cache = cache();
    assert!(cache.begin(Millis(0)));
    cache.fetched(Some(vec![key(&rsa())]), Millis(0));
    let mut now = 0;
    let mut attempts = 0;
    while now < 600 * SECOND + HOUR {
        now += SECOND / 2;
        assert_eq!(found(&mut cache, "k1", now), "found");
        // Calls with unknown keys do not make it worse.
        let unknown = found(&mut cache, &format!("x{now}"), now) == "fetch";
        if unknown || cache.refresh_at().is_some_and(|at| at.0 <= now) && cache.begin(Millis(now)) {
            attempts += 1;
            cache.fetched(None, Millis(now));
        }
    }
    assert!((360..450).contains(&attempts), "{attempts} attempts");
    // The provider recovers.
    now += 10 * SECOND;
    assert!(cache.begin(Millis(now)));
    cache.fetched(Some(vec![key(&rsa())]), Millis(now));
    assert_eq!(cache.refresh_at(), Some(Millis(now + 600 * SECOND)));
    // After a week without confirmation, keys expire.
    assert_eq!(found(&mut cache, "k1", now + 7 * 24 * HOUR), "found");
    assert_eq!(found(&mut cache, "k1", now + 7 * 24 * HOUR + 1), "fetch");
}

#[test]
fn without_keys_tokens_are_refused_and_the_fetch_is_retried() {
    let mut cache = cache();
    assert_eq!(found(&mut cache, "k1", 0), "fetch");
    cache.fetched(None, Millis(5));
    assert_eq!(found(&mut cache, "k1", 999), "unavailable");
    assert_eq!(found(&mut cache, "k1", 1_000), "fetch");
    cache.fetched(None, Millis(1_001));
    assert_eq!(found(&mut cache, "k1", 2_999), "unavailable");
    assert_eq!(cache.refresh_at(), Some(Millis(3_000)), "the backoff has doubled");
    assert_eq!(found(&mut cache, "k1", 3_000), "fetch");
    cache.fetched(Some(vec![key(&rsa())]), Millis(3_001));
    assert_eq!(found(&mut cache, "k1", 3_002), "found");
}
