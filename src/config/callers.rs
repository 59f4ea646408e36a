//! Who may call by name and password, and which tenants callers have.

use std::fmt;
use std::num::NonZeroU32;

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use serde::{Deserialize, Serialize};

use super::{AuthenticationMode, ClientCertificates, Config};

/// Fewest and most rounds of a hash: fewer protect nobody, more would keep a thread for seconds.
const ROUNDS: std::ops::RangeInclusive<u32> = 10_000..=10_000_000;
/// Bytes of salt and digest: what the usual tools make.
const SALT: std::ops::RangeInclusive<usize> = 8..=64;
const DIGEST: std::ops::RangeInclusive<usize> = 20..=64;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// A password's hash: PBKDF2 with HMAC-SHA-256, as text `$pbkdf2-sha256$i=<rounds>$<salt>$<digest>`.
/// What passlib writes (`$<rounds>$`, and `.` for `+`) is read, too.
#[derive(Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct PasswordHash {
    /// Rounds.
    pub rounds: NonZeroU32,
    /// Salt.
    pub salt: Vec<u8>,
    /// What came out.
    pub digest: Vec<u8>,
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PasswordHash").field("rounds", &self.rounds).finish_non_exhaustive()
    }
}

impl fmt::Display for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (salt, digest) = (BASE64.encode(&self.salt), BASE64.encode(&self.digest));
        write!(f, "$pbkdf2-sha256$i={}$", self.rounds)?;
        write!(f, "{salt}${digest}")
    }
}

impl From<PasswordHash> for String {
    fn from(hash: PasswordHash) -> Self {
        hash.to_string()
    }
}

impl TryFrom<String> for PasswordHash {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        const FORM: &str =
            "is no `$pbkdf2-sha256$i=<rounds>$<salt>$<digest>`; beegate hash-password makes one";
        let mut parts = text.trim().split('$');
        if (parts.next(), parts.next()) != (Some(""), Some("pbkdf2-sha256")) {
            return Err(FORM.to_owned());
        }
        let (Some(rounds), Some(salt), Some(digest), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(FORM.to_owned());
        };
        // Other parameters, of which only the length is defined, follow after a comma.
        let rounds = rounds.split(',').next().unwrap_or_default();
        let rounds = rounds.strip_prefix("i=").unwrap_or(rounds).parse().map_err(|_| FORM)?;
        let rounds = NonZeroU32::new(rounds).filter(|rounds| ROUNDS.contains(&rounds.get()));
        let rounds = rounds.ok_or_else(|| {
            format!("must have between {} and {} rounds", ROUNDS.start(), ROUNDS.end())
        })?;
        let decoded = |text: &str| BASE64.decode(text.replace('.', "+")).map_err(|_| FORM);
        let (salt, digest) = (decoded(salt)?, decoded(digest)?);
        if !SALT.contains(&salt.len()) || !DIGEST.contains(&digest.len()) {
            return Err("has a salt or digest of an unusual length".to_owned());
        }
        Ok(Self { rounds, salt, digest })
    }
}

/// `[[authentication.users]]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct User {
    /// Its name; it holds no colon.
    pub name: String,
    /// Its password's hash.
    pub password_hash: PasswordHash,
    /// The tenants it may use.
    #[serde(default)]
    pub tenants: Vec<String>,
}

/// `[[authentication.tenant_mapping]]`: whoever is meant may use these tenants. One of `claim`, `user`
/// and `certificate` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct TenantRule {
    /// A claim of a token, and the text that it must hold.
    pub claim: String,
    /// The text.
    pub value: String,
    /// A user who shows a password.
    pub user: String,
    /// A name in a client's certificate.
    pub certificate: String,
    /// Where it stands there, for names that are no URI.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate_source: Option<CertificateSource>,
    /// The tenants.
    pub tenants: Vec<String>,
}

/// Where in a certificate a name stands; as the access log shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "they are what they are called")]
pub enum CertificateSource {
    Uri,
    Dns,
    CommonName,
    Fingerprint,
}

impl TenantRule {
    /// The place of the certificate's name: a name with `://` is a URI if nothing else is said.
    #[must_use]
    pub fn source(&self) -> Option<CertificateSource> {
        let uri = self.certificate.contains("://").then_some(CertificateSource::Uri);
        self.certificate_source.or(uri)
    }

    /// What is wrong with it.
    fn fault(&self) -> Option<&'static str> {
        let whom = [&self.claim, &self.user, &self.certificate];
        if whom.iter().filter(|name| !name.is_empty()).count() != 1 {
            return Some("needs one of `claim`, `user` and `certificate`");
        }
        if self.claim.is_empty() != self.value.is_empty() {
            return Some("needs `value` with `claim`, and nowhere else");
        }
        if self.certificate.is_empty() && self.certificate_source.is_some() {
            return Some("has `certificate_source` without `certificate`");
        }
        if !self.certificate.is_empty() && self.source().is_none() {
            return Some(
                "needs `certificate_source`: uri, dns, common-name or fingerprint (the access log \
                 shows it)",
            );
        }
        self.tenants.is_empty().then_some("names no `tenants`")
    }
}

impl Config {
    /// Users and rules that contradict themselves or each other.
    pub(super) fn validate_callers(&self, wrong: &mut Vec<String>) {
        let settings = &self.authentication;
        for (index, user) in settings.users.iter().enumerate() {
            let name = &user.name;
            if name.is_empty() || name.contains(':') || name.chars().any(char::is_control) {
                wrong.push(format!(
                    "`authentication.users`: `{name}` is no name for a user: it must not be \
                     empty and hold no colon"
                ));
            }
            if settings.users.iter().take(index).any(|other| other.name == *name) {
                wrong.push(format!("`authentication.users` has two users `{name}`"));
            }
        }
        for (index, rule) in settings.tenant_mapping.iter().enumerate() {
            if let Some(fault) = rule.fault() {
                let number = index + 1;
                wrong.push(format!("`authentication.tenant_mapping`: rule {number} {fault}"));
            }
        }
        if settings.mode == AuthenticationMode::Basic && settings.users.is_empty() {
            wrong.push(
                "`authentication.mode` is basic, but `authentication.users` names nobody who may \
                 call"
                    .to_owned(),
            );
        }
        self.validate_certificates(wrong);
    }

    fn validate_certificates(&self, wrong: &mut Vec<String>) {
        let only = self.authentication.mode == AuthenticationMode::Certificate;
        let asks = |tls: &super::ServerTls| {
            tls.enabled && tls.client_certificates != ClientCertificates::None
        };
        let (grpc, rest) = (asks(&self.grpc.tls), asks(&self.rest.tls));
        if only && !(grpc && (rest || !self.rest.enabled)) {
            wrong.push(
                "`authentication.mode` is certificate, so `grpc.tls` and `rest.tls` must ask for \
                 certificates: `client_certificates` is none, or TLS is off (or set `rest.enabled` \
                 to false)"
                    .to_owned(),
            );
        }
        if self.authentication.accept_certificates && !only && !grpc && !rest {
            wrong.push(
                "`authentication.accept_certificates` is true, but neither `grpc.tls` nor \
                 `rest.tls` asks for certificates"
                    .to_owned(),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Layers;

    const HASH: &str = "$pbkdf2-sha256$i=10000$c2FsdHNhbHRzYWx0c2FsdA$\
                        YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE";

    fn hash(text: &str) -> Result<PasswordHash, String> {
        PasswordHash::try_from(text.to_owned())
    }

    #[test]
    fn a_hash_is_read_and_written_and_not_shown() {
        let read = hash(HASH).expect("a hash");
        assert_eq!((read.rounds.get(), read.salt.as_slice()), (10_000, &b"saltsaltsaltsalt"[..]));
        assert_eq!(read.to_string(), HASH);
        assert!(!format!("{read:?}").contains("salts"), "{read:?}");
        let written = |by: &str| HASH.replace("$i=10000$", by);
        assert_eq!(hash(&written("$i=10000,l=32$")), Ok(read.clone()));
        assert_eq!(hash(&written("$10000$")), Ok(read));
        for bad in [
            "",
            "secret",
            "$2b$12$abc",
            "$argon2id$v=19$m=1,t=1,p=1$c2FsdHNhbHQ$YWFh",
            "$pbkdf2-sha256$i=10000$c2FsdHNhbHQ",
            &written("$i=9999$"),
            &written("$i=10000001$"),
            &written("$i=-1$"),
            &format!("{HASH}$more"),
            "$pbkdf2-sha256$i=10000$!$YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE",
            "$pbkdf2-sha256$i=10000$c2FsdHNhbHQ$YWFh",
        ] {
            assert!(hash(bad).is_err(), "{bad}");
        }
    }

    fn loaded(text: &str) -> Result<Config, String> {
        let file = Some(("gate.toml".to_owned(), text.to_owned()));
        let loaded = Layers { file, ..Layers::default() }.load().map_err(|e| e.to_string())?;
        loaded.config.validate().map_err(|wrong| wrong.join("\n"))?;
        Ok(loaded.config)
    }

    fn wrong(text: &str) -> String {
        loaded(text).expect_err("refused")
    }

    #[test]
    fn users_and_rules_are_read_from_a_file() {
        let config = loaded(&format!(
            "[authentication]\nmode = \"basic\"\n[[authentication.users]]\nname = \"demo\"\n\
             password_hash = \"{HASH}\"\ntenants = [\"t1\"]\n\
             [[authentication.tenant_mapping]]\nuser = \"demo\"\ntenants = [\"t2\"]\n\
             [[authentication.tenant_mapping]]\ncertificate = \"spiffe://a/b\"\n\
             tenants = [\"t3\"]\n"
        ));
        let settings = config.expect("valid").authentication;
        let [user] = settings.users.as_slice() else { panic!("{:?}", settings.users) };
        assert_eq!((user.name.as_str(), user.tenants.as_slice()), ("demo", &["t1".to_owned()][..]));
        assert_eq!(settings.tenant_mapping[0].user, "demo");
        assert_eq!(settings.tenant_mapping[1].source(), Some(CertificateSource::Uri));
    }

    #[test]
    fn a_mistake_is_told_with_its_place() {
        let user = |name: &str, hash: &str| {
            format!("[[authentication.users]]\nname = \"{name}\"\npassword_hash = \"{hash}\"\n")
        };
        let told = wrong(&user("demo", "secret"));
        assert!(told.starts_with("gate.toml:1: `authentication.users`"), "{told}");
        let twice = user("demo", HASH) + &user("demo", HASH);
        assert_eq!(wrong(&twice), "`authentication.users` has two users `demo`");
        assert!(wrong(&user("a:b", HASH)).contains("`a:b` is no name"));
        let nobody = "[authentication]\nmode = \"basic\"\n";
        assert!(wrong(nobody).contains("names nobody who may call"));
        let rule = |keys: &str| wrong(&format!("[[authentication.tenant_mapping]]\n{keys}\n"));
        for (keys, fault) in [
            ("tenants = [\"t\"]", "rule 1 needs one of `claim`, `user` and `certificate`"),
            ("user = \"a\"\nclaim = \"b\"\nvalue = \"c\"\ntenants = [\"t\"]", "needs one of"),
            ("claim = \"b\"\ntenants = [\"t\"]", "needs `value`"),
            ("certificate = \"b\"\ntenants = [\"t\"]", "needs `certificate_source`"),
            ("user = \"b\"\ncertificate_source = \"dns\"\ntenants = [\"t\"]", "without"),
            ("user = \"b\"", "names no `tenants`"),
            ("usr = \"b\"", "unknown field"),
        ] {
            let told = rule(keys);
            assert!(told.contains(fault), "{keys}: {told}");
        }
    }

    #[test]
    fn certificates_count_only_where_they_are_asked_for() {
        let told = wrong("[authentication]\nmode = \"certificate\"\n");
        assert!(told.contains("`grpc.tls` and `rest.tls` must ask"), "{told}");
        let tls = "[grpc.tls]\nenabled = true\ncertificate_chain_file = \"a\"\n\
                   private_key_file = \"b\"\nclient_ca_file = \"c\"\n\
                   client_certificates = \"optional\"\n";
        let only = "[rest]\nenabled = false\n[authentication]\nmode = \"certificate\"\n";
        loaded(&format!("{only}{tls}")).expect("valid");
        let told = wrong(&format!("[authentication]\nmode = \"certificate\"\n{tls}"));
        assert!(told.contains("`rest.tls`"), "{told}");
    }
}
