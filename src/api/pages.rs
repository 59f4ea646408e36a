//! Web pages are no clients: what a browser sends for a page of somebody else is refused, on REST,
//! monitoring and admin alike.
//!
//! Two dangers, and what is against each: a page of another site, for which a browser sends forms and simple
//! requests without asking anybody (`Sec-Fetch-Site` or `Origin` gives it away), and one that had its own
//! name point to loopback, so that the browser takes this port for a part of that site (its `Host` is a name
//! that strangers can own). `rest.allowed_origins` names pages that may (CORS).

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use actix_web::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse};

use crate::http::problem::Problem;

/// Names of hosts that nobody can own outside a private network (RFC 6761, 6762, 8375 and ICANN's
/// `internal`).
const PRIVATE: [&str; 6] = ["localhost", "local", "internal", "test", "lan", "home.arpa"];
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
/// Seconds for which a browser need not ask again.
const ASK_AGAIN: &str = "600";

/// How a connection came; kept with it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arrived {
    /// From this machine, and not by a trusted proxy.
    pub(crate) over_loopback: bool,
}

impl Arrived {
    /// A connection to this address of ours.
    pub(crate) fn at(local: Option<SocketAddr>) -> Self {
        let is_loopback = |at: SocketAddr| at.ip().to_canonical().is_loopback();
        Self { over_loopback: local.is_some_and(is_loopback) }
    }
}

/// See the module. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Pages {
    /// Origins whose pages may do what other clients may.
    allowed: Arc<[String]>,
    /// Whether callers have to know something that a page elsewhere does not.
    guarded: bool,
}

/// What of a request tells whether a page made it.
#[derive(Clone, Copy, Debug, Default)]
struct Signs<'r> {
    host: Option<&'r str>,
    origin: Option<&'r str>,
    site: Option<&'r str>,
    over_loopback: bool,
}

impl<'r> Signs<'r> {
    fn of(request: &'r HttpRequest) -> Self {
        let text = |name| text(request.headers(), name);
        // HTTP/2 has the host in the address.
        let authority = || request.uri().authority().map(|authority| authority.as_str());
        let arrived = request.conn_data::<Arrived>();
        Self {
            host: text(header::HOST).or_else(authority),
            origin: text(header::ORIGIN),
            site: text(SEC_FETCH_SITE),
            over_loopback: arrived.is_some_and(|arrived| arrived.over_loopback),
        }
    }

    /// Whether a browser says that a page of another origin made the request.
    fn is_cross_site(&self) -> bool {
        if let Some(site) = self.site {
            return !matches!(site, "same-origin" | "none");
        }
        let Some(origin) = self.origin else { return false };
        let authority = origin.split_once("://").map(|(_, authority)| authority);
        authority.is_none() || authority != self.host
    }
}

fn text(headers: &HeaderMap, name: HeaderName) -> Option<&str> {
    headers.get(name).map(|value| value.to_str().unwrap_or("?"))
}

/// Whether no stranger can have a page under this name.
fn is_private(host: &str) -> bool {
    let name = match host.strip_prefix('[') {
        Some(rest) => rest.split_once(']').map_or("", |(ip, _)| ip),
        None => host.rsplit_once(':').map_or(host, |(name, _)| name),
    };
    let name = name.trim_end_matches('.');
    let ends = |end: &&str| {
        let last = name.as_bytes().get(name.len().wrapping_sub(end.len() + 1)..);
        matches!(last, Some([b'.', last @ ..]) if last.eq_ignore_ascii_case(end.as_bytes()))
    };
    !name.contains('.') || name.parse::<IpAddr>().is_ok() || PRIVATE.iter().any(ends)
}

impl Pages {
    /// For a port whose callers are asked for a proof or not, and of which these origins are clients.
    pub(crate) fn new(guarded: bool, allowed: &[String]) -> Self {
        let allowed = allowed.iter().map(|origin| origin.to_ascii_lowercase()).collect();
        Self { allowed, guarded }
    }

    fn allows(&self, origin: &str) -> bool {
        self.allowed.iter().any(|allowed| allowed.eq_ignore_ascii_case(origin))
    }

    /// Whether a page under the name of this host is one of those that may.
    fn knows(&self, host: &str) -> bool {
        let same = |(_, authority): (&str, &str)| authority.eq_ignore_ascii_case(host);
        self.allowed.iter().any(|origin| origin.split_once("://").is_some_and(same))
    }

    /// Why a request is not answered, if it is a page's. Reading is left to the browser: it shows a page
    /// nothing of another origin. `reads` is whether that is all that the request does.
    pub(crate) fn refusal(&self, request: &HttpRequest, reads: bool) -> Option<Problem> {
        self.refusal_by(Signs::of(request), reads)
    }

    fn refusal_by(&self, signs: Signs<'_>, reads: bool) -> Option<Problem> {
        let foreign = |host: &str| !is_private(host) && !self.knows(host);
        if signs.over_loopback && !self.guarded && signs.host.is_some_and(foreign) {
            let detail = "This port was reached over loopback by a name that a page elsewhere may have: \
                          use localhost or 127.0.0.1, or name the page in rest.allowed_origins, or the \
                          proxy in proxies.trusted";
            let status = StatusCode::MISDIRECTED_REQUEST;
            return Some(Problem::new(status, "Misdirected Request", detail));
        }
        if !reads && signs.is_cross_site() && !signs.origin.is_some_and(|one| self.allows(one)) {
            let detail = "Requests from pages of other origins are refused; for REST \
                          rest.allowed_origins names those that may";
            return Some(Problem::new(StatusCode::FORBIDDEN, "Forbidden", detail));
        }
        None
    }

    /// The answer to a browser that asks whether a page may send a request, if it may. `methods` are those
    /// of the path.
    pub(crate) fn preflight(
        &self,
        request: &HttpRequest,
        methods: impl FnOnce() -> Vec<Method>,
    ) -> Option<HttpResponse> {
        let asks = request.method() == Method::OPTIONS
            && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
        if !asks || !text(request.headers(), header::ORIGIN).is_some_and(|one| self.allows(one)) {
            return None;
        }
        let methods: Vec<String> = methods().iter().map(ToString::to_string).collect();
        let mut response = HttpResponse::NoContent();
        response
            .insert_header((header::ACCESS_CONTROL_ALLOW_METHODS, methods.join(", ")))
            .insert_header((header::ACCESS_CONTROL_MAX_AGE, ASK_AGAIN));
        if let Some(wanted) = request.headers().get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
            response.insert_header((header::ACCESS_CONTROL_ALLOW_HEADERS, wanted.clone()));
        }
        Some(response.finish())
    }

    /// Has the browser show the answer to a page that may see it.
    pub(crate) fn share(&self, request: &HttpRequest, response: &mut HttpResponse) {
        if self.allowed.is_empty() {
            return;
        }
        let headers = response.headers_mut();
        headers.append(header::VARY, HeaderValue::from_static("Origin"));
        let origin = request.headers().get(header::ORIGIN);
        let allowed = |value: &&HeaderValue| value.to_str().is_ok_and(|one| self.allows(one));
        if let Some(origin) = origin.filter(allowed) {
            headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
            let all = HeaderValue::from_static("*");
            headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, all);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_strangers_can_own_are_told_from_others() {
        for ours in [
            "localhost",
            "LOCALHOST:9601",
            "127.0.0.1:9601",
            "[::1]:9601",
            "[::1]",
            "a.localhost:1",
            "host.docker.internal:8080",
            "zeebe",
            "zeebe.ns.svc.cluster.local.",
            "10.0.0.1",
        ] {
            assert!(is_private(ours), "{ours}");
        }
        for foreign in ["evil.example:9601", "localhost.evil.example", "a.nolocal.com", "x.com."] {
            assert!(!is_private(foreign), "{foreign}");
        }
    }

    fn status(pages: &Pages, signs: Signs<'_>, reads: bool) -> u16 {
        pages.refusal_by(signs, reads).map_or(200, |problem| problem.status().as_u16())
    }

    #[test]
    fn pages_of_other_sites_send_nothing() {
        let pages = Pages::new(false, &["https://ops.example".to_owned()]);
        let host = Some("localhost:8080");
        for (origin, site, expected) in [
            (None, None, 200),
            (Some("http://localhost:8080"), None, 200),
            (Some("http://evil.example"), None, 403),
            (Some("null"), None, 403),
            (Some("http://localhost:8081"), None, 403),
            (None, Some("same-origin"), 200),
            (None, Some("none"), 200),
            (None, Some("same-site"), 403),
            (Some("https://evil.example"), Some("cross-site"), 403),
            // A proxy in between changed the host, which a browser does not know.
            (Some("https://zeebe.example"), Some("same-origin"), 200),
            (Some("https://ops.example"), Some("cross-site"), 200),
        ] {
            let signs = Signs { host, origin, site, over_loopback: true };
            assert_eq!(status(&pages, signs, false), expected, "{signs:?}");
            assert_eq!(status(&pages, signs, true), 200, "{signs:?}");
        }
    }

    #[test]
    fn pages_that_point_their_name_here_read_nothing() {
        let evil =
            Signs { host: Some("evil.example:8080"), over_loopback: true, ..Signs::default() };
        let open = Pages::new(false, &["http://ops.example:8080".to_owned()]);
        assert_eq!(status(&open, evil, true), 421);
        assert_eq!(status(&open, Signs { host: Some("ops.example:8080"), ..evil }, true), 200);
        assert_eq!(status(&open, Signs { over_loopback: false, ..evil }, true), 200);
        assert_eq!(status(&Pages::new(true, &[]), evil, true), 200, "it knows no password");
    }
}
