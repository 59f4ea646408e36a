//! `/fleet` and `/cluster/gateways`: the gateways of this fleet.

use actix_web::http::{StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use serde_json::{Value, json};

use super::responses::{json as json_response, problem};
use beegate_actors::gateway::Gateway;
use beegate_api::fleet::{Fleet, FleetQuery};
use beegate_fleet::{FleetMember, VanishedGateway};

/// The client name that the mapping at `/fleet` is computed for.
const OPERATOR: &str = "operator";

/// `/cluster/gateways`: the discovery response that clients get.
pub(super) fn gateways(request: &HttpRequest, fleet: &Fleet) -> HttpResponse {
    let query = match FleetQuery::parse(request.query_string()) {
        Ok(query) => query.from(request.peer_addr()),
        Err(detail) => {
            return problem(request.path(), StatusCode::BAD_REQUEST, "Bad Request", detail);
        }
    };
    let accept = request.headers().get(header::ACCEPT).and_then(|accept| accept.to_str().ok());
    let wants_text = accept.is_some_and(|accept| accept.starts_with("text/plain"));
    if query.format == "plain" || (query.format.is_empty() && wants_text) {
        return HttpResponse::Ok().content_type("text/plain").body(fleet.plain(&query));
    }
    json_response(&fleet.respond(&query))
}

/// `/fleet`: the full state, for operators.
pub(super) fn status(gateway: &Gateway, fleet: &Fleet) -> Value {
    let view = fleet.handle().view();
    let now = gateway.now();
    let member = |member: &FleetMember| {
        let announcement = &member.announcement;
        json!({
            "member_id": announcement.member_id,
            "gossip_id": member.gossip_id,
            "rack": announcement.rack,
            "grpc": announcement.grpc,
            "rest": announcement.rest,
            "version": announcement.version,
            "own": member.own,
            "draining": announcement.draining,
            "suspect": member.suspect,
            "stale": member.is_stale(now),
            "age_ms": if member.own { 0 } else { (now - member.updated_at).0.max(0) },
            "load": announcement.load,
        })
    };
    let vanished = |VanishedGateway { member_id, grpc, since }: &VanishedGateway| {
        let age = now - *since;
        json!({ "member_id": member_id, "grpc": grpc, "age_ms": age.0 })
    };
    let mapping =
        fleet.respond(&FleetQuery { client: OPERATOR.to_owned(), ..FleetQuery::default() });
    json!({
        "cluster_id": view.cluster_id,
        "internal_load_balancing": fleet.is_internal(),
        "version": view.version,
        "announced": fleet.handle().announced(),
        "refused": fleet.handle().refused(),
        "ignored": view.ignored,
        "unauthenticated_peers": view.unauthenticated,
        "members": view.members.iter().map(member).collect::<Vec<_>>(),
        "vanished": view.vanished.iter().map(vanished).collect::<Vec<_>>(),
        "mapping": mapping.mapping,
    })
}
