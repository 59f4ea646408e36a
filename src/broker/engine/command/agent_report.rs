//! The request that creates or updates an agent instance: its form, and the rules that need no state.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use crate::state::JsonFields;
use beegate_model::{JavaTime, Key};

/// The metrics of an item that its agent sums up.
const TOKENS: [&str; 5] = [
    "inputTokens",
    "outputTokens",
    "reasoningTokenCount",
    "cacheCreationTokenCount",
    "cacheReadTokenCount",
];
/// The fields with which an item configures its agent. The first three are required at the start.
const CONFIGURATION: [&str; 5] = ["model", "provider", "systemPrompt", "tools", "limits"];

/// Maximum size of a lease token, of which each item has a copy.
const LEASE_BYTES: usize = 256;
/// Maximum length of the id of an item.
const ID_CHARACTERS: usize = 256;
/// The number that stands for no limit or no count.
const ABSENT: i64 = -1;

/// A valid request.
pub struct Report {
    pub element_instance: Key,
    pub job: Key,
    pub lease: String,
    pub status: Option<String>,
    pub items: Vec<ReportedItem>,
}

/// A valid item.
pub struct ReportedItem {
    pub id: String,
    /// What it changes in the agent; empty unless its role is `CONFIGURATION`.
    pub configuration: JsonFields,
    /// The fields that searches return.
    pub content: JsonFields,
    /// What it adds to the agent's metrics.
    pub metrics: Vec<(&'static str, i64)>,
}

type Object = Map<String, Json>;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Body {
    element_instance_key: Json,
    job_key: Json,
    job_lease_token: String,
    status: Option<String>,
    history: Option<Vec<Item>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Item {
    history_item_id: String,
    loop_iteration: i32,
    role: String,
    content: Vec<Json>,
    produced_at: String,
    tool_calls: Option<Vec<Object>>,
    metrics: Option<Object>,
    tools: Option<Vec<Object>>,
    model: Option<String>,
    provider: Option<String>,
    limits: Option<Object>,
    system_prompt: Option<Vec<Json>>,
}

fn require(holds: bool, rule: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(rule.to_owned()) }
}

/// Reads the JSON of a request, or says what is wrong with it.
pub fn read(json: &[u8], creates: bool) -> Result<Report, String> {
    let body: Body = serde_json::from_slice(json).map_err(|error| error.to_string())?;
    let key = |key: &Json| {
        let number = key.as_i64().or_else(|| key.as_str()?.parse().ok());
        number.map(Key).ok_or_else(|| format!("{key} is not a key"))
    };
    let element_instance = key(&body.element_instance_key)?;
    let job = key(&body.job_key)?;
    require(
        (1..=LEASE_BYTES).contains(&body.job_lease_token.len()),
        "jobLeaseToken is not a token",
    )?;
    let status = body.status.filter(|_| !creates);
    require(
        matches!(
            status.as_deref(),
            None | Some("IDLE" | "THINKING" | "TOOL_CALLING" | "TOOL_DISCOVERY")
        ),
        "status must be IDLE, THINKING, TOOL_CALLING or TOOL_DISCOVERY",
    )?;
    let mut items = Vec::new();
    for (index, item) in body.history.into_iter().flatten().enumerate() {
        let item = item.check(creates).and_then(|()| item.complete(element_instance));
        items.push(item.map_err(|problem| format!("in history[{index}], {problem}"))?);
    }
    let ids: BTreeSet<_> = items.iter().map(|item| &item.id).collect();
    require(ids.len() == items.len(), "two items have the same historyItemId")?;
    let is_set = |name: &&str| items.iter().any(|item| item.configuration.contains_key(*name));
    require(
        !creates || CONFIGURATION[..3].iter().all(is_set),
        "a CONFIGURATION item must set model, provider and systemPrompt",
    )?;
    Ok(Report { element_instance, job, lease: body.job_lease_token, status, items })
}

impl Item {
    fn tokens(&self) -> [(&'static str, i64); 5] {
        let count = |name| self.metrics.as_ref()?.get(name)?.as_i64();
        TOKENS.map(|name| (name, count(name).filter(|count| *count != ABSENT).unwrap_or(0)))
    }

    fn check(&self, creates: bool) -> Result<(), String> {
        let is_filled = |text: &str| !text.trim().is_empty();
        let has_text = |value: &Json| value.as_str().is_some_and(is_filled);
        require(is_filled(&self.history_item_id), "historyItemId is blank")?;
        require(
            self.history_item_id.chars().count() <= ID_CHARACTERS,
            &format!("historyItemId has more than {ID_CHARACTERS} characters"),
        )?;
        require(self.model.as_deref().is_none_or(is_filled), "model is blank")?;
        require(self.provider.as_deref().is_none_or(is_filled), "provider is blank")?;
        let mut tools = self.tools.iter().flatten();
        require(tools.all(|tool| tool.get("name").is_some_and(has_text)), "a tool has no name")?;
        let mut limits = self.limits.iter().flat_map(Object::values).filter_map(Json::as_i64);
        require(limits.all(|limit| limit >= ABSENT), "limits must be -1 or more")?;
        require(self.loop_iteration > 0, "loopIteration must be positive")?;
        let roles = ["CONFIGURATION", "USER", "ASSISTANT", "TOOL_RESULT"];
        let roles = if creates { &roles[..2] } else { &roles };
        require(roles.contains(&&*self.role), &format!("role must be one of {roles:?}"))?;
        let has_tokens = self.tokens().iter().any(|(_, count)| *count != 0);
        require(!(creates && has_tokens), "a new agent instance cannot have used tokens")?;
        require(self.system_prompt != Some(Vec::new()), "systemPrompt is empty")?;
        let is_complete = |block: &Json| match block["contentType"].as_str() {
            Some("TEXT") => has_text(&block["text"]),
            Some("OBJECT") => !block["object"].is_null(),
            Some("DOCUMENT") => has_text(&block["documentReference"]["documentId"]),
            _ => false,
        };
        let mut blocks = self.content.iter().chain(self.system_prompt.iter().flatten());
        require(blocks.all(is_complete), "a content block lacks its contentType or its content")?;
        let mut numbers = self.metrics.iter().chain(&self.limits).flat_map(Object::values);
        require(
            numbers.all(|number| number.is_i64() || number.is_null()),
            "metrics and limits must be integers",
        )
    }

    /// Adds the nested fields that the API always returns.
    fn complete(self, element_instance: Key) -> Result<ReportedItem, String> {
        let produced_at = JavaTime::parse_without_zone(&self.produced_at);
        let produced_at = produced_at.ok_or("producedAt is not a date and time")?.utc().millis();
        let with = |object: &Object, names: &[&str], default: Json| -> Json {
            names
                .iter()
                .map(|name| (*name, object.get(*name).unwrap_or(&default).clone()))
                .collect()
        };
        let each = |objects: &Option<Vec<Object>>, names: &[&str]| -> Option<Json> {
            Some(objects.as_ref()?.iter().map(|object| with(object, names, Json::Null)).collect())
        };
        let metrics = [&TOKENS[..], &["durationMs"]].concat();
        let limits = ["maxModelCalls", "maxToolCalls", "maxTokens"];
        let fields = json!({
            "elementInstanceKey": element_instance.0,
            "loopIteration": self.loop_iteration,
            "role": self.role,
            "content": self.content,
            "producedAt": produced_at.0,
            "toolCalls": each(&self.tool_calls, &["toolCallId", "toolName", "elementId", "arguments"]),
            "metrics": self.metrics.as_ref().map(|given| with(given, &metrics, Json::Null)),
            "tools": each(&self.tools, &["name", "description", "elementId"]),
            "model": self.model,
            "provider": self.provider,
            "limits": self.limits.as_ref().map(|given| with(given, &limits, json!(ABSENT))),
            "systemPrompt": self.system_prompt,
        });
        let given = fields.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
        let content: JsonFields =
            given.map(|(name, value)| (name.clone(), value.to_string())).collect();
        let mut configuration = JsonFields::new();
        if self.role == "CONFIGURATION" {
            configuration = content.clone();
            configuration.retain(|name, _| CONFIGURATION.contains(&name.as_str()));
            require(!configuration.is_empty(), "a CONFIGURATION item must set something")?;
        }
        let model_calls = i64::from(self.role == "ASSISTANT");
        let tool_calls = model_calls * self.tool_calls.as_ref().map_or(0, Vec::len) as i64;
        let calls = [("modelCalls", model_calls), ("toolCalls", tool_calls)];
        let tokens = self.tokens().map(|(name, count)| (name, count.max(0)));
        let metrics = [&tokens[..], &calls].concat();
        Ok(ReportedItem { id: self.history_item_id, configuration, content, metrics })
    }
}
