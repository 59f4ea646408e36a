//! The access rules and how many calls each has refused: `/access`, and their metric.

use serde::Serialize;

use beegate_actors::gateway::Gateway;
use beegate_config::{AccessEffect, AccessRule};
use beegate_metrics::{Exposition, Kind};

#[derive(Serialize)]
pub(super) struct Rules {
    /// Equal for gateways with the same rules.
    digest: String,
    rules: Vec<Listed>,
}

#[derive(Serialize)]
struct Listed {
    number: usize,
    #[serde(flatten)]
    rule: AccessRule,
    /// For `report`, the calls that `deny` would have refused.
    refusals: u64,
}

pub(super) fn all(gateway: &Gateway) -> Rules {
    let rules = gateway.access().rules();
    let listed = |(number, rule, refusals): (usize, &AccessRule, u64)| Listed {
        number,
        rule: rule.clone(),
        refusals,
    };
    Rules {
        digest: format!("{:016x}", rules.digest()),
        rules: rules.counted().map(listed).collect(),
    }
}

pub(super) fn expose(gateway: &Gateway, out: &mut Exposition) {
    const REFUSALS: &str = "beegate_access_refusals_total";
    out.family(REFUSALS, Kind::Counter, "Calls that an access rule has refused or reported.");
    for (number, rule, count) in gateway.access().rules().counted() {
        let effect = match rule.effect {
            AccessEffect::Allow => continue,
            AccessEffect::Deny => "deny",
            AccessEffect::Report => "report",
        };
        out.sample(REFUSALS, &[("rule", &number.to_string()), ("effect", effect)], count);
    }
}
