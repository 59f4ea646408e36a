//! `/requests/slow`: the slow log.

use actix_web::HttpResponse;

use super::role::Role;
use beegate_actors::gateway::Gateway;
use beegate_config::SlowLog;
use beegate_request_log::Entry;

/// The slow calls, as `docs/reference/admin.md` describes them.
pub(super) fn slow(gateway: &Gateway, settings: &SlowLog, role: Role) -> HttpResponse {
    let (count, slowest, recent) = {
        let mut slow = gateway.request_log().slow();
        let recent: Vec<Entry> = slow.recent().cloned().collect();
        (slow.count(), slow.slowest(beegate_runtime::clock::wall()).to_vec(), recent)
    };
    let enabled = settings.enabled;
    let threshold = settings.threshold.as_millis();
    let mut body =
        format!("{{\"enabled\":{enabled},\"threshold_ms\":{threshold},\"count\":{count}");
    for (name, entries) in [("slowest", slowest), ("recent", recent)] {
        body.push_str(&format!(",\"{name}\":["));
        for (index, entry) in entries.iter().enumerate() {
            if index > 0 {
                body.push(',');
            }
            match role {
                Role::Operator => entry.admin_json(&mut body),
                Role::Reader => entry.json(&mut body),
            }
        }
        body.push(']');
    }
    body.push('}');
    HttpResponse::Ok().content_type("application/json").body(body)
}
