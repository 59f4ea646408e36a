//! A refusal follows the end of its upload, whether it is the gateway's or the cluster's.

use std::net::SocketAddr;

use beegate::config::AuthenticationMode;
use bytes::Bytes;
use futures::future::poll_fn;
use harness::soon;
use tokio::io::AsyncWriteExt as _;

use super::{forwarding_to, gateway, listen, read_until};
use crate::setup::{config, demo_user};

/// More than the limit on a body, and than the windows and buffers on its way.
const LENGTH: usize = 12 << 20;
const CREATE: &str = "/v2/process-instances";
const JSON: (&str, &str) = ("content-type", "application/json");

/// Uploads over HTTP/2, where an early response resets the stream, and returns the status.
async fn upload(to: SocketAddr, path: &str, (name, value): (&str, &str)) -> u16 {
    let mut client = crate::http::http2(to).await;
    let request = ::http::Request::post(format!("http://localhost{path}")).header(name, value);
    let request = request.body(()).expect("a request");
    let (response, mut body) = client.send_request(request, false).expect("sends");
    let mut rest = Bytes::from(vec![b' '; LENGTH]);
    while !rest.is_empty() {
        body.reserve_capacity(rest.len());
        let Some(Ok(capacity)) = soon(poll_fn(|cx| body.poll_capacity(cx))).await else {
            panic!("{path} with {name}: {value} ended with {} bytes unsent", rest.len());
        };
        let chunk = rest.split_to(capacity.min(rest.len()));
        body.send_data(chunk, rest.is_empty()).expect("sends");
    }
    soon(response).await.expect("a response").status().as_u16()
}

#[actix_rt::test]
async fn an_upload_ends_before_the_gateway_refuses_it() {
    let open = gateway(config());
    for (path, header, status) in [
        ("/v2/jobs/first/completion", JSON, 400),
        (CREATE, ("origin", "https://other.example"), 403),
        ("/v2/nothing", JSON, 404),
        ("/v2/topology", JSON, 405),
        (CREATE, JSON, 413),
        (CREATE, ("content-type", "text/plain"), 415),
    ] {
        assert_eq!(upload(open.rest, path, header).await, status, "{path} {header:?}");
    }
    let mut config = config();
    config.authentication.mode = AuthenticationMode::Basic;
    config.authentication.users = vec![demo_user(&[])];
    let secured = gateway(config);
    assert_eq!(upload(secured.rest, CREATE, JSON).await, 401);
}

#[actix_rt::test]
async fn an_upload_ends_before_the_refusal_of_the_cluster_is_relayed() {
    let (listener, address) = listen().await;
    let fixture = gateway(forwarding_to(&[format!("http://{address}")]));
    let cluster = async {
        let (mut stream, _) = soon(listener.accept()).await.expect("a connection");
        read_until(&mut stream, "\r\n\r\n").await;
        stream.write_all(b"HTTP/1.1 403 \r\nContent-Length: 2\r\n\r\nno").await.expect("writes");
    };
    let (status, ()) = tokio::join!(upload(fixture.rest, "/v2/documents", JSON), cluster);
    assert_eq!(status, 403);
}
