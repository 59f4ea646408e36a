//! Reads files of test cases. A step that cannot be read fails its case, not its file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_json::value::RawValue;

use super::instruction::{Behavior, Instruction};
use crate::features::did_you_mean;
use beegate_rest_model::{Json, Object, object};

/// The fields of `ASSERT_VARIABLE` that need a language model.
const MODEL_FIELDS: [&str; 2] = ["satisfiesJudge", "similarTo"];
/// The fields of a case or a step that are only for people and for Modeler.
const REMARKS: [&str; 2] = ["description", "metadata"];
/// The fields of selectors.
const SELECTING: [&str; 8] = [
    "decisionDefinitionId",
    "decisionDefinitionName",
    "elementId",
    "elementName",
    "jobType",
    "messageName",
    "processDefinitionId",
    "taskName",
];
/// The fields that hold the user's own values.
const DATA: [&str; 3] = ["variables", "output", "decisionOutput"];
const NUMBERS: [&str; 5] = ["amount", "matchedRules", "notMatchedRules", "priority", "timeToLive"];
const FLAGS: [&str; 7] = [
    "cancelRemainingInstances",
    "completionConditionFulfilled",
    "createLocalVariables",
    "denied",
    "hasActiveIncidents",
    "noMatchedRules",
    "useExampleData",
];

/// A file of test cases.
#[derive(Debug)]
pub(super) struct CaseFile {
    pub(super) path: PathBuf,
    /// The error says why it cannot be read.
    pub(super) cases: Result<Vec<Case>, String>,
}

#[derive(Debug)]
pub(super) struct Case {
    pub(super) name: String,
    pub(super) steps: Vec<Json>,
    /// The line on which each step starts.
    pub(super) lines: Vec<usize>,
    /// Its unknown fields, which the schema allows.
    pub(super) ignored: BTreeMap<String, Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an object with `testCases`")]
struct Content<'a> {
    #[serde(borrow)]
    test_cases: Vec<CaseFields<'a>>,
}

#[derive(Deserialize)]
#[serde(expecting = "a case with `name` and `instructions`")]
struct CaseFields<'a> {
    name: String,
    #[serde(borrow)]
    instructions: Vec<&'a RawValue>,
    #[serde(flatten)]
    others: BTreeMap<String, Value>,
}

#[derive(Deserialize)]
struct BehaviorFields {
    #[serde(rename = "name")]
    _name: Option<String>,
    conditions: Vec<Json>,
    actions: Vec<Json>,
}

impl CaseFile {
    /// `None` if it is some other JSON file.
    pub(super) fn parse(path: PathBuf, content: &[u8], is_named: bool) -> Option<Self> {
        let text = beegate_config::decode(content);
        // Cases in an unsupported encoding must fail the run, instead of being skipped.
        let lossy = |_| String::from_utf8_lossy(content).replace('\0', "");
        let is_case_file = looks_like_cases(&path, &text.clone().unwrap_or_else(lossy), is_named);
        is_case_file.then(|| Self { path, cases: text.and_then(|text| parse_cases(&text)) })
    }
}

fn looks_like_cases(path: &Path, text: &str, is_named: bool) -> bool {
    // Other tools name their settings for tests like `tsconfig.test.json`.
    const SETTINGS: [&str; 3] = ["config", "settings", "package"];
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let is_setting =
        !text.trim().is_empty() && SETTINGS.iter().any(|word| name.contains(&format!("{word}.")));
    let lower = text.to_lowercase();
    let json = serde_json::from_str::<Object>(text).ok();
    let has = |word: &str| lower.contains(word);
    let is_schema = json.as_ref().is_some_and(|json| json.0.contains_key("$id"));
    let is_expected = is_named
        || name.ends_with("test scenarios.json")
        || path.iter().any(|folder| folder == "test-cases");
    let is_malformed = || serde_json::from_str::<&RawValue>(text).is_err();
    let has_content = (has("\"testcases\"") && has("\"instruction"))
        || json
            .iter()
            .flat_map(|json| json.member::<String>("$schema"))
            .any(|url| url.contains("cpt-test-cases"))
        || ["definitionselector\"", "processinstanceselector\""].into_iter().any(has)
        || ((has("testcases") || has("cpt-test-cases")) && is_malformed());
    let has_name = name.ends_with(".test.json") || (is_expected && is_malformed());
    (has_content && !is_schema) || (has_name && !is_setting)
}

fn parse_cases(text: &str) -> Result<Vec<Case>, String> {
    let content: Content<'_> = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let breaks = Vec::from_iter(text.matches('\n').map(str::as_ptr));
    let line = |step: &&RawValue| breaks.partition_point(|end| *end < step.get().as_ptr()) + 1;
    let case = |CaseFields { name, instructions, others }| Case {
        name,
        ignored: others.into_iter().filter(|(field, _)| !is_remark(field)).collect(),
        steps: instructions.iter().map(Json::of).collect(),
        lines: instructions.iter().map(line).collect(),
    };
    Ok(content.test_cases.into_iter().map(case).collect())
}

fn is_remark(field: &str) -> bool {
    REMARKS.contains(&field)
}

/// Whether a value has an assertion at any depth.
pub(super) fn has_assertion(value: &Value) -> bool {
    names(&[Json::of(value)]).iter().any(|(field, name)| *field == "type" && is_assertion(name))
}

fn is_assertion(kind: &str) -> bool {
    kind.starts_with("ASSERT_")
}

/// The types of steps, and the names in them, each with its field in the outline of a model.
pub(super) fn names(steps: &[Json]) -> BTreeSet<(&'static str, String)> {
    let mut parts: Vec<Value> = steps.iter().flat_map(Json::read).collect();
    let mut names = BTreeSet::new();
    while let Some(part) = parts.pop() {
        parts.extend(part.as_array().into_iter().flatten().cloned());
        let is_message = part["type"].as_str().is_some_and(|kind| kind.ends_with("_MESSAGE"));
        for (field, value) in part.as_object().into_iter().flatten() {
            let field = match field.as_str() {
                field if DATA.contains(&field) => continue,
                "name" if is_message => Some("messageName"),
                "taskName" => Some("elementName"),
                "afterElementId" => Some("elementId"),
                field => SELECTING
                    .into_iter()
                    .chain(["signalName", "type"])
                    .find(|known| *known == field),
            };
            names.extend(field.zip(value.as_str().map(str::to_owned)));
            parts.push(value.clone());
        }
    }
    names
}

/// The [`names`] in the steps whose type starts with `prefix`.
pub(super) fn names_in(prefix: &str, steps: &[Json]) -> BTreeSet<(&'static str, String)> {
    names(&Vec::from_iter(steps.iter().filter(|step| kind(step).starts_with(prefix)).cloned()))
}

/// The `type` of a step.
pub(super) fn kind(step: &Json) -> String {
    step.read::<Object>().unwrap_or_default().member("type").unwrap_or_default()
}

/// Reads a step. As in the schema, an unknown field is an error: without it, the case would test
/// something other than it says.
pub(super) fn instruction(step: &Json) -> Result<Instruction, String> {
    let kind = &kind(step);
    let Some(fields) = step.read::<Object>().ok().filter(|_| !kind.is_empty()) else {
        return Err("an instruction needs a `type`".to_owned());
    };
    if kind.contains('-') {
        return Err(format!(
            "`{kind}` is in the older format of Modeler's test scenarios; beegate reads that of \
             Camunda Process Test"
        ));
    }
    if is_assertion(kind)
        && let Some((name, _)) = fields.0.iter().find(|(_, value)| value.read::<()>().is_ok())
    {
        return Err(format!("`{name}: null` checks nothing; remove it, or give it a value"));
    }
    let mut fields = coerced_fields(fields, 0);
    fields.0.shift_remove("type");
    for (name, value) in &fields.0 {
        if kind == "ASSERT_VARIABLE" && MODEL_FIELDS.contains(&name.as_str()) {
            return Err(format!("`{name}` needs a language model, which beegate does not have"));
        }
        let selectors = value.read().unwrap_or_else(|_| vec![value.clone()]);
        let is_selector = name.ends_with("Selector") || name.ends_with("Selectors");
        if is_selector && selectors.iter().any(|selector| !selects(selector)) {
            return Err(format!("`{name}` selects nothing"));
        }
    }
    if kind == "CONDITIONAL_BEHAVIOR" {
        return behavior(read(fields)?).map(Instruction::Behavior);
    }
    let tagged = object! {kind: fields};
    let instruction = if is_assertion(kind) {
        read(tagged).map(Instruction::Assert)
    } else {
        read(tagged).map(Instruction::Act)
    };
    instruction.map_err(|error| {
        let Some((_, known)) = error.split_once(&format!("unknown variant `{kind}`")) else {
            return error;
        };
        let known = Vec::from_iter(known.split('`').map(str::to_owned));
        format!("beegate does not know the instruction {kind}{}", did_you_mean(kind, &known))
    })
}

/// Drops nulls, and converts strings, numbers and booleans as the Java library does.
fn coerced_fields(fields: Object, depth: usize) -> Object {
    let mut fields = fields.without_nulls();
    fields.0.iter_mut().for_each(|(name, value)| *value = coerced(name, value, depth));
    fields
}

fn coerced(field: &str, value: &Json, depth: usize) -> Json {
    // No field of a step lies deeper than in an object in a list.
    if DATA.contains(&field) || depth > 2 {
        return value.clone();
    } else if let Ok(fields) = value.read() {
        return Json::of(&coerced_fields(fields, depth + 1));
    } else if let Ok(items) = value.read::<Vec<Json>>() {
        return Json::of(&Vec::from_iter(items.iter().map(|item| coerced(field, item, depth + 1))));
    }
    let text = value.read().unwrap_or_else(|_| value.to_string());
    match value.read::<f64>() {
        Ok(number) if NUMBERS.contains(&field) => Json::of(&(number as i64)),
        Ok(seconds) if field == "duration" => Json::of(&format!("PT{seconds}S")),
        _ if NUMBERS.contains(&field) || FLAGS.contains(&field) => Json::from_text(&text),
        _ => Json::of(&text),
    }
}

/// Whether a selector has one of the fields of the schema. One without would match everything.
fn selects(selector: &Json) -> bool {
    let selector: Object = selector.read().unwrap_or_default();
    SELECTING.iter().any(|field| selector.member::<String>(field).is_some())
}

fn behavior(fields: BehaviorFields) -> Result<Behavior, String> {
    let mut behavior = Behavior { conditions: Vec::new(), actions: Vec::new() };
    for step in &fields.conditions {
        let Instruction::Assert(assertion) = instruction(step)? else {
            return Err(format!("the condition {} is not an assertion", kind(step)));
        };
        behavior.conditions.push(assertion);
    }
    for step in &fields.actions {
        let Instruction::Act(action) = instruction(step)? else {
            return Err(format!("{} is not an action", kind(step)));
        };
        behavior.actions.push(action);
    }
    if behavior.conditions.is_empty() || behavior.actions.is_empty() {
        return Err("a behavior needs a condition and an action".to_owned());
    }
    Ok(behavior)
}

fn read<T: DeserializeOwned>(value: Object) -> Result<T, String> {
    let mut unknown = Vec::new();
    let note = |path: serde_ignored::Path<'_>| {
        if let serde_ignored::Path::Map { key, .. } = path {
            unknown.push(key);
        }
    };
    let text = Json::of(&value).to_string();
    let read = serde_ignored::deserialize(&mut serde_json::Deserializer::from_str(&text), note);
    let read = read.map_err(|error| {
        // The position is not that in the file, but it lies just behind the field.
        let reason =
            error.to_string().replace(&format!(" at line 1 column {}", error.column()), "");
        let before = text.get(..error.column()).and_then(|before| before.rsplit_once("\":"));
        match before.and_then(|(before, _)| before.rsplit('"').next()) {
            Some(field) if !reason.starts_with("missing field") => format!("`{field}`: {reason}"),
            _ => reason,
        }
    })?;
    match unknown.iter().find(|field| !is_remark(field)) {
        Some(field) => Err(format!(
            "the step has the unknown field `{field}`; a remark belongs in `description`"
        )),
        None => Ok(read),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_step_that_cannot_run_is_refused_by_name() {
        let process = json!({"processDefinitionId": "p"});
        let create =
            json!({"type": "CREATE_PROCESS_INSTANCE", "processDefinitionSelector": process});
        for (step, expected) in [
            (json!({"type": "REWIND"}), "beegate does not know the instruction REWIND"),
            (json!({"type": "ASSERT_MOOD"}), "beegate does not know the instruction ASSERT_MOOD"),
            (json!({"type": "ASSERT_VARIABLE", "similarTo": {}}), "`similarTo` needs a language"),
            (json!({"type": "COMPLETE_JOB"}), "missing field `jobSelector`"),
            (json!({"type": "COMPLETE_JOB", "jobSelector": {"id": "a"}}), "selects nothing"),
            (json!({"type": "SET_TIME", "time": "noon"}), "noon"),
            (json!({"type": "COMPLETE_JBO"}), "did you mean COMPLETE_JOB?"),
            (json!({"type": "complete-job"}), "older format of Modeler"),
            (
                json!({"type": "PUBLISH_MESSAGE", "name": "a", "timeToLive": "long"}),
                "`timeToLive`: invalid",
            ),
            (
                json!({"type": "PUBLISH_MESSAGE", "name": "a", "variables": [1]}),
                "`variables`: invalid",
            ),
            (json!(7), "needs a `type`"),
            (
                json!({"type": "PUBLISH_MESSAGE", "name": "a", "correlationkey": "1"}),
                "the unknown field `correlationkey`",
            ),
            (
                json!({"type": "COMPLETE_JOB", "jobSelector": {"jobType": "a", "elementID": "b"}}),
                "the unknown field `elementID`",
            ),
            (
                json!({"type": "CONDITIONAL_BEHAVIOR", "actions": [create], "conditions": [
                    {"type": "ASSERT_USER_TASK", "userTaskSelector": {"elementId": "a", "task": "b"}},
                ]}),
                "the unknown field `task`",
            ),
            (
                json!({"type": "ASSERT_PROCESS_INSTANCE", "processInstanceSelector": process, "state": "DONE"}),
                "unknown variant `DONE`, expected one of `IS_ACTIVE`",
            ),
            (
                json!({"type": "CONDITIONAL_BEHAVIOR", "conditions": [create], "actions": []}),
                "CREATE_PROCESS_INSTANCE is not an assertion",
            ),
        ] {
            let error = instruction(&Json::of(&step)).expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn remarks_and_variables_are_no_unknown_fields() {
        let step = json!({
            "type": "COMPLETE_JOB", "jobSelector": {"jobType": "a"}, "variables": {"any": 1},
            "description": "the card is charged", "metadata": {"any": 1},
        });
        assert!(matches!(instruction(&Json::of(&step)), Ok(Instruction::Act(_))));
    }

    #[test]
    fn other_json_files_are_skipped_but_broken_cases_are_not() {
        let read = |name: &str, text: &str| {
            CaseFile::parse(name.into(), text.as_bytes(), false).map(|file| file.cases.is_ok())
        };
        assert_eq!(
            read("a.json", r#"{"testCases": [{"name": "a", "instructions": []}]}"#),
            Some(true)
        );
        assert_eq!(read("a.json", r#"{"testCases": [{"instructions": []}]}"#), Some(false));
        assert_eq!(read("a.json", r#"{"testCases": [{"instructions": ["#), Some(false));
        assert_eq!(read("a.test.json", "{"), Some(false));
        assert_eq!(read("a.json", r#"{"testCases": [1, 2]}"#), None);
        assert_eq!(read("a.test.json", "{}"), Some(false));
        assert_eq!(read("test-cases/a.json", ""), Some(false));
        assert_eq!(read("a.json", r#"{"testcases": [{"instruction": []}]}"#), Some(false));
        assert_eq!(read("a.json", r#"[{"processDefinitionSelector": {}}]"#), Some(false));
        assert_eq!(read("a.json", r#"{"$schema": "/cpt-test-cases/"}"#), Some(false));
        assert_eq!(read("schema.json", r#"{"$id": "", "processDefinitionSelector": {}}"#), None);
        assert_eq!(read("ship-package.test.json", ""), Some(false));
        assert_eq!(read("Order test scenarios.json", ""), Some(false));
        assert_eq!(read("tsconfig.test.json", "{}"), None);
        assert_eq!(read("tsconfig.json", "// a comment"), None);
    }

    #[test]
    fn cases_in_an_unreadable_encoding_are_not_skipped() {
        let parse = |text: &str| {
            let utf16 = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
            CaseFile::parse("a.json".into(), &utf16, false).map(|file| file.cases.map(drop))
        };
        let refusal = Err("line 1 is not UTF-8: save it as UTF-8".to_owned());
        assert_eq!(parse(r#"{"testCases": [{"instructions": []}]}"#), Some(refusal));
        assert_eq!(parse(r#"{"name": "another program's"}"#), None);
    }
}
