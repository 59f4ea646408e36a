//! Tests of the page for process developers on the REST port.

use std::net::SocketAddr;

use beegate::config::{AuthenticationMode, BasePath};

use crate::fixture::Fixture;
use crate::http::{Request, Response};
use crate::setup::config;

async fn page(to: SocketAddr, path: &str) -> Response {
    Request::new("GET", path).header("Accept", "text/html,*/*;q=0.8").send(to).await
}

/// The files that the page or script at `path` loads.
fn referenced_files(text: &str, path: &str) -> Vec<String> {
    let url = reqwest::Url::parse(&format!("http://localhost{path}")).expect("a URL");
    let is_file = |word: &&str| [".js", ".css", ".svg"].iter().any(|end| word.ends_with(end));
    let names = text.split(['"', '\'']).filter(is_file);
    names.map(|name| url.join(name).expect("a relative URL").path().to_owned()).collect()
}

/// Fetches the page at `base` and all files that it references.
async fn fetch_with_assets(to: SocketAddr, base: &str) -> usize {
    let html = page(to, &format!("{base}/")).await;
    assert_eq!((html.status, html.header("content-type")), (200, Some("text/html; charset=utf-8")));
    assert_eq!(html.header("vary"), Some("Accept"));
    let mut waiting = referenced_files(&html.body, &format!("{base}/"));
    let mut seen = Vec::new();
    while let Some(path) = waiting.pop() {
        if seen.contains(&path) {
            continue;
        }
        let file = Request::new("GET", &path).send(to).await;
        assert_eq!(file.status, 200, "{path}");
        let policy = file.header("content-security-policy").expect("a policy");
        for rule in
            ["default-src 'none'", "script-src 'self'", "require-trusted-types-for 'script'"]
        {
            assert!(policy.contains(rule), "{path}: {rule} in {policy}");
        }
        assert!(!policy.contains("unsafe"), "{path}: {policy}");
        waiting.extend(referenced_files(&file.body, &path));
        seen.push(path);
    }
    seen.len()
}

#[tokio::test]
async fn only_browsers_get_the_page() {
    let fixture = Fixture::without_brokers(config());
    let to = fixture.rest;
    assert!(fetch_with_assets(to, "").await > 10);
    let other = Request::new("GET", "/").send(to).await;
    assert_eq!((other.status, &other.json()["path"]), (404, &"/".into()));
    for path in ["/page/other.js", "/page/../page.rs", "/page/"] {
        assert_eq!(page(to, path).await.status, 404, "{path}");
    }
    assert_eq!(Request::new("POST", "/page/main.js").send(to).await.status, 404);
}

#[tokio::test]
async fn the_page_is_served_under_the_base_path() {
    let mut config = config();
    config.rest.base_path = BasePath::try_from("/zeebe".to_owned()).expect("a path");
    let fixture = Fixture::without_brokers(config);
    let to = fixture.rest;
    assert!(fetch_with_assets(to, "/zeebe").await > 10);
    assert_eq!(page(to, "/").await.status, 404);
}

#[tokio::test]
async fn exact_compatibility_disables_the_page() {
    let mut config = config();
    config.compatibility.exact = true;
    let fixture = Fixture::without_brokers(config);
    for path in ["/", "/page/main.js"] {
        assert_eq!(page(fixture.rest, path).await.status, 404, "{path}");
    }
}

#[tokio::test]
async fn without_credentials_only_the_page_is_public() {
    let mut config = config();
    config.authentication.mode = AuthenticationMode::Basic;
    config.authentication.users = vec![crate::setup::demo_user(&[])];
    let fixture = Fixture::without_brokers(config);
    let to = fixture.rest;
    assert!(fetch_with_assets(to, "").await > 10);
    assert_eq!(page(to, "/v2/topology").await.status, 401);
}

#[tokio::test]
async fn links_to_operate_and_tasklist_lead_to_the_page() {
    let mut config = config();
    config.rest.base_path = BasePath::try_from("/zeebe".to_owned()).expect("a path");
    let fixture = Fixture::without_brokers(config);
    let to = fixture.rest;
    for (path, view) in [
        ("/operate", "processes"),
        ("/operate/processes?active=true", "processes"),
        ("/operate/processes/2251799813685249", "instances/2251799813685249"),
        ("/tasklist/", "tasks"),
        ("/tasklist/2251799813685250", "tasks/2251799813685250"),
    ] {
        let response = page(to, &format!("/zeebe{path}")).await;
        let location = format!("/zeebe/#{view}");
        assert_eq!((response.status, response.header("location")), (302, Some(&*location)));
    }
    assert_eq!(page(to, "/zeebe/operate/v1/incidents/1").await.status, 404);
}
