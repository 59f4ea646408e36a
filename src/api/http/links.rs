//! Redirects from the addresses of Operate and Tasklist to the processes page. Modeler, c8ctl and
//! Camunda's tutorials link to them.

use actix_web::http::Method;
use actix_web::http::header::LOCATION;
use actix_web::{HttpRequest, HttpResponse};

use beegate_config::BasePath;

/// The redirect for such an address; `None` for any other request.
pub(super) fn redirect(request: &HttpRequest, base: &BasePath) -> Option<HttpResponse> {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return None;
    }
    let view = view(base.within(request.path())?)?;
    // Not permanent, because a real cluster may later run at the same address.
    Some(
        HttpResponse::Found()
            .insert_header((LOCATION, format!("{}/#{view}", base.as_ref())))
            .finish(),
    )
}

/// The view of the page that corresponds to a path.
fn view(path: &str) -> Option<String> {
    let is_key = |text: &str| text.parse::<u64>().is_ok();
    let segments: Vec<_> = path.split('/').filter(|segment| !segment.is_empty()).collect();
    Some(match segments[..] {
        // Their APIs are not pages.
        [_, "v1" | "api", ..] => return None,
        _ if segments.contains(&"..") => return None,
        ["operate", "processes", key, ..] if is_key(key) => format!("instances/{key}"),
        ["operate", ..] => "processes".to_owned(),
        ["tasklist", key, ..] if is_key(key) => format!("tasks/{key}"),
        ["tasklist", ..] => "tasks".to_owned(),
        _ => return None,
    })
}
