//! Runtime log levels: Spring Boot's `/actuator/loggers` (monitoring §5.8), also served as
//! `/loggers`.

use actix_web::http::Method;
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use log::LevelFilter;
use serde::Deserialize;
use serde_json::{Value, json};

use super::management::{Refused, body};
use super::responses::{ACTUATOR, path, reads, wrong_method};
use beegate_api::http::Miss;
use beegate_logging::{Levels, level, logger};
use beegate_metrics::{Exposition, Kind};
use beegate_model::event;

#[derive(Deserialize)]
struct Change {
    #[serde(rename = "configuredLevel")]
    level: Option<String>,
}

/// Writes the count of log lines, under the JVM gateway's metric name.
pub(super) fn expose(out: &mut Exposition) {
    let help = "Log lines by level, including suppressed ones.";
    out.family("log4j2_events_total", Kind::Counter, help);
    for (level, count) in logger().lines() {
        let level = level.as_str().to_ascii_lowercase();
        out.sample(&[("level", level.as_str())], count);
    }
}

/// All loggers with their levels.
pub(super) fn list(request: &HttpRequest) -> HttpResponse {
    if !reads(request) {
        return wrong_method(request, Method::GET);
    }
    respond(request, &all(&logger().levels()))
}

/// The level of one logger.
pub(super) async fn read_or_change(
    request: &HttpRequest,
    payload: Payload,
    name: &str,
) -> HttpResponse {
    match *request.method() {
        Method::GET | Method::HEAD => match one(&logger().levels(), name) {
            Some(value) => respond(request, &value),
            None => HttpResponse::NotFound().finish(),
        },
        Method::POST | Method::PUT => match change(request, payload, name).await {
            Ok(()) => HttpResponse::NoContent().finish(),
            Err(refused) => refused.response(request),
        },
        _ => {
            let allowed = vec![Method::GET, Method::POST, Method::PUT];
            Miss::Method { allowed }.response(request)
        }
    }
}

async fn change(request: &HttpRequest, payload: Payload, name: &str) -> Result<(), Refused> {
    let bytes = body(payload).await?;
    let change: Change = serde_json::from_slice(&bytes)
        .map_err(|error| Refused::bad(format!("invalid level change: {error}")))?;
    let wanted = change.level.as_deref().map(level).transpose();
    let wanted = wanted.map_err(|error| Refused::bad(error.to_string()))?;
    logger().set_level(name, wanted).map_err(|error| Refused::bad(error.to_string()))?;
    let peer = request.peer_addr().map_or_else(|| "unknown".to_owned(), |peer| peer.to_string());
    let label = wanted.map_or("none", |level| level.as_str());
    event!(Info, "log_level_set", logger = escaped(name), level = label, asked_by = peer);
    Ok(())
}

fn respond(request: &HttpRequest, value: &Value) -> HttpResponse {
    let spring = path(request).is_some_and(|path| path.starts_with("/actuator"));
    let media_type = if spring { ACTUATOR } else { "application/json" };
    HttpResponse::Ok().content_type(media_type).body(value.to_string())
}

fn all(levels: &Levels) -> Value {
    let loggers = levels.names().filter_map(|name| Some((name.to_owned(), one(levels, name)?)));
    let loggers: serde_json::Map<String, Value> = loggers.collect();
    let names = ["OFF", "ERROR", "WARN", "INFO", "DEBUG", "TRACE"];
    json!({ "levels": names, "loggers": loggers, "groups": {} })
}

fn one(levels: &Levels, name: &str) -> Option<Value> {
    let (configured, effective) = levels.get(name)?;
    let mut value = json!({ "effectiveLevel": LevelFilter::as_str(&effective) });
    if let Some(level) = configured {
        value["configuredLevel"] = level.as_str().into();
    }
    Some(value)
}
