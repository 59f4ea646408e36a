//! The caller's name from the `Authorization` header, which the gateway has already verified if
//! authentication is on.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use http::HeaderMap;
use http::header::AUTHORIZATION;
use serde::Deserialize;

#[derive(Deserialize)]
struct Claims {
    preferred_username: Option<String>,
    sub: Option<String>,
}

/// The user name of Basic credentials, or the name in a token.
#[must_use]
pub fn name(headers: &HeaderMap) -> Option<String> {
    let (scheme, login) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let name = if scheme.eq_ignore_ascii_case("basic") {
        let login = String::from_utf8(STANDARD.decode(login.trim()).ok()?).ok()?;
        login.split_once(':')?.0.to_owned()
    } else {
        let claims = URL_SAFE_NO_PAD.decode(login.trim().split('.').nth(1)?).ok()?;
        let Claims { preferred_username, sub } = serde_json::from_slice(&claims).ok()?;
        preferred_username.or(sub)?
    };
    Some(name).filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(login: &str) -> Option<String> {
        let mut headers = HeaderMap::new();
        headers.insert(AUTHORIZATION, login.parse().expect("a header"));
        name(&headers)
    }

    #[test]
    fn names_come_from_basic_credentials_and_tokens() {
        assert_eq!(of("Basic ZGVtbzpzZWNyZXQ=").as_deref(), Some("demo"));
        let token = |claims: &str| format!("Bearer e30.{}.x", URL_SAFE_NO_PAD.encode(claims));
        assert_eq!(of(&token(r#"{"sub":"7","preferred_username":"ann"}"#)).as_deref(), Some("ann"));
        assert_eq!(of(&token(r#"{"sub":"worker"}"#)).as_deref(), Some("worker"));
        for unknown in ["Basic", "Basic ?", "Basic OnNlY3JldA==", "Bearer x", "Bearer a.b.c"] {
            assert_eq!(of(unknown), None, "{unknown}");
        }
        assert_eq!(name(&HeaderMap::new()), None);
    }
}
