//! The usage by caller: that of the fleet at `/callers`, and that of this gateway as metrics.

use std::collections::BTreeMap;
use std::time::Duration;

use actix_web::{HttpRequest, HttpResponse};

use super::listing::{is_for_fleet, member};
use super::responses::{bad_request, json};
use beegate_actors::gateway::Gateway;
use beegate_metrics::{Exposition, Kind, text};
use beegate_rest_model::callers::{Callers, Usage};

/// A caller keeps its place for at least this long after its last call.
const IDLE: Duration = Duration::from_secs(3_600);

/// Keeps making room for new callers, because names such as those of builds never return.
pub(super) async fn drop_idle(gateway: &Gateway) {
    loop {
        tokio::time::sleep(IDLE).await;
        gateway.request_log().drop_idle_callers();
    }
}

pub(super) async fn list(request: &HttpRequest, gateway: &Gateway) -> HttpResponse {
    let whole_fleet = match is_for_fleet(request) {
        Ok(whole_fleet) => whole_fleet,
        Err(error) => return bad_request(request, &error),
    };
    let (others, asked) = gateway.workers().usage_of_others(whole_fleet).await;
    let mut sums = BTreeMap::<_, Usage>::new();
    for row in gateway.request_log().usage().into_iter().chain(others.into_iter().flatten()) {
        let key = (row.caller.clone(), row.tenant.clone(), row.operation.clone());
        sums.entry(key).and_modify(|sum| sum.add(&row)).or_insert(row);
    }
    let gateways = asked.into_iter().map(member).collect();
    json(&Callers { callers: sums.into_values().collect(), gateways })
}

/// The admin port's `/metrics`. It has no others, so that scraping both ports counts nothing twice.
pub(super) fn metrics(gateway: &Gateway) -> HttpResponse {
    let mut out = Exposition::default();
    expose(gateway, &mut out);
    HttpResponse::Ok().content_type(text::MEDIA_TYPE).body(out.finish())
}

pub(super) fn expose(gateway: &Gateway, out: &mut Exposition) {
    let rows = gateway.request_log().usage();
    out.family("beegate_caller_requests_total", Kind::Counter, "Finished requests, by caller.");
    for row in &rows {
        let outcomes = [
            ("ok", row.ok),
            ("denied", row.denied),
            ("rejected", row.rejected),
            ("failed", row.failed),
            ("cancelled", row.cancelled),
        ];
        for (outcome, count) in outcomes.into_iter().filter(|(_, count)| *count > 0) {
            out.sample(&labels(row, ("outcome", outcome)), count);
        }
    }
    let help = "Bytes of requests and responses, by caller.";
    out.family("beegate_caller_bytes_total", Kind::Counter, help);
    for row in &rows {
        out.sample(&labels(row, ("direction", "request")), row.request_bytes);
        out.sample(&labels(row, ("direction", "response")), row.response_bytes);
    }
}

fn labels<'a>(row: &'a Usage, last: (&'a str, &'a str)) -> [(&'a str, &'a str); 4] {
    [("caller", &row.caller), ("tenant", &row.tenant), ("operation", &row.operation), last]
}
