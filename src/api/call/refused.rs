//! Records why a call's credentials were refused, and whose they claim to be.

use std::net::IpAddr;

use beegate_actors::gateway::{Cause, Gateway};
use beegate_auth::Refusal;
use beegate_auth::core::credentials::{Credentials, bearer_token};
use beegate_auth::core::jwt::Claims;
use beegate_model::Millis;
use beegate_request_log::current;
use beegate_runtime::clock::wall;

/// The claims in which identity providers name a caller.
const NAMES: [&str; 4] = ["preferred_username", "client_id", "azp", "sub"];

pub(super) fn record(gateway: &Gateway, refusal: Refusal, header: &[u8], peer: Option<IpAddr>) {
    let (failures, now) = (gateway.failures(), gateway.now());
    match refusal.reason() {
        "no-keys" | "tenants" => {
            return failures.record(Cause::IdentityProvider, "", &refusal, now);
        }
        "unavailable" => return failures.record(Cause::RestApi, "", &refusal.rest_detail(), now),
        "busy" => return failures.record(Cause::Other, "", &refusal, now),
        _ => {}
    }
    // Nothing has verified these names. They only label the refusal.
    let user = Credentials::parse(header).ok().map(|credentials| credentials.user);
    let claims = Claims::verified_elsewhere(bearer_token(header).unwrap_or(header)).ok();
    let claimed = NAMES.iter().filter_map(|name| claims.as_ref()?.string(name));
    let mut names = user.as_deref().into_iter().chain(claimed);
    let known = names.clone().find(|name| failures.was_accepted(name));
    let Some(name) = known.or_else(|| names.next()) else { return };
    let (cause, refusal) = match claims.as_ref().map(|claims| claims.expiry(Millis(0), wall())) {
        // Some clients renew their token only after it was refused.
        Some(Err(Refusal::Expired)) => (Cause::Refused, Refusal::Expired),
        _ if known.is_some() => (Cause::Revoked, refusal),
        _ => (Cause::Refused, refusal),
    };
    let address = current(|call| call?.forwarded_for).or(peer);
    let from = address.map(|address| format!(", from {address}")).unwrap_or_default();
    failures.record(cause, name, &format_args!("{refusal}{from}"), now);
}
