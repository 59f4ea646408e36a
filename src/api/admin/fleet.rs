//! `/fleet` and `/cluster/gateways`: the gateways beside this one.

use actix_web::http::{StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use serde_json::{Value, json};

use super::answers::{json as answer, problem};
use crate::fleet::{Fleet, FleetQuery};
use beegate_actors::gateway::Gateway;
use beegate_fleet::FleetMember;

/// Who the mapping at `/fleet` is made for.
const OPERATOR: &str = "operator";

/// What a client is told.
pub(super) fn told(request: &HttpRequest, fleet: &Fleet) -> HttpResponse {
    let question = match FleetQuery::parse(request.query_string()) {
        Ok(question) => question.from(request.peer_addr()),
        Err(detail) => {
            return problem(request.path(), StatusCode::BAD_REQUEST, "Bad Request", detail);
        }
    };
    let accept = request.headers().get(header::ACCEPT).and_then(|accept| accept.to_str().ok());
    let text = accept.is_some_and(|accept| accept.starts_with("text/plain"));
    if question.format == "plain" || (question.format.is_empty() && text) {
        return HttpResponse::Ok().content_type("text/plain").body(fleet.plain(&question));
    }
    answer(&fleet.respond(&question))
}

/// What an operator wants to know besides.
pub(super) fn shown(gateway: &Gateway, fleet: &Fleet) -> Value {
    let (view, now) = (fleet.handle().view(), gateway.now());
    let member = |member: &FleetMember| {
        let told = &member.announcement;
        json!({
            "member_id": told.member_id,
            "gossip_id": member.gossip_id,
            "rack": told.rack,
            "grpc": told.grpc,
            "rest": told.rest,
            "version": told.version,
            "own": member.own,
            "draining": told.draining,
            "suspect": member.suspect,
            "stale": member.is_stale(now),
            "heard_ms_ago": if member.own { 0 } else { (now - member.updated_at).0.max(0) },
            "load": told.load,
        })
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
        "strangers": view.unauthenticated,
        "members": view.members.iter().map(member).collect::<Vec<_>>(),
        "mapping": mapping.mapping,
    })
}
