//! Keeps idempotency keys from the cluster's REST API, which would ignore them.

use actix_web::http::Method;
use bytes::Bytes;
use serde_json::value::RawValue;

use super::embedded::mcp::calls;
use super::exchange::Exchange;
use super::forward::{MCP, Target};
use super::json::for_each_field;
use super::problem::Problem;
use super::request::charset;
use crate::call::{CallKind, idempotency, offload_if_large};
use crate::physical_tenant;
use beegate_model::{AccessOperation, CommandKind, IDEMPOTENCY_VARIABLE};

const NOT_SUPPORTED: &str = "An idempotency key is not supported here, because the cluster \
    executes the commands of a browser session, those of MCP, and those with fields that only it \
    knows. Send an Authorization header and only known fields, or no key.";

/// The lists in which a modification or an ad-hoc activation has its variables, and how deep they nest.
const INSTRUCTIONS: [&str; 4] =
    ["activateInstructions", "elements", "moveInstructions", "variableInstructions"];
const INSTRUCTIONS_DEPTH: usize = 2;

/// A forwarded request that may have a key.
#[derive(Clone, Copy)]
pub(super) enum Keyed {
    Command(CommandKind),
    Mcp,
}

impl Keyed {
    pub(super) fn of_kind(kind: CallKind) -> Option<Self> {
        let CallKind::Command(kind) = kind else { return None };
        idempotency::applies_to(kind).then_some(Self::Command(kind))
    }

    pub(super) fn of_target(exchange: &Exchange<'_>, target: &Target) -> Option<Self> {
        // The gateway serves MCP for the embedded broker itself.
        if target.method != Method::POST || !target.operation.changes || exchange.frontend.embedded
        {
            return None;
        }
        let path = target.path.trim_end_matches('/');
        if physical_tenant::strip_prefix(path) == MCP {
            return Some(Self::Mcp);
        }
        Self::of_kind(
            exchange.frontend.router.lookup_relative(&target.method, path)?.endpoint.kind(),
        )
    }

    /// Refuses a request that has a key, or the reserved name of a claim.
    pub(super) async fn check(self, exchange: &Exchange<'_>, body: &Bytes) -> Result<(), Problem> {
        let has_header = exchange.idempotency_key().is_some();
        let honours_keys = exchange.gateway().honours_idempotency_keys();
        let check = move |kind: CommandKind, json: &[u8]| {
            let (name, has_variable) = read(json, 0);
            idempotency::check_name(kind, &name)?;
            let has_key = has_header || has_variable;
            if honours_keys && has_key { Err(Problem::invalid(NOT_SUPPORTED)) } else { Ok(()) }
        };
        let body = charset::decode(exchange.request, body.clone());
        offload_if_large(body.len(), move || match self {
            Self::Command(kind) => check(kind, &body),
            Self::Mcp => (calls::read(&body).into_iter().flatten().flatten())
                .filter(|call| matches!(call.operation(), Some((AccessOperation::Start, _))))
                .filter_map(|call| call.arguments)
                .try_for_each(|json| {
                    check(CommandKind::CreateProcessInstance, json.get().as_bytes())
                }),
        })
        .await
    }
}

/// A command's `name`, and whether its variables have a key. The cluster reports what is unreadable.
fn read(json: &[u8], depth: usize) -> (String, bool) {
    let mut name = String::new();
    let mut has_key = false;
    let _unreadable = for_each_field(json, |field, value| match field {
        "name" => {
            name = serde_json::from_str(value).unwrap_or_default();
            Ok(())
        }
        "variables" if value.starts_with('{') => for_each_field(value.as_bytes(), |name, value| {
            has_key |= name == IDEMPOTENCY_VARIABLE && value != "null";
            Ok(())
        }),
        _ if depth < INSTRUCTIONS_DEPTH && INSTRUCTIONS.contains(&field) => {
            let items: Vec<&RawValue> = serde_json::from_str(value).unwrap_or_default();
            has_key |= items.iter().any(|item| read(item.get().as_bytes(), depth + 1).1);
            Ok(())
        }
        _ => Ok(()),
    });
    (name, has_key)
}
