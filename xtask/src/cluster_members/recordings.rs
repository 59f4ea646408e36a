//! Checks the peers themselves: they must reject the requests that a real broker rejects.

use std::fs;

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use beegate_model::{DEFAULT_TENANT, Release, Subject};
use beegate_wire::record::{AuthInfo, Record as _};

use super::process::{Peers, Received, Version};
use crate::root;

/// Requests and the responses of a broker of 8.6.0.
const RECORDINGS: &str = "tests/vectors/command/raw";
/// The start of an SBE ErrorResponse: block length 1, template 10.
const ERROR_RESPONSE: &str = "01000a00";
/// The one case in which the peers are stricter than brokers.
const UNKNOWN_PROPERTY: &str = "extra-unknown-prop";
const CASES: [&str; 14] = [
    "ok-publish",
    "minimal-props",
    "reordered",
    "auth-emptymap",
    "auth-bad-format",
    "auth-empty-bytes",
    "empty-value",
    "int-bigger",
    "malformed-doc-array",
    "malformed-doc-as-map",
    "malformed-missing-required",
    "malformed-msgpack",
    "malformed-wrong-type",
    UNKNOWN_PROPERTY,
];

/// Sends the requests directly to a peer, without a gateway.
pub fn check(version: &Version, peers: &mut Peers) -> Result<()> {
    for case in CASES {
        let malformed = read(case, "rsp")?.starts_with(ERROR_RESPONSE) || case == UNKNOWN_PROPERTY;
        let received = execute(peers, &read(case, "req")?)?;
        ensure!((received.outcome == "MALFORMED_REQUEST") == malformed, "{case}: {received:?}");
    }
    if version.minor >= 8 {
        a_jwt_loses_the_token_claims(peers)?;
    }
    Ok(())
}

/// A caller whose rights come from a mapping rule has them only with MsgPack claims.
fn a_jwt_loses_the_token_claims(peers: &mut Peers) -> Result<()> {
    let token = serde_json::from_str(r#"{"realm_access":{"roles":["process-admin"]}}"#)?;
    let caller = AuthInfo::of(&Subject { token, ..Subject::client("mapped") }, &[DEFAULT_TENANT]);
    let request = read("auth-empty-bytes", "req")?;
    let request = request.strip_suffix("00000000").context("no empty authorization at the end")?;
    let claims = caller.for_release(Release::V8_8).clone();
    let payload = r#"{"iss":"zeebe-gateway","aud":"zeebe-broker","sub":"zeebe-client","authorized_tenants":["<default>"],"authorized_client_id":"mapped","user_token_claims":{"realm_access":{"roles":["process-admin"]}}}"#;
    let [header, payload] =
        [r#"{"alg":"none","typ":"JWT"}"#, payload].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part));
    let auth_data = format!("{header}.{payload}.");
    let jwt = AuthInfo { format: "JWT".into(), auth_data, ..AuthInfo::default() }.to_bytes();
    for (authorization, accepted) in [(claims, true), (jwt, false)] {
        let length = u32::try_from(authorization.len())?.swap_bytes();
        let received = execute(peers, &format!("{request}{length:08x}{authorization:x}"))?;
        ensure!((received.outcome == "ACCEPTED") == accepted, "{received:?}");
    }
    Ok(())
}

fn read(case: &str, part: &str) -> Result<String> {
    let hex = fs::read_to_string(root().join(format!("{RECORDINGS}/{case}.{part}.hex")))?;
    Ok(hex.trim().to_owned())
}

fn execute(peers: &mut Peers, hex: &str) -> Result<Received> {
    let before = peers.mark();
    peers.control(&format!("execute {hex}"))?;
    peers.commands(before)?.pop().context("the peer reported no command")
}
