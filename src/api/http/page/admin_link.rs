//! Tells the page where the admin page is. Only a browser on the gateway's machine is told: others
//! usually cannot reach the admin port, and this path needs no credentials.

use std::net::IpAddr;

use actix_web::http::Version;
use actix_web::http::header::{CACHE_CONTROL, HOST};
use actix_web::http::uri::Authority;
use actix_web::{HttpRequest, HttpResponse};
use serde_json::json;

use crate::cross_origin::Arrived;
use beegate_config::{Admin, Config};

pub(super) const PATH: &str = "/page/links.json";
/// Proxies add these headers, and browsers do not.
const PROXY_HEADERS: [&str; 4] = ["forwarded", "via", "x-forwarded-for", "x-real-ip"];

/// Responds with the URL of the admin page, or with null in its place.
pub(super) fn respond(request: &HttpRequest, config: &Config) -> HttpResponse {
    let admin = url(&config.admin).filter(|_| is_local(request, config.rest.port));
    HttpResponse::Ok().insert_header((CACHE_CONTROL, "no-store")).json(json!({ "admin": admin }))
}

fn is_local(request: &HttpRequest, rest_port: u16) -> bool {
    let over_loopback = request.conn_data::<Arrived>().is_some_and(|it| it.over_loopback);
    over_loopback && is_direct(request, rest_port)
}

/// Whether the request was addressed to the REST port on loopback, and shows no sign of a proxy.
/// Through a tunnel from another port, the link could lead to the admin page of a different gateway.
fn is_direct(request: &HttpRequest, rest_port: u16) -> bool {
    let headers = request.headers();
    // Unless it is configured to, nginx adds no header, but it uses HTTP/1.0.
    if request.version() < Version::HTTP_11
        || PROXY_HEADERS.iter().any(|name| headers.contains_key(*name))
    {
        return false;
    }
    let host = headers.get(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
    // HTTP/2 carries the host in the URI.
    host.as_ref().or(request.uri().authority()).is_some_and(|authority| {
        let name = authority.host().trim_matches(['[', ']']);
        let is_loopback = name.parse().map_or(name == "localhost", |ip: IpAddr| ip.is_loopback());
        is_loopback && authority.port_u16() == Some(rest_port)
    })
}

/// The admin page's URL on this machine. A port that the system chose is not known here.
fn url(admin: &Admin) -> Option<String> {
    let host = match admin.host.parse::<IpAddr>() {
        Ok(ip) if ip.is_unspecified() => "localhost".to_owned(),
        Ok(IpAddr::V6(ip)) => format!("[{ip}]"),
        _ => admin.host.clone(),
    };
    let scheme = if admin.tls.enabled { "https" } else { "http" };
    (admin.enabled && admin.port != 0).then(|| format!("{scheme}://{host}:{}/", admin.port))
}

#[cfg(test)]
mod tests {
    use actix_web::test::TestRequest;

    use super::*;

    #[test]
    fn the_url_names_an_address_that_the_admin_port_listens_on() {
        let mut admin = Config::defaults().admin;
        for (host, expected) in [
            ("127.0.0.1", "http://127.0.0.1:9601/"),
            ("::1", "http://[::1]:9601/"),
            ("0.0.0.0", "http://localhost:9601/"),
        ] {
            admin.host = host.to_owned();
            assert_eq!(url(&admin).as_deref(), Some(expected));
        }
        admin.enabled = false;
        assert_eq!(url(&admin), None);
    }

    #[test]
    fn a_request_through_a_proxy_on_this_machine_is_not_direct() {
        let to = |host| TestRequest::default().insert_header((HOST, host));
        let is_direct = |request: TestRequest| is_direct(&request.to_http_request(), 8080);
        for host in ["localhost:8080", "127.0.0.1:8080", "[::1]:8080"] {
            assert!(is_direct(to(host)), "{host}");
            assert!(!is_direct(to(host).insert_header(("x-forwarded-for", "192.0.2.1"))), "{host}");
            assert!(!is_direct(to(host).version(Version::HTTP_10)), "{host}");
        }
        for host in ["zeebe.example:8080", "localhost:8081", "localhost"] {
            assert!(!is_direct(to(host)), "{host}");
        }
    }

    #[test]
    fn a_host_header_alone_does_not_make_a_request_local() {
        let request = TestRequest::default().insert_header((HOST, "127.0.0.1:8080"));
        assert!(!is_local(&request.to_http_request(), 8080));
    }
}
