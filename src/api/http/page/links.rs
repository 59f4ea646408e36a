//! Redirects from the addresses of Operate and Tasklist to the processes page. Modeler, c8ctl and
//! Camunda's tutorials link to them.

use actix_web::http::Method;
use actix_web::http::header::LOCATION;
use actix_web::{HttpRequest, HttpResponse};

use beegate_config::BasePath;

/// A longer process id is not repeated, because anyone can leave thousands of redirects unread.
const ID_BYTES_MAX: usize = 1024;

/// The redirect for such an address; `None` for any other request.
pub(in crate::http) fn redirect(request: &HttpRequest, base: &BasePath) -> Option<HttpResponse> {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return None;
    }
    let view = view(base.within(request.path())?, request.query_string())?;
    // Not permanent, because a real cluster may later run at the same address.
    Some(
        HttpResponse::Found()
            .insert_header((LOCATION, format!("{}/#{view}", base.as_ref())))
            .finish(),
    )
}

/// The view of the page that corresponds to a path and its query.
fn view(path: &str, query: &str) -> Option<String> {
    let is_key = |text: &str| text.parse::<u64>().is_ok();
    let segments: Vec<_> = path.split('/').filter(|segment| !segment.is_empty()).collect();
    Some(match segments[..] {
        // Their APIs are not pages.
        [_, "v1" | "api", ..] => return None,
        _ if segments.contains(&"..") => return None,
        ["operate", "processes", key, ..] if is_key(key) => format!("instances/{key}"),
        ["operate", "processes"] => instances(query).unwrap_or_else(|| "processes".to_owned()),
        ["operate", "decisions", ..] => "decisions".to_owned(),
        ["operate", ..] => "processes".to_owned(),
        ["tasklist", key, ..] if is_key(key) => format!("tasks/{key}"),
        ["tasklist", ..] => "tasks".to_owned(),
        _ => return None,
    })
}

/// The instances of the process that the query names, as in Modeler's link after a deployment. The
/// values stay encoded, because the page's filter is a query too.
fn instances(query: &str) -> Option<String> {
    let value = |prefix| query.split('&').find_map(|pair| pair.strip_prefix(prefix));
    let process = value("process=").filter(|id| !id.is_empty() && id.len() <= ID_BYTES_MAX)?;
    // Operate also has the version `all`.
    Some(match value("version=").and_then(|version| version.parse::<u32>().ok()) {
        Some(version) => format!("instances?process={process}&version={version}"),
        None => format!("instances?process={process}"),
    })
}

#[cfg(test)]
mod tests {
    use super::view;

    #[test]
    fn links_after_a_deployment_lead_to_what_was_deployed() {
        for (path, query, expected) in [
            (
                "/operate/processes",
                "process=order&version=2&active=true&incidents=true",
                "instances?process=order&version=2",
            ),
            ("/operate/processes", "version=all&process=caf%C3%A9", "instances?process=caf%C3%A9"),
            ("/operate/processes", "process=&version=2", "processes"),
            ("/operate/decisions", "name=price&version=1", "decisions"),
        ] {
            assert_eq!(view(path, query).as_deref(), Some(expected), "{path}?{query}");
        }
    }
}
