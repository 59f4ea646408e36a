//! The identity provider's public keys (RFC 7517), and signature verification.

use aws_lc_rs::signature::{
    self as schemes, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use serde::Deserialize;

use super::algorithm::Algorithm;
use super::refusal::Refusal;

/// Maximum number of keys taken from one document. Providers publish two or three.
const KEYS_MAX: usize = 64;
/// Maximum length of a key id, in bytes.
const KEY_ID_MAX: usize = 256;
/// Bytes of an RSA modulus: 2041 to 8192 bits.
const MODULUS: std::ops::RangeInclusive<usize> = 256..=1024;
const BASE64: GeneralPurpose =
    GeneralPurpose::new(&URL_SAFE, NO_PAD.with_decode_allow_trailing_bits(true));

/// An unusable key set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JwksError {
    /// The document is not a key set.
    #[error("it is not a JSON Web Key Set")]
    Unreadable,
    /// It lists keys, but no supported one.
    #[error("it contains no supported signing key")]
    Empty,
}

/// A public key for signatures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key {
    id: Option<String>,
    /// The only permitted algorithm, if the provider specifies one.
    algorithm: Option<Algorithm>,
    material: Material,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Material {
    Rsa {
        modulus: Vec<u8>,
        exponent: Vec<u8>,
    },
    Ed25519(Vec<u8>),
    /// Points in uncompressed form.
    P256(Vec<u8>),
    P384(Vec<u8>),
    P521(Vec<u8>),
}

#[derive(Deserialize)]
struct Document {
    keys: Vec<Jwk>,
}

/// A published key. A field of the wrong type invalidates this key, not the whole document.
#[derive(Deserialize)]
struct Jwk {
    kty: Option<serde_json::Value>,
    #[serde(flatten)]
    rest: serde_json::Map<String, serde_json::Value>,
}

impl Jwk {
    fn string(&self, name: &str) -> Option<&str> {
        self.rest.get(name)?.as_str()
    }

    /// Decodes as Nimbus does, with which Camunda verifies tokens: it takes both alphabets, and skips
    /// all other characters, such as padding and line breaks.
    fn bytes(&self, name: &str) -> Option<Vec<u8>> {
        let mut digits = self.string(name)?.replace('+', "-").replace('/', "_");
        digits.retain(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_');
        BASE64.decode(digits).ok()
    }

    /// A big-endian number without its leading zeros.
    fn number(&self, name: &str) -> Option<Vec<u8>> {
        let bytes = self.bytes(name)?;
        let leading = bytes.iter().take_while(|byte| **byte == 0).count();
        bytes.get(leading..).map(<[u8]>::to_vec)
    }

    /// A point whose coordinates have `size` bytes each.
    fn point(&self, size: usize) -> Option<Vec<u8>> {
        let mut point = vec![4];
        for name in ["x", "y"] {
            let coordinate = self.number(name)?;
            let padding = size.checked_sub(coordinate.len())?;
            point.resize(point.len() + padding, 0);
            point.extend_from_slice(&coordinate);
        }
        Some(point)
    }

    fn key(&self) -> Option<Key> {
        if self.string("use").is_some_and(|purpose| purpose != "sig") {
            return None;
        }
        let id = self.string("kid").map(str::to_owned);
        if id.as_ref().is_some_and(|id| id.len() > KEY_ID_MAX) {
            return None;
        }
        let algorithm = match self.string("alg") {
            None => None,
            Some(name) => Some(Algorithm::named(name)?),
        };
        let material = match (self.kty.as_ref()?.as_str()?, self.string("crv")) {
            ("RSA", _) => {
                let modulus = self.number("n").filter(|n| MODULUS.contains(&n.len()))?;
                Material::Rsa { modulus, exponent: self.number("e")? }
            }
            ("OKP", Some("Ed25519")) => {
                Material::Ed25519(self.bytes("x").filter(|x| x.len() == 32)?)
            }
            ("EC", Some("P-256")) => Material::P256(self.point(32)?),
            ("EC", Some("P-384")) => Material::P384(self.point(48)?),
            ("EC", Some("P-521")) => Material::P521(self.point(66)?),
            _ => return None,
        };
        Some(Key { id, algorithm, material })
    }
}

/// Parses a key set, skipping unsupported keys. The result is empty only if the set lists no key.
///
/// # Errors
/// [`JwksError`]
pub fn keys(document: &[u8]) -> Result<Vec<Key>, JwksError> {
    let document: Document = serde_json::from_slice(document).map_err(|_| JwksError::Unreadable)?;
    let keys: Vec<Key> = document.keys.iter().filter_map(Jwk::key).take(KEYS_MAX).collect();
    if keys.is_empty() && !document.keys.is_empty() { Err(JwksError::Empty) } else { Ok(keys) }
}

impl Key {
    /// The key id.
    pub fn id(&self) -> Option<&str> {
        self.id.as_deref()
    }

    /// Verifies a signature. The type of the key, not the token, determines which algorithms are
    /// possible.
    ///
    /// # Errors
    /// [`Refusal::Algorithm`] or [`Refusal::ShortKey`] if the key does not support the algorithm,
    /// and otherwise [`Refusal::Signature`].
    pub fn verify(
        &self,
        algorithm: Algorithm,
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), Refusal> {
        if self.algorithm.is_some_and(|only| only != algorithm) {
            return Err(Refusal::Algorithm);
        }
        let point = |parameters: &'static dyn VerificationAlgorithm, point: &Vec<u8>| {
            UnparsedPublicKey::new(parameters, point).verify(message, signature).is_ok()
        };
        let valid = match (&self.material, algorithm) {
            (Material::Rsa { modulus, exponent }, _) => {
                let parameters = rsa_parameters(algorithm)?;
                if bits(modulus) < parameters.min_modulus_len() {
                    return Err(Refusal::ShortKey);
                }
                let key = RsaPublicKeyComponents { n: modulus, e: exponent };
                key.verify(parameters, message, signature).is_ok()
            }
            (Material::Ed25519(key), Algorithm::EdDsa) => point(&schemes::ED25519, key),
            (Material::P256(key), Algorithm::Es256) => {
                point(&schemes::ECDSA_P256_SHA256_FIXED, key)
            }
            (Material::P384(key), Algorithm::Es384) => {
                point(&schemes::ECDSA_P384_SHA384_FIXED, key)
            }
            (Material::P521(key), Algorithm::Es512) => {
                point(&schemes::ECDSA_P521_SHA512_FIXED, key)
            }
            _ => return Err(Refusal::Algorithm),
        };
        if valid { Ok(()) } else { Err(Refusal::Signature) }
    }
}

/// The size of a big-endian number whose first byte is not zero.
fn bits(number: &[u8]) -> u32 {
    number.len() as u32 * 8 - number.first().map_or(0, |byte| byte.leading_zeros())
}

fn rsa_parameters(algorithm: Algorithm) -> Result<&'static schemes::RsaParameters, Refusal> {
    Ok(match algorithm {
        // Some generators make 2047 bits when asked for 2048. Only these two algorithms have
        // parameters that accept such a key, and `MODULUS` excludes shorter ones.
        Algorithm::Rs256 => &schemes::RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY,
        Algorithm::Rs384 => &schemes::RSA_PKCS1_2048_8192_SHA384,
        Algorithm::Rs512 => &schemes::RSA_PKCS1_1024_8192_SHA512_FOR_LEGACY_USE_ONLY,
        Algorithm::Ps256 => &schemes::RSA_PSS_2048_8192_SHA256,
        Algorithm::Ps384 => &schemes::RSA_PSS_2048_8192_SHA384,
        Algorithm::Ps512 => &schemes::RSA_PSS_2048_8192_SHA512,
        _ => return Err(Refusal::Algorithm),
    })
}
