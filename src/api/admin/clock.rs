//! `/actuator/clock`: the gateway's clock, which can be read and never moved (monitoring §5.7), or that of
//! the embedded broker, which can be moved, too.

use actix_web::http::{Method, StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use serde_json::{Value, json};

use super::answers::{ACTUATOR, path};
use super::management::{Refused, body};
use super::testing::Time;
use crate::http::Miss;
use beegate_model::Millis;

const PATH: &str = "/actuator/clock";
/// What is taken, as the JVM gateway lists it.
const TAKES: &str = "application/vnd.spring-boot.actuator.v3+json, \
                     application/vnd.spring-boot.actuator.v2+json, application/json";

/// Does something with a time and tells it; `None` if it cannot be changed.
type Clock<'a> = &'a dyn Fn(Time) -> Option<Millis>;

/// Answers a request for the clock; gives the payload back for any other path.
pub(super) async fn handle(
    request: &HttpRequest,
    payload: Payload,
    time: Clock<'_>,
) -> Result<HttpResponse, Payload> {
    let Some(rest) = path(request).and_then(|path| path.strip_prefix(PATH)) else {
        return Err(payload);
    };
    let operation = match rest.strip_prefix('/') {
        None if rest.is_empty() => None,
        Some(operation) if !operation.contains('/') => Some(operation),
        _ => return Err(payload),
    };
    Ok(match (operation, request.method().clone()) {
        (None, Method::GET | Method::HEAD) => moved(time(Time::Read), ""),
        (None, Method::DELETE) => {
            moved(time(Time::Reset), "Expected to reset the clock, but the clock is immutable")
        }
        (None, _) => Miss::Method { allowed: vec![Method::DELETE, Method::GET] }.response(request),
        (Some(operation), Method::POST) => match change(request, payload, operation, time).await {
            Ok(response) => response,
            Err(refused) => refused.response(request),
        },
        (Some(_), _) => Miss::Method { allowed: vec![Method::POST] }.response(request),
    })
}

/// The time after a change; none for a clock that nobody changes.
fn moved(now: Option<Millis>, immutable: &str) -> HttpResponse {
    now.map_or_else(|| told(StatusCode::FORBIDDEN, immutable), shown)
}

fn shown(now: Millis) -> HttpResponse {
    let instant =
        jiff::Timestamp::from_millisecond(now.0).map_or_else(|_| String::new(), |t| t.to_string());
    let shown = json!({ "epochMilli": now.0, "instant": instant });
    HttpResponse::Ok().content_type(ACTUATOR).body(shown.to_string())
}

/// A text in JSON, without what JSON puts around it: so the JVM gateway sends it.
fn told(status: StatusCode, text: &str) -> HttpResponse {
    let mut response = HttpResponse::build(status);
    if status == StatusCode::BAD_REQUEST {
        response.insert_header((header::CONNECTION, "close"));
    }
    response.content_type(ACTUATOR).body(text.to_owned())
}

async fn change(
    request: &HttpRequest,
    payload: Payload,
    operation: &str,
    time: Clock<'_>,
) -> Result<HttpResponse, Refused> {
    let media_type = request.headers().get(header::CONTENT_TYPE).and_then(|v| v.to_str().ok());
    let media_type = media_type.and_then(|text| text.split(';').next()).map(str::trim);
    if !media_type.is_some_and(|given| TAKES.split(", ").any(|takes| takes == given)) {
        return Err(Refused::Miss(Miss::MediaType { consumes: TAKES }));
    }
    let text = body(payload).await?;
    let value: Value = serde_json::from_slice(&text).map_err(|e| Refused::bad(e.to_string()))?;
    let number = |name: &str| match value.get(name) {
        None | Some(Value::Null) => Ok(None),
        Some(given) => match given.as_i64() {
            Some(number) => Ok(Some(number)),
            None => Err(Refused::bad(format!("`{name}` is no number"))),
        },
    };
    let (epoch, offset) = (number("epochMilli")?, number("offsetMilli")?);
    Ok(match (operation, epoch, offset) {
        ("pin", None, _) => {
            let text = "Expected pin the clock to the given `epochMilli`, but none given";
            told(StatusCode::BAD_REQUEST, text)
        }
        ("pin", Some(at), _) => {
            let text = "Expected to pin the clock to the given time, but it is immutable";
            moved(time(Time::Pin(Millis(at))), text)
        }
        ("add", _, None) => {
            let text = "Expected to add `offsetMilli` to the clock, but none given";
            told(StatusCode::BAD_REQUEST, text)
        }
        ("add", _, Some(offset)) => {
            let text = "Expected to add time to the clock, but it is immutable";
            moved(time(Time::Add(offset)), text)
        }
        (other, ..) => {
            let text = format!(
                "Expected to either `pin` or `add` to the clock, but no operation named `{other}` \
                 is known; make sure you wrote the correct path"
            );
            told(StatusCode::BAD_REQUEST, &text)
        }
    })
}
