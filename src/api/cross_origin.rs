//! Protection against browser requests from third-party pages, on the REST, monitoring and admin
//! ports.
//!
//! There are two threats. In cross-site request forgery, a page on another site submits forms and
//! simple requests without a preflight; `Sec-Fetch-Site` or `Origin` reveals it. In DNS rebinding,
//! a page points its own name at loopback, so that the browser treats this port as the same origin;
//! its `Host` is then a name that anyone can register. `rest.allowed_origins` lists the origins
//! that are allowed (CORS).

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use actix_web::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse};

use crate::http::problem::Problem;
use beegate_config::Config;

/// Domains that cannot be registered publicly (RFC 6761, 6762, 8375 and ICANN's `internal`).
const PRIVATE: [&str; 6] = ["localhost", "local", "internal", "test", "lan", "home.arpa"];
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
/// How long a browser may cache a preflight response, in seconds.
const PREFLIGHT_MAX_AGE: &str = "600";

/// How a connection arrived. Stored as connection data.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arrived {
    /// It came over loopback, and not from a trusted proxy.
    pub(crate) over_loopback: bool,
    /// Neither TLS nor a trusted proxy vouches for the host name that its client used.
    is_direct: bool,
}

impl Arrived {
    /// Classifies a connection by its local address; `None` with TLS or from a trusted proxy.
    pub(crate) fn at(local: Option<SocketAddr>) -> Self {
        let is_loopback = |at: SocketAddr| at.ip().to_canonical().is_loopback();
        Self { over_loopback: local.is_some_and(is_loopback), is_direct: local.is_some() }
    }
}

/// The policy for browser requests on one port. Cheap to clone.
#[derive(Clone, Debug)]
pub struct CrossOrigin {
    /// Origins that are treated like any other client.
    allowed: Arc<[String]>,
    /// Whether callers need credentials, which a third-party page does not have.
    guarded: bool,
    /// Whether it serves development. Its port may then be a container's, published on loopback.
    is_for_development: bool,
}

/// The parts of a request that reveal whether a web page made it.
#[derive(Clone, Copy, Debug, Default)]
struct RequestOrigin<'r> {
    host: Option<&'r str>,
    origin: Option<&'r str>,
    site: Option<&'r str>,
    user_agent: Option<&'r str>,
    over_loopback: bool,
    is_direct: bool,
}

impl<'r> RequestOrigin<'r> {
    fn of(request: &'r HttpRequest) -> Self {
        let text = |name| text(request.headers(), name);
        // HTTP/2 carries the host in the URI.
        let authority = || request.uri().authority().map(|authority| authority.as_str());
        let arrived = request.conn_data::<Arrived>();
        Self {
            host: text(header::HOST).or_else(authority),
            origin: text(header::ORIGIN),
            site: text(SEC_FETCH_SITE),
            over_loopback: arrived.is_some_and(|arrived| arrived.over_loopback),
            user_agent: text(header::USER_AGENT),
            is_direct: arrived.is_some_and(|arrived| arrived.is_direct),
        }
    }

    /// `Sec-Fetch-*` is no sign: Node's `fetch` sends one, and browsers send none to a public name
    /// without TLS.
    fn is_browser(&self) -> bool {
        self.origin.is_some() || self.user_agent.is_some_and(|agent| agent.starts_with("Mozilla/"))
    }

    /// Whether the browser reports that a page of another origin made the request.
    fn is_cross_site(&self) -> bool {
        if let Some(site) = self.site {
            return !matches!(site, "same-origin" | "none");
        }
        let Some(origin) = self.origin else { return false };
        let authority = origin.split_once("://").map(|(_, authority)| authority);
        authority.is_none() || authority != self.host
    }
}

/// Whether a request shows that a browser has made it. Some browsers let a page hide that in a read.
pub fn is_from_browser(request: &HttpRequest) -> bool {
    RequestOrigin::of(request).is_browser()
}

fn text(headers: &HeaderMap, name: HeaderName) -> Option<&str> {
    headers.get(name).map(|value| value.to_str().unwrap_or("?"))
}

/// Whether this host name cannot belong to a third party.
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

impl CrossOrigin {
    /// Creates the policy for a port. `guarded` says whether it requires credentials.
    pub fn new(guarded: bool, allowed: &[String]) -> Self {
        let allowed = allowed.iter().map(|origin| origin.to_ascii_lowercase()).collect();
        Self { allowed, guarded, is_for_development: false }
    }

    /// The policy for the REST or the monitoring port.
    pub fn of(config: &Config, guarded: bool) -> Self {
        let policy = Self::new(guarded, &config.rest.allowed_origins);
        Self { is_for_development: config.brokers().are_own(), ..policy }
    }

    fn allows(&self, origin: &str) -> bool {
        self.allowed.iter().any(|allowed| allowed.eq_ignore_ascii_case(origin))
    }

    /// Whether this host belongs to an allowed origin.
    fn allows_host(&self, host: &str) -> bool {
        let same = |(_, authority): (&str, &str)| authority.eq_ignore_ascii_case(host);
        self.allowed.iter().any(|origin| origin.split_once("://").is_some_and(same))
    }

    /// The error for a request from a page that is not allowed. `reads` says whether the request is
    /// read-only; the browser itself hides such responses from other origins.
    pub fn refusal(&self, request: &HttpRequest, reads: bool) -> Option<Problem> {
        self.refusal_by(RequestOrigin::of(request), reads)
    }

    fn refusal_by(&self, source: RequestOrigin<'_>, reads: bool) -> Option<Problem> {
        let foreign = |host: &str| !is_private(host) && !self.allows_host(host);
        let may_be_rebound = source.over_loopback
            || (self.is_for_development && source.is_direct && source.is_browser());
        if may_be_rebound && !self.guarded && source.host.is_some_and(foreign) {
            let detail = "This port was reached under a host name that a third party \
                          could own. Use localhost or 127.0.0.1. For REST, you can also add the \
                          page's origin to rest.allowed_origins, or the proxy to proxies.trusted";
            let status = StatusCode::MISDIRECTED_REQUEST;
            return Some(Problem::new(status, "Misdirected Request", detail));
        }
        if !reads && source.is_cross_site() && !source.origin.is_some_and(|one| self.allows(one)) {
            let detail = "Cross-origin requests are rejected. For REST, rest.allowed_origins lists \
                          the origins that are allowed";
            return Some(Problem::new(StatusCode::FORBIDDEN, "Forbidden", detail));
        }
        None
    }

    /// The response to a CORS preflight, if the origin is allowed. `methods` are those of the path.
    pub(crate) fn preflight(
        &self,
        request: &HttpRequest,
        methods: impl FnOnce() -> Vec<Method>,
    ) -> Option<HttpResponse> {
        let is_preflight = request.method() == Method::OPTIONS
            && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
        if !is_preflight
            || !text(request.headers(), header::ORIGIN).is_some_and(|one| self.allows(one))
        {
            return None;
        }
        let methods: Vec<String> = methods().iter().map(ToString::to_string).collect();
        let mut response = HttpResponse::NoContent();
        response
            .insert_header((header::ACCESS_CONTROL_ALLOW_METHODS, methods.join(", ")))
            .insert_header((header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_MAX_AGE));
        if let Some(wanted) = request.headers().get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
            response.insert_header((header::ACCESS_CONTROL_ALLOW_HEADERS, wanted.clone()));
        }
        Some(response.finish())
    }

    /// Adds the CORS headers that let an allowed origin read the response.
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
    fn public_names_are_distinguished_from_private_ones() {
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

    fn status(guard: &CrossOrigin, source: RequestOrigin<'_>, reads: bool) -> u16 {
        guard.refusal_by(source, reads).map_or(200, |problem| problem.status().as_u16())
    }

    #[test]
    fn cross_site_writes_are_rejected() {
        let guard = CrossOrigin::new(false, &["https://ops.example".to_owned()]);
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
            // A proxy changed the host without the browser's knowledge.
            (Some("https://zeebe.example"), Some("same-origin"), 200),
            (Some("https://ops.example"), Some("cross-site"), 200),
        ] {
            let source = RequestOrigin {
                host,
                origin,
                site,
                over_loopback: true,
                ..RequestOrigin::default()
            };
            assert_eq!(status(&guard, source, false), expected, "{source:?}");
            assert_eq!(status(&guard, source, true), 200, "{source:?}");
        }
    }

    #[test]
    fn dns_rebinding_is_rejected() {
        let evil = RequestOrigin {
            host: Some("evil.example:8080"),
            over_loopback: true,
            ..RequestOrigin::default()
        };
        let open = CrossOrigin::new(false, &["http://ops.example:8080".to_owned()]);
        assert_eq!(status(&open, evil, true), 421);
        let advice = format!("{:?}", open.refusal_by(evil, true));
        assert!(advice.contains("127.0.0.1. For REST, you can also add"), "{advice}");
        assert_eq!(
            status(&open, RequestOrigin { host: Some("ops.example:8080"), ..evil }, true),
            200
        );
        assert_eq!(status(&open, RequestOrigin { over_loopback: false, ..evil }, true), 200);
        assert_eq!(status(&CrossOrigin::new(true, &[]), evil, true), 200, "it knows no password");
    }

    #[test]
    fn in_development_a_browser_is_checked_on_every_interface() {
        let mut config = Config::defaults();
        config.rest.allowed_origins = vec!["http://dev.example".to_owned()];
        let development = CrossOrigin::of(&config, false);
        let sdk = RequestOrigin {
            host: Some("beegate.ci.svc"),
            user_agent: Some("node"),
            is_direct: true,
            ..RequestOrigin::default()
        };
        let page = RequestOrigin { user_agent: Some("Mozilla/5.0 (X11)"), ..sdk };
        for (source, expected) in [
            (sdk, 200),
            (page, 421),
            (RequestOrigin { origin: Some("http://beegate.ci.svc"), ..sdk }, 421),
            (RequestOrigin { host: Some("localhost:8080"), ..page }, 200),
            (RequestOrigin { host: Some("dev.example"), ..page }, 200),
            (RequestOrigin { is_direct: false, ..page }, 200),
        ] {
            assert_eq!(status(&development, source, true), expected, "{source:?}");
        }
        assert_eq!(status(&CrossOrigin::of(&config, true), page, true), 200);
        config.broker.enabled = false;
        assert_eq!(status(&CrossOrigin::of(&config, false), page, true), 200, "before a cluster");
    }
}
