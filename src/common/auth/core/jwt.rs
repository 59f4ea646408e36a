//! Parses JSON Web Tokens (RFC 7515, RFC 7519). The header only selects a key, and the claims are
//! accessible only after verification.

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::algorithm::Algorithm;
use super::jwks::Key;
use super::refusal::Refusal;
use beegate_config::ClaimPath;
use beegate_model::Millis;

/// Maximum length of a token, in bytes.
const TOKEN_MAX: usize = 32 * 1024;

/// The relevant header fields. Embedded or linked keys (`jwk`, `jku`, `x5u`) are ignored.
#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    typ: Option<String>,
    crit: Option<Value>,
}

/// Whether a type names a purpose other than access, such as `logout+jwt` (RFC 8725).
fn has_other_purpose(typ: &str) -> bool {
    let is = |known: &str| typ.eq_ignore_ascii_case(known);
    typ.contains('+') && !is("at+jwt") && !is("application/at+jwt")
}

/// A well-formed token that is not verified yet.
#[derive(Debug)]
pub struct Token<'a> {
    /// The signature algorithm that the header names.
    pub algorithm: Algorithm,
    /// The key id that the header names.
    pub key_id: Option<String>,
    signed: &'a str,
    signature: Vec<u8>,
    claims: Map<String, Value>,
}

impl<'a> Token<'a> {
    /// Parses a token.
    ///
    /// # Errors
    /// [`Refusal::Malformed`], or [`Refusal::Algorithm`] if the algorithm is not accepted.
    pub fn parse(token: &'a str) -> Result<Self, Refusal> {
        if token.len() > TOKEN_MAX {
            return Err(Refusal::Malformed("too long"));
        }
        let incomplete = || Refusal::Malformed("fewer than three parts");
        let (signed, signature) = token.rsplit_once('.').ok_or_else(incomplete)?;
        let (header, claims) = signed.split_once('.').ok_or_else(incomplete)?;
        let header: Header = json(header.as_bytes(), "header")?;
        let claims = json(claims.as_bytes(), "claims")?;
        if header.crit.is_some() {
            return Err(Refusal::Malformed("header requires an extension"));
        }
        if header.typ.as_deref().is_some_and(has_other_purpose) {
            return Err(Refusal::Malformed("typ is not that of an access token"));
        }
        let algorithm = Algorithm::named(&header.alg).ok_or(Refusal::Algorithm)?;
        let signature = BASE64_URL_SAFE_NO_PAD.decode(signature);
        let signature = signature.map_err(|_| Refusal::Malformed("signature is not base64"))?;
        Ok(Self { algorithm, key_id: header.kid, signed, signature, claims })
    }

    /// Returns the claims if one of `keys` signed them.
    ///
    /// # Errors
    /// [`Refusal::Signature`], or [`Refusal::Algorithm`] if no key supports the algorithm.
    pub fn verify<'k>(self, keys: impl IntoIterator<Item = &'k Key>) -> Result<Claims, Refusal> {
        let mut refusal = Refusal::Algorithm;
        for key in keys {
            match key.verify(self.algorithm, self.signed.as_bytes(), &self.signature) {
                Ok(()) => return Ok(Claims::new(self.claims)),
                Err(Refusal::Algorithm) => {}
                Err(other) => refusal = other,
            }
        }
        Err(refusal)
    }
}

fn json<T: for<'de> Deserialize<'de>>(part: &[u8], name: &'static str) -> Result<T, Refusal> {
    let decoded = BASE64_URL_SAFE_NO_PAD.decode(part).ok();
    decoded.and_then(|json| serde_json::from_slice(&json).ok()).ok_or(Refusal::Malformed(name))
}

fn strings(value: &Value) -> Option<Vec<&str>> {
    match value {
        Value::String(one) => Some(vec![one]),
        Value::Array(items) => items.iter().map(Value::as_str).collect(),
        _ => None,
    }
}

/// The claims of a verified token: a JSON object.
#[derive(Debug)]
pub struct Claims(Value);

impl Claims {
    /// Like Camunda, takes an integer in `sub` for its digits. Other numbers have been rounded, so
    /// they could give two callers one name.
    fn new(mut claims: Map<String, Value>) -> Self {
        if let Some(sub) = claims.get_mut("sub")
            && (sub.is_i64() || sub.is_u64())
        {
            *sub = Value::String(sub.to_string());
        }
        Self(Value::Object(claims))
    }

    /// Reads the claims of a token without checking its signature. They may be trusted only with
    /// other proof that the token is genuine.
    ///
    /// # Errors
    /// [`Refusal::Malformed`] if it is not a JWT.
    pub fn verified_elsewhere(token: &[u8]) -> Result<Self, Refusal> {
        let claims = token.split(|byte| *byte == b'.').nth(1).unwrap_or_default();
        json(claims, "claims").map(Self::new)
    }

    #[cfg(test)]
    pub(super) fn trusted(claims: Value) -> Self {
        Self(claims)
    }

    /// A top-level claim that is a string.
    pub fn string(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }

    /// A top-level claim that is a string or a list of strings.
    pub fn strings(&self, name: &str) -> Option<Vec<&str>> {
        strings(self.0.get(name)?)
    }

    /// The non-null values at a path.
    pub fn select(&self, path: &ClaimPath) -> Vec<&Value> {
        path.select(&self.0)
    }

    /// All strings at a path; `None` if a value is neither a string nor a list of strings.
    pub fn strings_at(&self, path: &ClaimPath) -> Option<Vec<&str>> {
        let lists: Option<Vec<_>> = self.select(path).into_iter().map(strings).collect();
        lists.map(|lists| lists.concat())
    }

    /// The claims that describe the bearer rather than this token, and so survive a refresh.
    pub fn stable(&self, omitted: &[String]) -> Map<String, Value> {
        let mut claims = self.0.as_object().cloned().unwrap_or_default();
        claims.retain(|name, _| !["exp", "iat", "jti", "nbf"].contains(&name.as_str()));
        claims.retain(|name, _| !omitted.contains(name));
        claims
    }

    /// The expiry, if the token has one.
    ///
    /// # Errors
    /// [`Refusal::Claims`] if `exp` is not a number.
    pub fn expiry(&self) -> Result<Option<Millis>, Refusal> {
        self.time("exp", "exp is not a timestamp")
    }

    /// A timestamp, truncated to whole seconds.
    ///
    /// # Errors
    /// [`Refusal::Claims`] with `problem` if it is not a number.
    pub fn time(&self, name: &str, problem: &'static str) -> Result<Option<Millis>, Refusal> {
        let Some(value) = self.0.get(name) else { return Ok(None) };
        #[allow(clippy::cast_possible_truncation, reason = "saturates")]
        let truncate = |seconds: f64| seconds.floor() as i64;
        let seconds = value.as_i64().or_else(|| value.as_f64().map(truncate));
        Ok(Some(Millis(seconds.ok_or(Refusal::Claims(problem))?.saturating_mul(1000))))
    }
}
