//! Keeps secrets out of messages, logs and the printed configuration.

use std::fmt;

use serde::{Deserialize, Serialize};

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

/// Whether a key's value must be masked (monitoring §5.8).
pub(super) fn is_secret(key: &str) -> bool {
    let name = key.rsplit_once('.').map_or(key, |(_, name)| name).to_ascii_lowercase();
    // File paths are not secret.
    let is_harmless =
        ["file", "path", "url", "cache", "claim"].iter().any(|end| name.ends_with(end));
    let words = [
        "pass",
        "secret",
        "token",
        "users",
        "headers",
        "accesskey",
        "accountkey",
        "connectionstring",
    ];
    !is_harmless && words.iter().any(|word| name.replace(['_', '-'], "").contains(word))
}

/// The value of a key as it may be printed.
pub(super) fn printable(key: &str, text: &str) -> String {
    let key = key.to_ascii_lowercase();
    let names_url = ["url", "endpoint", "issuer", "reads_from"];
    let names_address = key.contains("contact") || key.contains("advertised");
    if is_secret(&key) && !text.is_empty() {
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

/// The value of a setting that beegate does not use, as it may be printed. It could be any
/// program's secret, in any syntax, so only a short word under a harmless name is shown.
pub(super) fn printable_foreign(name: &str, text: &str) -> String {
    const WORD_MAX: usize = 16;
    let name = name.to_ascii_lowercase();
    let words = ["auth", "credential", "key", "licen", "pass", "pw", "salt", "secret", "token"];
    let is_suspect = is_secret(&name) || words.iter().any(|word| name.contains(word));
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-*".contains(c);
    let is_word = text.len() <= WORD_MAX && text.chars().all(is_plain);
    if is_word && !is_suspect { text.to_owned() } else { MASK.to_owned() }
}

/// Masks the strings of a key's value wherever a message quotes them.
pub(super) fn mask_quoted(message: String, key: &str, value: &toml::Value) -> String {
    match value {
        toml::Value::String(text) => {
            let printable = printable(key, text);
            let message = message.replace(&format!("`{text}`"), &format!("`{printable}`"));
            message.replace(&format!("{text:?}"), &format!("{printable:?}"))
        }
        toml::Value::Array(items) => {
            items.iter().fold(message, |message, item| mask_quoted(message, key, item))
        }
        toml::Value::Table(table) => table.iter().fold(message, |message, (name, value)| {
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
