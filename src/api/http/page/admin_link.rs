//! Tells the page where the admin page is. Only a browser on the gateway's machine is told: others
//! usually cannot reach the admin port, and this path needs no credentials.

use std::net::IpAddr;

use actix_web::http::header::{CACHE_CONTROL, HOST};
use actix_web::{HttpRequest, HttpResponse};
use serde_json::json;

use crate::cross_origin::Arrived;
use beegate_config::{Admin, Config};

pub(super) const PATH: &str = "/page/links.json";

/// Responds with the URL of the admin page, or with null in its place.
pub(super) fn respond(request: &HttpRequest, config: &Config) -> HttpResponse {
    let admin = url(&config.admin).filter(|_| is_local(request, config.rest.port));
    HttpResponse::Ok().insert_header((CACHE_CONTROL, "no-store")).json(json!({ "admin": admin }))
}

/// Whether the request came over loopback, and was addressed to the REST port itself. Through a
/// tunnel from another port, the link could lead to the admin page of a different gateway.
fn is_local(request: &HttpRequest, rest_port: u16) -> bool {
    let host = request.headers().get(HOST).and_then(|host| host.to_str().ok());
    // HTTP/2 carries the host in the URI.
    let port = host.map_or(request.uri().port_u16(), |host| host.rsplit_once(':')?.1.parse().ok());
    port == Some(rest_port) && request.conn_data::<Arrived>().is_some_and(|it| it.over_loopback)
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
    fn a_host_header_alone_does_not_make_a_request_local() {
        let request = TestRequest::default().insert_header((HOST, "127.0.0.1:8080"));
        assert!(!is_local(&request.to_http_request(), 8080));
    }
}
