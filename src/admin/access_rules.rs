//! The access rules and how many calls each has refused: in the fleet at `/access`, and at this
//! gateway in their metric.

use std::sync::Arc;

use actix_web::{HttpRequest, HttpResponse};
use serde::Serialize;

use super::listing::{is_for_fleet, member};
use super::responses::{bad_request, json};
use beegate_actors::gateway::Gateway;
use beegate_config::{AccessEffect, AccessRule};
use beegate_metrics::{Exposition, Kind};
use beegate_rest_model::admin::Member;

#[derive(Serialize)]
struct Rules {
    /// Equal for gateways with the same rules.
    digest: String,
    rules: Vec<Listed>,
    /// The gateways of the fleet. One with an error is missing from the sums.
    gateways: Vec<Member>,
}

#[derive(Serialize)]
struct Listed {
    number: usize,
    #[serde(flatten)]
    rule: AccessRule,
    /// For `report`, the calls that `deny` would have refused.
    refusals: u64,
}

pub(super) async fn all(request: &HttpRequest, gateway: &Gateway) -> HttpResponse {
    let whole_fleet = match is_for_fleet(request) {
        Ok(whole_fleet) => whole_fleet,
        Err(error) => return bad_request(request, &error),
    };
    let rules = Arc::clone(&gateway.access().rules());
    let (others, asked) = gateway.workers().refusals_of_others(whole_fleet, rules.digest()).await;
    let listed = |(number, rule, own): (usize, &AccessRule, u64)| Listed {
        number,
        rule: rule.clone(),
        refusals: own + others.iter().filter_map(|counts| counts.get(number - 1)).sum::<u64>(),
    };
    json(&Rules {
        digest: format!("{:016x}", rules.digest()),
        rules: rules.counted().map(listed).collect(),
        gateways: asked.into_iter().map(member).collect(),
    })
}

pub(super) fn expose(gateway: &Gateway, out: &mut Exposition) {
    let help = "Calls that an access rule has refused or reported.";
    out.family("beegate_access_refusals_total", Kind::Counter, help);
    for (number, rule, count) in gateway.access().rules().counted_by_number() {
        let effect = match rule.effect {
            AccessEffect::Allow => continue,
            AccessEffect::Deny => "deny",
            AccessEffect::Report => "report",
        };
        out.sample(&[("rule", &number.to_string()), ("effect", effect)], count);
    }
}
