//! Keeps secrets out of messages, logs and the printed configuration.

use std::fmt;

use serde::{Deserialize, Serialize};
use toml::Value;

/// The replacement for a secret.
pub(super) const MASK: &str = "******";

/// A URL that may contain credentials. `Display` and `Debug` mask its user, password and query.
#[derive(Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(transparent)]
pub struct SecretUrl(String);

impl SecretUrl {
    /// The URL with its credentials, for making a request.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Whether no URL is configured.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The scheme and host, for clients and logs. A webhook has its secret in the path.
    pub fn origin(&self) -> String {
        let masked = masked_webhook(&self.0);
        let Some((scheme, rest)) = masked.split_once("://") else { return masked };
        if scheme.starts_with("file") {
            return masked;
        }
        let authority = rest.split(['/', '?']).next().unwrap_or_default();
        format!("{scheme}://{}", authority.rsplit('@').next().unwrap_or_default())
    }
}

impl<T: Into<String>> From<T> for SecretUrl {
    fn from(url: T) -> Self {
        Self(url.into())
    }
}

impl fmt::Display for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&masked_url(&self.0))
    }
}

impl fmt::Debug for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", masked_url(&self.0))
    }
}

/// A secret for models: `NAME=value`, or the name of an environment variable. `Debug` masks it.
#[derive(Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(transparent)]
pub struct NamedSecret(String);

impl NamedSecret {
    /// Its name and its value; `None` if the name is invalid or its variable is not set.
    pub fn expose(&self) -> Option<(String, String)> {
        let (name, value) = match self.0.split_once('=') {
            Some((name, value)) => (name, value.to_owned()),
            None => (&*self.0, std::env::var(&self.0).ok()?),
        };
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
        (!name.is_empty() && name.bytes().all(is_allowed)).then(|| (name.to_owned(), value))
    }
}

impl fmt::Debug for NamedSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(MASK)
    }
}

/// The keys whose whole value is masked. `secret_tests` fails for a new key with text until it is
/// listed, here or as public.
const SECRET_KEYS: [&str; 11] = [
    "admin.read_token",
    "admin.token",
    "authentication.users",
    "authentication.users.password_hash",
    "broker.admin_users",
    "broker.secrets",
    "fleet.previous_secret",
    "fleet.secret",
    "tracing.otlp_headers",
    "workers.backlog.client_secret",
    "workers.backlog.password",
];

pub(super) fn is_secret(key: &str) -> bool {
    SECRET_KEYS.contains(&key)
}

/// A value with its secrets masked. In a list of tables, each key is checked separately.
pub(super) fn masked(key: &str, value: &Value) -> Value {
    let each = |items: &[Value]| Value::Array(items.iter().map(|item| masked(key, item)).collect());
    match value {
        Value::Array(items) if items.iter().all(Value::is_table) => each(items),
        Value::Table(table) => {
            let field = |(name, value): (&String, _)| {
                (name.clone(), masked(&format!("{key}.{name}"), value))
            };
            Value::Table(table.iter().map(field).collect())
        }
        Value::String(text) => printable(key, text).into(),
        _ if is_secret(key) => MASK.into(),
        Value::Array(items) => each(items),
        _ => value.clone(),
    }
}

/// The value of a key as it may be printed.
pub(super) fn printable(key: &str, text: &str) -> String {
    let names_url = ["url", "endpoint", "issuer", "reads_from"];
    let names_address = key.contains("contact") || key.contains("advertised");
    if is_secret(key) && !text.is_empty() {
        MASK.to_owned()
    } else if key.ends_with("export_to") {
        masked_webhook(text)
    } else if names_address
        || names_url.iter().any(|end| key.ends_with(end))
        || (text.contains("://") && !key.ends_with("claim"))
    {
        masked_url(text)
    } else {
        text.to_owned()
    }
}

/// Masks the strings of a key's value wherever a message quotes them.
pub(super) fn mask_quoted(message: String, key: &str, value: &Value) -> String {
    match value {
        Value::String(text) => {
            let printable = printable(key, text);
            let message = message.replace(&format!("`{text}`"), &format!("`{printable}`"));
            message.replace(&format!("{text:?}"), &format!("{printable:?}"))
        }
        Value::Array(items) => {
            items.iter().fold(message, |message, item| mask_quoted(message, key, item))
        }
        Value::Table(table) => table.iter().fold(message, |message, (name, value)| {
            mask_quoted(message, &format!("{key}.{name}"), value)
        }),
        _ => message,
    }
}

/// Also works on a malformed URL, which is the kind that an error message quotes: the scheme may be
/// missing, and the password may have an unescaped `/`, `?` or `@`.
fn masked_url(url: &str) -> String {
    if url.starts_with("file:") {
        return url.to_owned();
    }
    let (scheme, rest) = split_scheme(url);
    let (user, address) = match rest.rsplit_once('@') {
        // The `@` may belong to the query, so what follows need not be the host.
        Some((before, _)) if before.contains('?') => return format!("{scheme}{MASK}"),
        Some((_, address)) => (format!("{MASK}@"), address),
        None => (String::new(), rest),
    };
    match address.split_once('?') {
        Some((address, _)) => format!("{scheme}{user}{address}?{MASK}"),
        None => format!("{scheme}{user}{address}"),
    }
}

/// Also masks the path, where a webhook has its secret.
fn masked_webhook(url: &str) -> String {
    let (scheme, rest) = split_scheme(url);
    match rest.split_once('/') {
        _ if url.starts_with("file:") => url.to_owned(),
        // The `/` may belong to a password, so neither side need be the host.
        Some((_, path)) if path.contains('@') => format!("{scheme}{MASK}"),
        Some((authority, path)) if !path.is_empty() && !authority.contains('?') => {
            format!("{}/{MASK}", masked_url(&format!("{scheme}{authority}")))
        }
        _ => masked_url(url),
    }
}

/// Splits a URL after its `://`. The first part is empty if it has no scheme.
pub(super) fn split_scheme(url: &str) -> (&str, &str) {
    match url.split_once("://") {
        Some((scheme, _)) if !scheme.contains(['@', '?']) => url.split_at(scheme.len() + 3),
        _ => ("", url),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_prints_no_credentials() {
        for (url, printed, origin) in [
            ("http://host:1/a", "http://host:1/a", "http://host:1"),
            (
                "opensearch:https://ann:pw@host:9200/a?key=1",
                "opensearch:https://******@host:9200/a?******",
                "opensearch:https://host:9200",
            ),
            ("http://ann:p/w@x@host", "http://******@host", "http://******"),
            ("http://ann:p?w@host", "http://******", "http://******"),
            ("http://host?mail=a@b&key=1", "http://******", "http://******"),
            ("ann:pw@host:9200", "******@host:9200", "******@host:9200"),
            ("ann:pw@host?next=http://b", "******@host?******", "******@host?******"),
            ("file:a@b.jsonl", "file:a@b.jsonl", "file:a@b.jsonl"),
            ("file:///a/b.jsonl", "file:///a/b.jsonl", "file:///a/b.jsonl"),
        ] {
            let secret = SecretUrl::from(url);
            assert_eq!(secret.to_string(), printed);
            assert_eq!(format!("{secret:?}"), format!("{printed:?}"));
            assert_eq!(secret.origin(), origin);
            assert_eq!(secret.expose(), url);
        }
    }

    #[test]
    fn secrets_are_masked() {
        let keys = crate::Config::keys();
        for key in SECRET_KEYS {
            assert!(keys.iter().any(|known| key.trim_suffix(".password_hash") == known), "{key}");
            assert_eq!(masked(key, &"x".into()), MASK.into(), "{key}");
            assert_eq!(masked(key, &vec!["x"].into()), MASK.into(), "{key}");
        }
        assert_eq!(masked("admin.token", &"".into()), "".into(), "that there is none is no secret");
        let users =
            |hash| format!("[{{name = 'demo', password_hash = '{hash}'}}]").parse::<Value>();
        let shown = masked("authentication.users", &users("$pbkdf2").expect("TOML"));
        assert_eq!(Ok(shown), users(MASK));
    }

    #[test]
    fn an_exporter_prints_no_path() {
        for (target, printed) in [
            ("https://ann:pw@host/hooks/key?a", "https://******@host/******"),
            ("https://host/hooks/team@key", "https://******"),
            ("host/hooks/key", "host/******"),
            ("opensearch:http://host:9200/", "opensearch:http://host:9200/"),
            ("file:out/events.jsonl", "file:out/events.jsonl"),
        ] {
            assert_eq!(printable("broker.export_to", target), printed);
        }
    }

    #[test]
    fn other_values_with_an_at_sign_are_printed() {
        assert_eq!(printable("broker.admin_clients", "ann@example.com"), "ann@example.com");
        let path = "$['https://example.com/tenants'][?@.active]";
        assert_eq!(printable("authentication.tenants_claim", path), path);
    }
}
