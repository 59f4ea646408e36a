//! The tables of agent instances and their history, and their indexing.

use rusqlite::Connection;
use serde_json::{Value as Json, json};

use super::columns::{
    Column, Constants, Kind, Table, Visibility, constant, date, json, key, number, text,
};
use super::row::Row;
use beegate_engine::{Agent, AgentChange, CommitStatus, HistoryItem, derived_key};
use beegate_model::Millis;

const TOOLS: Column = json("tools").completed("coalesce(t.tools, '[]')");
const LIMITS: Column = json("limits")
    .completed(r#"coalesce(t.limits, '{"maxModelCalls":-1,"maxToolCalls":-1,"maxTokens":-1}')"#);
const STATUS: Constants =
    Constants("COMPLETED IDLE INITIALIZING THINKING TOOL_CALLING TOOL_DISCOVERY UNKNOWN");

/// Agent instances.
pub static AGENT_INSTANCES: Table = Table {
    name: "agent-instances",
    key: "agentInstanceKey",
    columns: &[
        key("agentInstanceKey"),
        key("agentDefinitionKey"),
        constant("status", STATUS),
        json("definition"),
        json("metrics"),
        LIMITS,
        TOOLS,
        text("elementId"),
        json("elementInstanceKeys"),
        key("processInstanceKey"),
        key("rootProcessInstanceKey").computed(
            "SELECT p.rootProcessInstanceKey FROM \"process-instances\" p \
             WHERE p.processInstanceKey = t.processInstanceKey",
        ),
        key("processDefinitionKey"),
        text("processDefinitionId"),
        number("processDefinitionVersion"),
        text("processDefinitionVersionTag"),
        text("tenantId"),
        date("creationDate"),
        date("lastUpdatedDate"),
        date("completionDate"),
    ],
    indices: &["processInstanceKey"],
};

/// The items of their conversations.
pub static AGENT_HISTORY: Table = Table {
    name: "agent-history",
    key: "historyItemKey",
    columns: &[
        key("historyItemKey"),
        text("historyItemId"),
        key("agentInstanceKey"),
        key("processInstanceKey").visibility(Visibility::Private),
        key("elementInstanceKey"),
        key("jobKey"),
        text("jobLeaseToken"),
        number("loopIteration"),
        constant("role", Constants("ASSISTANT CONFIGURATION TOOL_RESULT USER")),
        constant("commitStatus", Constants("COMMITTED DISCARDED PENDING")),
        date("producedAt"),
        json("content"),
        json("toolCalls").completed("coalesce(t.toolCalls, '[]')"),
        json("metrics"),
        text("model"),
        text("provider"),
        json("systemPrompt").completed("coalesce(t.systemPrompt, '[]')"),
        TOOLS,
        LIMITS,
    ],
    indices: &["agentInstanceKey", "processInstanceKey"],
};

/// Indexes a change.
pub fn write(database: &Connection, at: Millis, change: &AgentChange) -> rusqlite::Result<()> {
    let AgentChange { agent, items } = change;
    let setting = |name: &str| agent.configuration.get(name).map(String::as_str);
    let parsed = |name| setting(name).and_then(|json| serde_json::from_str::<Json>(json).ok());
    let definition = ["model", "provider", "systemPrompt"].map(|name| (name, parsed(name)));
    let element_instances = agent.element_instances.iter().map(ToString::to_string);
    Row::new(&AGENT_INSTANCES, agent.key)
        .of(&agent.definition)
        .set("agentDefinitionKey", derived_key(agent.definition.key, &agent.element_id))
        .set("status", &*agent.status)
        .set("definition", Json::from_iter(definition).to_string())
        .set("metrics", json!(agent.metrics).to_string())
        .set("limits", setting("limits"))
        .set("tools", setting("tools"))
        .set("elementId", &*agent.element_id)
        .set("elementInstanceKeys", Json::from_iter(element_instances).to_string())
        .set("processInstanceKey", agent.process_instance)
        .set("processDefinitionVersion", agent.definition.version)
        .set("processDefinitionVersionTag", agent.definition.process.version_tag.as_deref())
        .set("creationDate", agent.created)
        .set("lastUpdatedDate", at)
        .set("completionDate", (agent.status == Agent::COMPLETED).then_some(at))
        .put(database)?;
    items.iter().try_for_each(|item| write_item(database, agent, item))
}

fn write_item(database: &Connection, agent: &Agent, item: &HistoryItem) -> rusqlite::Result<()> {
    let status = match item.status {
        CommitStatus::Pending => "PENDING",
        CommitStatus::Committed => "COMMITTED",
        CommitStatus::Discarded => "DISCARDED",
    };
    let mut row = Row::new(&AGENT_HISTORY, item.key).set("commitStatus", status);
    if item.content.is_empty() {
        return row.change(database);
    }
    for &Column { name, kind, .. } in AGENT_HISTORY.columns {
        let Some(json) = item.content.get(name) else { continue };
        row = match kind {
            Kind::Json => row.set(name, &**json),
            Kind::Text | Kind::Constant(_) => {
                row.set(name, serde_json::from_str::<String>(json).ok())
            }
            _ => row.set(name, json.parse::<i64>().ok()),
        };
    }
    row.set("historyItemId", &*item.id)
        .set("agentInstanceKey", agent.key)
        .set("processInstanceKey", agent.process_instance)
        .set("jobKey", item.job)
        .set("jobLeaseToken", &*item.lease)
        .put(database)
}
