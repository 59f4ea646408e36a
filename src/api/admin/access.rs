//! Who may use the admin port. Everything else there comes after it.
//!
//! Against somebody on the network the port is on loopback, or `admin.token` is asked for; against pages of
//! other sites in an operator's browser stand [`Pages`].

use actix_web::http::{Method, StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use ring::hmac;

use super::answers::problem;
use super::tap;
use crate::pages::Pages;
use beegate_config as config;

/// What every answer says to a browser that shows it.
const HEADERS: [(header::HeaderName, &str); 4] = [
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "no-referrer"),
    (header::CROSS_ORIGIN_RESOURCE_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

/// Answers that are no page must not act as one.
const NO_PAGE: &str = "default-src 'none'; frame-ancestors 'none'";

/// See the module.
#[derive(Debug)]
pub(super) struct Access {
    /// Checks a token in a time that does not depend on it.
    token: Option<(hmac::Key, hmac::Tag)>,
    pages: Pages,
}

impl Access {
    /// The rules of this configuration.
    pub(super) fn new(config: &config::Admin) -> Self {
        let token = (!config.token.is_empty()).then(|| {
            // The key is no secret: a comparison of codes reveals nothing of where they differ.
            let key = hmac::Key::new(hmac::HMAC_SHA256, b"beegate admin.token");
            let tag = hmac::sign(&key, config.token.as_bytes());
            (key, tag)
        });
        let pages = Pages::new(token.is_some(), &[]);
        Self { token, pages }
    }

    /// The refusal of a request, if it must not be answered. The page itself is for everybody: it
    /// shows nothing until it was given the token.
    pub(super) fn refusal(&self, request: &HttpRequest, is_page: bool) -> Option<HttpResponse> {
        let path = request.path();
        let reads = matches!(*request.method(), Method::GET | Method::HEAD);
        // A page elsewhere could read nothing of the live view, but would hold one of its few places.
        if let Some(refused) =
            self.pages.refusal(request, reads && ![tap::PATH, tap::EVENTS].contains(&path))
        {
            return Some(refused.response(path));
        }
        if !is_page && !self.is_authorized(request) {
            let peer = request.peer_addr().map_or_else(|| "unknown".to_owned(), |p| p.to_string());
            if request.headers().contains_key(header::AUTHORIZATION) {
                log::warn!("event=admin_token_refused peer={peer}");
            }
            let detail = "send admin.token as Authorization: Bearer".to_owned();
            let mut response = problem(path, StatusCode::UNAUTHORIZED, "Unauthorized", detail);
            let scheme = header::HeaderValue::from_static("Bearer realm=\"beegate admin\"");
            response.headers_mut().insert(header::WWW_AUTHENTICATE, scheme);
            return Some(response);
        }
        // Management operations have rules of their own, as recorded.
        if !reads && !path.starts_with("/actuator") && is_form(request) {
            let detail = "send application/json".to_owned();
            let (status, title) = (StatusCode::UNSUPPORTED_MEDIA_TYPE, "Unsupported Media Type");
            return Some(problem(path, status, title, detail));
        }
        None
    }

    fn is_authorized(&self, request: &HttpRequest) -> bool {
        let Some((key, tag)) = &self.token else { return true };
        let given = request.headers().get(header::AUTHORIZATION).map(|value| value.as_bytes());
        let token = given.and_then(|given| {
            let (scheme, token) = given.split_at_checked("Bearer ".len())?;
            scheme.eq_ignore_ascii_case(b"Bearer ").then_some(token.trim_ascii())
        });
        // Compares the codes in constant time.
        token.is_some_and(|token| hmac::verify(key, token, tag.as_ref()).is_ok())
    }
}

/// Whether the body is of a kind that browsers send to anybody without asking.
fn is_form(request: &HttpRequest) -> bool {
    let given = request.headers().get(header::CONTENT_TYPE);
    let essence = given.and_then(|given| given.to_str().ok()?.split(';').next());
    let is = |kind: &str| essence.is_some_and(|given| given.trim().eq_ignore_ascii_case(kind));
    is("text/plain") || is("application/x-www-form-urlencoded") || is("multipart/form-data")
}

/// Adds the headers that every answer carries; what it says itself stays.
pub(super) fn secure(response: &mut HttpResponse) {
    let headers = response.headers_mut();
    let own = (header::CONTENT_SECURITY_POLICY, NO_PAGE);
    for (name, value) in HEADERS.into_iter().chain([own]) {
        if !headers.contains_key(&name) {
            headers.insert(name, header::HeaderValue::from_static(value));
        }
    }
}

#[cfg(test)]
mod tests {
    use actix_web::test::TestRequest;

    use super::*;
    use beegate_config::Config;

    fn status(access: &Access, headers: &[(&str, &str)], method: Method) -> u16 {
        asked(access, headers, method, "/actors")
    }

    fn asked(access: &Access, headers: &[(&str, &str)], method: Method, path: &str) -> u16 {
        let mut request = TestRequest::with_uri(path).method(method);
        for header in headers {
            request = request.insert_header(*header);
        }
        access.refusal(&request.to_http_request(), false).map_or(200, |r| r.status().as_u16())
    }

    #[test]
    fn only_the_token_opens() {
        let mut admin = Config::defaults().admin;
        admin.token = "0123456789abcdef".to_owned();
        let access = Access::new(&admin);
        let host = ("host", "gate.example:9601");
        for (given, expected) in [
            ("Bearer 0123456789abcdef", 200),
            ("bearer  0123456789abcdef", 200),
            ("Bearer 0123456789abcdeF", 401),
            ("Bearer 0123456789abcdef0", 401),
            ("Bearer", 401),
            ("Bearer ", 401),
            ("Basic 0123456789abcdef", 401),
        ] {
            let found = status(&access, &[host, ("authorization", given)], Method::GET);
            assert_eq!(found, expected, "{given}");
        }
        assert_eq!(status(&access, &[host], Method::GET), 401);
    }

    #[test]
    fn other_sites_change_nothing() {
        let access = Access::new(&Config::defaults().admin);
        let host = ("host", "localhost:9601");
        for (header, expected) in [
            (("origin", "http://localhost:9601"), 200),
            (("origin", "http://evil.example"), 403),
            (("origin", "null"), 403),
            (("origin", "http://localhost:9602"), 403),
            (("sec-fetch-site", "same-origin"), 200),
            (("sec-fetch-site", "none"), 200),
            (("sec-fetch-site", "same-site"), 403),
            (("sec-fetch-site", "cross-site"), 403),
        ] {
            assert_eq!(status(&access, &[host, header], Method::POST), expected, "{header:?}");
            assert_eq!(status(&access, &[host, header], Method::GET), 200, "{header:?}");
            assert_eq!(
                asked(&access, &[host, header], Method::GET, tap::PATH),
                expected,
                "{header:?}"
            );
        }
        for (kind, expected) in [
            ("application/json", 200),
            ("text/plain; charset=utf-8", 415),
            ("application/x-www-form-urlencoded", 415),
            ("Multipart/Form-Data; boundary=x", 415),
        ] {
            let headers = [host, ("content-type", kind)];
            assert_eq!(status(&access, &headers, Method::PUT), expected, "{kind}");
        }
    }
}
