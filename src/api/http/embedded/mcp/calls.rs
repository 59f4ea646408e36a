//! Reads which tools the messages in a body call, for the access rules and the audit log.

use serde::Deserialize;
use serde_json::value::RawValue;

use super::tools::{Kind, TOOLS};
use beegate_model::AccessOperation;

/// The call of a tool.
pub(in crate::http) struct ToolCall<'a> {
    pub(in crate::http) name: String,
    pub(in crate::http) arguments: Option<&'a RawValue>,
}

/// For each message in a body or its batch, the tool that it calls, if any. `None` if another parser
/// might read the body differently, as it might one with a field twice.
pub(in crate::http) fn read(body: &[u8]) -> Option<Vec<Option<ToolCall<'_>>>> {
    #[derive(Deserialize)]
    struct Message<'a> {
        method: Option<String>,
        #[serde(borrow)]
        params: Option<&'a RawValue>,
    }
    #[derive(Deserialize)]
    struct Params<'a> {
        name: String,
        #[serde(borrow)]
        arguments: Option<&'a RawValue>,
    }

    let messages: Vec<Message<'_>> = if body.trim_ascii_start().starts_with(b"[") {
        serde_json::from_slice(body).ok()?
    } else {
        vec![serde_json::from_slice(body).ok()?]
    };
    let mut calls = Vec::new();
    for Message { method, params } in messages {
        if method.as_deref() == Some("tools/call") {
            let Params { name, arguments } = serde_json::from_str(params?.get()).ok()?;
            calls.push(Some(ToolCall { name, arguments }));
        } else {
            calls.push(None);
        }
    }
    Some(calls).filter(|calls| !calls.is_empty())
}

impl ToolCall<'_> {
    /// The operation of the tool's route, and whether it is exempt from rules. `None` for a tool that
    /// this version does not know.
    pub(in crate::http) fn operation(&self) -> Option<(AccessOperation, bool)> {
        let tool = TOOLS.iter().find(|tool| tool.name == self.name)?;
        Some(match tool.kind {
            Kind::Status | Kind::Get | Kind::Search => {
                (AccessOperation::Read, matches!(tool.path, "/v2/status" | "/v2/topology"))
            }
            Kind::Create => (AccessOperation::Start, false),
            Kind::Assign | Kind::Resolve => (AccessOperation::Operate, false),
        })
    }
}
