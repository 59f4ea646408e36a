//! Both HTTP frontends below a base path, as behind an ingress that routes by path. The expected
//! responses are those of the JVM gateway 8.6.0 with `SERVER_SERVLET_CONTEXTPATH` and
//! `MANAGEMENT_SERVER_BASEPATH`.

use std::net::SocketAddr;

use beegate::config::BasePath;

use crate::fixture::Fixture;
use crate::http::{Request, Response};
use crate::setup::config;

async fn send(to: SocketAddr, method: &str, path: &str) -> Response {
    Request::new(method, path).send(to).await
}

#[tokio::test]
async fn all_paths_are_below_the_base_path() {
    let mut config = config();
    let base = BasePath::try_from("/zeebe".to_owned()).expect("a path");
    (config.rest.base_path, config.monitoring.base_path) = (base.clone(), base);
    let fixture = Fixture::without_brokers(config);
    let rest = fixture.rest;
    let monitoring = fixture.open_monitoring();
    fixture.frontends.lifecycle.started();
    assert_eq!(send(rest, "GET", "/zeebe/v2/topology").await.status, 200);
    let described = send(rest, "GET", "/zeebe/v2/openapi.json").await.json();
    assert_eq!(described["servers"][0]["url"], "/zeebe");
    let wrong = send(rest, "POST", "/zeebe/v2/jobs/x/completion").await;
    let expected = r#"{"type":"about:blank","title":"Bad Request","status":400,"detail":"Failed to convert 'jobKey' with value: 'x'","instance":"/zeebe/v2/jobs/x/completion"}"#;
    assert_eq!((wrong.status, wrong.body.as_str()), (400, expected));
    for path in ["/v2/topology", "/zeebex/v2/topology", "/", "/zeebe/v2/nothing"] {
        let missing = send(rest, "GET", path).await;
        assert_eq!((missing.status, &missing.json()["path"]), (404, &path.into()));
    }

    let ready = send(monitoring, "GET", "/zeebe/actuator/health/readiness").await;
    assert_eq!(ready.status, 200);
    let links = send(monitoring, "GET", "/zeebe/actuator").await.json();
    let prometheus = "http://localhost/zeebe/actuator/prometheus";
    assert_eq!(links["_links"]["prometheus"]["href"], prometheus);
    for path in ["info", "prometheus", "loggers", "clock", "configprops", "jobstreams"] {
        let there = send(monitoring, "GET", &format!("/zeebe/actuator/{path}")).await;
        assert_eq!(there.status, 200, "{path}");
        let elsewhere = send(monitoring, "GET", &format!("/actuator/{path}")).await;
        assert_eq!(elsewhere.status, 404, "{path}");
    }
}
