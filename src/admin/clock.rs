//! `/actuator/clock`: the gateway's clock, which is read-only (monitoring §5.7), or the embedded
//! broker's, which can be controlled.

use actix_web::http::{Method, StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use serde_json::{Value, json};

use super::management::{Refused, body};
use super::responses::{ACTUATOR, wrong_method};
use super::testing::{Pending, TestBroker, Time, not_stored};
use beegate_api::http::Miss;
use beegate_model::{Millis, UtcTime};

/// The accepted media types, as the JVM gateway lists them.
const MEDIA_TYPES: &str = "application/vnd.spring-boot.actuator.v3+json, \
                     application/vnd.spring-boot.actuator.v2+json, application/json";

/// `/actuator/clock`. Without a `broker` that the caller may control, the clock is immutable.
pub(super) async fn read_or_reset(
    request: &HttpRequest,
    broker: Option<&TestBroker>,
) -> HttpResponse {
    match *request.method() {
        Method::GET | Method::HEAD => match apply(broker, Time::Read) {
            Some(now) => now.await.map_or_else(|reason| not_stored(&reason), time_response),
            None => time_response(beegate_runtime::clock::wall()),
        },
        Method::DELETE => {
            let message = "Expected to reset the clock, but the clock is immutable";
            time_or_forbidden(apply(broker, Time::Reset), message).await
        }
        _ => Miss::Method { allowed: vec![Method::DELETE, Method::GET] }.response(request),
    }
}

/// `POST /actuator/clock/{operation}`, where the operation is `pin` or `add`.
pub(super) async fn change(
    request: &HttpRequest,
    payload: Payload,
    broker: Option<&TestBroker>,
    operation: &str,
) -> HttpResponse {
    if request.method() != Method::POST {
        return wrong_method(request, Method::POST);
    }
    match try_change(request, payload, broker, operation).await {
        Ok(response) => response,
        Err(refused) => refused.response(request),
    }
}

/// Applies an operation to the broker's clock and returns the time; `None` without a broker.
fn apply(broker: Option<&TestBroker>, operation: Time) -> Option<Pending<Millis>> {
    broker.map(|broker| (broker.time)(operation))
}

/// The time after a change, or 403 if the clock is immutable.
async fn time_or_forbidden(now: Option<Pending<Millis>>, immutable: &str) -> HttpResponse {
    match now {
        Some(now) => now.await.map_or_else(|reason| not_stored(&reason), time_response),
        None => error_response(StatusCode::FORBIDDEN, immutable),
    }
}

/// Runs a change that leads to the time `to`, unless no date can express that time.
async fn move_clock(change: Option<Pending<Millis>>, to: Millis, immutable: &str) -> HttpResponse {
    if change.is_some() && UtcTime::from_millis(to).is_none() {
        let message = format!("Expected a time in the years -9999 to 9999, but it was {}", to.0);
        return error_response(StatusCode::BAD_REQUEST, &message);
    }
    time_or_forbidden(change, immutable).await
}

fn time_response(now: Millis) -> HttpResponse {
    let instant = UtcTime::from_millis(now).map(|time| time.to_string()).unwrap_or_default();
    let body = json!({ "epochMilli": now.0, "instant": instant });
    HttpResponse::Ok().content_type(ACTUATOR).body(body.to_string())
}

/// A bare message with a JSON media type, as the JVM gateway sends it.
fn error_response(status: StatusCode, message: &str) -> HttpResponse {
    let mut response = HttpResponse::build(status);
    if status == StatusCode::BAD_REQUEST {
        response.insert_header((header::CONNECTION, "close"));
    }
    response.content_type(ACTUATOR).body(message.to_owned())
}

async fn try_change(
    request: &HttpRequest,
    payload: Payload,
    broker: Option<&TestBroker>,
    operation: &str,
) -> Result<HttpResponse, Refused> {
    let media_type = request.headers().get(header::CONTENT_TYPE).and_then(|v| v.to_str().ok());
    let media_type = media_type.and_then(|value| value.split(';').next()).map(str::trim);
    if !media_type.is_some_and(|given| MEDIA_TYPES.split(", ").any(|accepted| accepted == given)) {
        return Err(Refused::Miss(Miss::MediaType { consumes: MEDIA_TYPES }));
    }
    let bytes = body(payload).await?;
    let value: Value = serde_json::from_slice(&bytes).map_err(|e| Refused::bad(e.to_string()))?;
    let number = |name: &str| match value.get(name) {
        None | Some(Value::Null) => Ok(None),
        Some(given) => match given.as_i64() {
            Some(number) => Ok(Some(number)),
            None => Err(Refused::bad(format!("`{name}` is not a number"))),
        },
    };
    let epoch = number("epochMilli")?;
    let offset = number("offsetMilli")?;
    Ok(match (operation, epoch, offset) {
        ("pin", None, _) => {
            let message = "Expected pin the clock to the given `epochMilli`, but none given";
            error_response(StatusCode::BAD_REQUEST, message)
        }
        ("pin", Some(at), _) => {
            let message = "Expected to pin the clock to the given time, but it is immutable";
            move_clock(apply(broker, Time::Pin(Millis(at))), Millis(at), message).await
        }
        ("add", _, None) => {
            let message = "Expected to add `offsetMilli` to the clock, but none given";
            error_response(StatusCode::BAD_REQUEST, message)
        }
        ("add", _, Some(offset)) => {
            let message = "Expected to add time to the clock, but it is immutable";
            let Some(read) = apply(broker, Time::Read) else {
                return Ok(error_response(StatusCode::FORBIDDEN, message));
            };
            match read.await {
                Ok(now) => {
                    move_clock(apply(broker, Time::Add(offset)), now + Millis(offset), message)
                        .await
                }
                Err(reason) => not_stored(&reason),
            }
        }
        (other, ..) => {
            let message = format!(
                "Expected to either `pin` or `add` to the clock, but no operation named `{other}` \
                 is known; make sure you wrote the correct path"
            );
            error_response(StatusCode::BAD_REQUEST, &message)
        }
    })
}
