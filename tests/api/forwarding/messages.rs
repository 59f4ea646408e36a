//! The lengths and the scheme of forwarded messages, and the changes that are not forwarded.

use beegate::config::ForwardedHeader;
use harness::{mock, soon, web};

use super::outages::{bearer, true_response, trust_provider};
use super::{Cluster, FOUND, forwarding_to, gateway, request};

#[actix_rt::test]
async fn a_request_without_a_body_states_its_length_if_its_method_takes_one() {
    let cluster = Cluster::start(FOUND).await;
    let fixture = gateway(forwarding_to(&[cluster.base()]));
    let http2 = web::http2_client();
    for (method, has_length) in [("POST", true), ("PUT", true), ("PATCH", true), ("DELETE", false)]
    {
        request(&format!("{method} /v2/new")).send(fixture.rest).await;
        let url = format!("http://{}/v2/new", fixture.rest);
        soon(http2.request(method.parse().expect("a method"), url).send())
            .await
            .expect("a response");
        let received = cluster.requests.take();
        assert_eq!(received.len(), 2);
        for head in received {
            assert_eq!(head.contains("\r\ncontent-length: 0\r\n"), has_length, "{head}");
            assert!(!head.contains("transfer-encoding"), "{head}");
        }
    }
}

#[actix_rt::test]
async fn a_response_without_a_body_gets_no_wrong_length() {
    for (method, upstream, status, length) in [
        ("GET", "304 Not Modified\r\nContent-Length: 12", 304, None),
        ("HEAD", "200 OK\r\nContent-Length: 12", 200, Some("12")),
        ("HEAD", "200 OK\r\nContent-Length: 0", 200, Some("0")),
        ("HEAD", "200 OK\r\nTransfer-Encoding: chunked", 200, None),
    ] {
        let head = format!("HTTP/1.1 {upstream}\r\nConnection: close\r\n\r\n");
        let cluster = Cluster::with(move |_| Some(head.clone())).await;
        let fixture = gateway(forwarding_to(&[cluster.base()]));
        for client in [web::client(), web::http2_client()] {
            let url = format!("http://{}/v2/new", fixture.rest);
            let call = client.request(method.parse().expect("a method"), url);
            let response = soon(call.send()).await.expect("a response");
            let stated = response.headers().get("content-length").map(|it| it.to_str().unwrap());
            assert_eq!((response.status().as_u16(), stated), (status, length), "{upstream}");
        }
    }
}

#[actix_rt::test]
async fn the_scheme_comes_from_a_trusted_proxy_and_from_forwarded_only_if_that_is_selected() {
    const PROXY: &str = "127.0.0.1/32";
    let cluster = Cluster::start(FOUND).await;
    let simple: &[_] = &[
        ("X-Forwarded-Proto", "HTTPS", "https"),
        ("X-Forwarded-Proto", "http", "http"),
        ("Forwarded", "proto=https", "http"),
    ];
    let standard: &[_] = &[
        ("Forwarded", "proto=https", "https"),
        ("Forwarded", "for=192.0.2.1;Proto=\"HTTPS\"", "https"),
        ("Forwarded", "for=192.0.2.1;proto=https, for=127.0.0.1;proto=http", "https"),
        // The client has written the first element.
        ("Forwarded", "proto=https, for=192.0.2.1;proto=http", "http"),
        ("Forwarded", "proto=https, for=192.0.2.1", "http"),
        ("X-Forwarded-Proto", "https", "https"),
    ];
    let untrusted: &[_] =
        &[("Forwarded", "proto=https", "http"), ("X-Forwarded-Proto", "HTTPS", "http")];
    for (trusted, header, rows) in [
        (PROXY, ForwardedHeader::XForwardedFor, simple),
        (PROXY, ForwardedHeader::Forwarded, standard),
        ("10.0.0.0/8", ForwardedHeader::Forwarded, untrusted),
    ] {
        let mut config = forwarding_to(&[cluster.base()]);
        config.proxies.trusted = vec![trusted.parse().expect("valid")];
        config.proxies.header = header;
        let fixture = gateway(config);
        for (name, value, scheme) in rows {
            request("GET /v2/new").header(name, value).send(fixture.rest).await;
            let expected = format!("\r\nx-forwarded-proto: {scheme}\r\n");
            assert!(cluster.last().contains(&expected), "{trusted} {header:?} {name}: {value}");
        }
    }
}

#[actix_rt::test]
async fn mode_oidc_forwards_no_change_of_what_the_identity_provider_owns() {
    let cluster = Cluster::start(FOUND).await;
    let mut config = forwarding_to(&[cluster.base()]);
    trust_provider(&mut config, &mock::serve(true_response));
    config.cluster.initial_contact_points = vec!["127.0.0.1:1".into()];
    config.authentication.groups_claim = "groups".parse().expect("a path");
    config.authentication.physical_tenants = vec!["a".to_owned()];
    let fixture = gateway(config);
    for (line, status) in [
        ("POST /v2/users", 403),
        ("PUT /v2/users/x", 403),
        ("PUT /v2//%75sers/x/", 403),
        ("PATCH /v2/users/x/new", 403),
        ("POST /physical-tenants/a/v2/users", 403),
        ("POST /v2/groups/g/new", 403),
        ("POST /v2/users/search", 200),
        ("GET /v2/users/x", 200),
        ("POST /v2/users-new", 200),
    ] {
        let call = request(line).header("Authorization", &bearer()).json("{}");
        assert_eq!(call.send(fixture.rest).await.status, status, "{line}");
        assert_eq!(cluster.requests.take().len(), usize::from(status == 200), "{line}");
    }
}
