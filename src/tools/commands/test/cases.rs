//! Reads files of test cases. A step that cannot be read fails its case, not its file.

use std::path::PathBuf;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::instruction::{Behavior, Instruction};
use beegate_rest_model::{Json, Object, object};

/// The fields of `ASSERT_VARIABLE` that need a language model.
const MODEL_FIELDS: [&str; 2] = ["satisfiesJudge", "similarTo"];

/// A file of test cases.
#[derive(Debug)]
pub(super) struct CaseFile {
    pub(super) path: PathBuf,
    /// The error says why it cannot be read.
    pub(super) cases: Result<Vec<Case>, String>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Case {
    pub(super) name: String,
    #[serde(rename = "instructions")]
    pub(super) steps: Vec<Json>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Content {
    test_cases: Vec<Case>,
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
    pub(super) fn parse(path: PathBuf, text: &str) -> Option<Self> {
        let is_named_so = path.to_string_lossy().ends_with(".test.json");
        let has_fields = text.contains("\"testCases\"") && text.contains("\"instructions\"");
        let has_schema = text.contains("/json-schema/cpt-test-cases/") && !text.contains("\"$id\"");
        let is_case_file = match serde_json::from_str::<Value>(text) {
            Ok(json) => (has_fields || has_schema) && json.get("testCases").is_some(),
            Err(_) => has_fields || has_schema || is_named_so,
        };
        is_case_file.then(|| {
            let content = serde_json::from_str::<Content>(text).map_err(|error| error.to_string());
            Self { path, cases: content.map(|content| content.test_cases) }
        })
    }
}

/// The `type` of a step.
pub(super) fn kind(step: &Json) -> String {
    step.read::<Object>().unwrap_or_default().member("type").unwrap_or_default()
}

/// Reads a step. Like the Java library it ignores unknown fields, but adds them to `ignored`.
pub(super) fn instruction(step: &Json, ignored: &mut Vec<String>) -> Result<Instruction, String> {
    let kind = &kind(step);
    let Some(fields) = step.read::<Object>().ok().filter(|_| !kind.is_empty()) else {
        return Err("an instruction needs a `type`".to_owned());
    };
    let mut fields = fields.without_nulls();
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
        return behavior(read(fields, ignored)?, ignored).map(Instruction::Behavior);
    }
    let tagged = object! {kind: fields};
    let instruction = if kind.starts_with("ASSERT_") {
        read(tagged, ignored).map(Instruction::Assert)
    } else {
        read(tagged, ignored).map(Instruction::Act)
    };
    instruction.map_err(|error| {
        let is_unknown = error.starts_with(&format!("unknown variant `{kind}`"));
        if is_unknown { format!("beegate does not know the instruction {kind}") } else { error }
    })
}

/// Whether a selector has one of the fields of the schema. One without would match everything.
fn selects(selector: &Json) -> bool {
    const FIELDS: [&str; 8] = [
        "decisionDefinitionId",
        "decisionDefinitionName",
        "elementId",
        "elementName",
        "jobType",
        "messageName",
        "processDefinitionId",
        "taskName",
    ];
    let selector: Object = selector.read().unwrap_or_default();
    FIELDS.iter().any(|field| selector.member::<String>(field).is_some())
}

fn behavior(fields: BehaviorFields, ignored: &mut Vec<String>) -> Result<Behavior, String> {
    let mut behavior = Behavior { conditions: Vec::new(), actions: Vec::new() };
    for step in &fields.conditions {
        let Instruction::Assert(assertion) = instruction(step, ignored)? else {
            return Err(format!("the condition {} is not an assertion", kind(step)));
        };
        behavior.conditions.push(assertion);
    }
    for step in &fields.actions {
        let Instruction::Act(action) = instruction(step, ignored)? else {
            return Err(format!("{} is not an action", kind(step)));
        };
        behavior.actions.push(action);
    }
    if behavior.conditions.is_empty() || behavior.actions.is_empty() {
        return Err("a behavior needs a condition and an action".to_owned());
    }
    Ok(behavior)
}

fn read<T: DeserializeOwned>(value: Object, ignored: &mut Vec<String>) -> Result<T, String> {
    let note = |path: serde_ignored::Path<'_>| {
        // Files have a `type` in start instructions, although there is only one kind.
        if let serde_ignored::Path::Map { key, .. } = path
            && key != "type"
        {
            ignored.push(key);
        }
    };
    let text = Json::of(&value).to_string();
    let read = serde_ignored::deserialize(&mut serde_json::Deserializer::from_str(&text), note);
    // The position would not be that in the file.
    read.map_err(|why| why.to_string().replace(&format!(" at line 1 column {}", why.column()), ""))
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
            (json!(7), "needs a `type`"),
            (
                json!({"type": "ASSERT_PROCESS_INSTANCE", "processInstanceSelector": process, "state": "DONE"}),
                "unknown variant `DONE`, expected one of `IS_ACTIVE`",
            ),
            (
                json!({"type": "CONDITIONAL_BEHAVIOR", "conditions": [create], "actions": []}),
                "CREATE_PROCESS_INSTANCE is not an assertion",
            ),
        ] {
            let error = instruction(&Json::of(&step), &mut Vec::new()).expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn unknown_fields_are_noted() {
        let selector = json!({"jobType": "a", "elementID": "b"});
        let step = json!({"type": "COMPLETE_JOB", "jobSelector": selector, "varaibles": {}});
        let mut ignored = Vec::new();
        instruction(&Json::of(&step), &mut ignored).expect("valid");
        assert_eq!(ignored, ["elementID", "varaibles"]);
    }

    #[test]
    fn other_json_files_are_skipped_but_broken_cases_are_not() {
        let read =
            |name: &str, text| CaseFile::parse(name.into(), text).map(|file| file.cases.is_ok());
        assert_eq!(
            read("a.json", r#"{"testCases": [{"name": "a", "instructions": []}]}"#),
            Some(true)
        );
        assert_eq!(read("a.json", r#"{"testCases": [{"instructions": []}]}"#), Some(false));
        assert_eq!(read("a.json", r#"{"testCases": [{"instructions": ["#), Some(false));
        assert_eq!(read("a.test.json", "{"), Some(false));
        assert_eq!(read("a.json", r#"{"testCases": [1, 2]}"#), None);
        assert_eq!(read("tsconfig.json", "// a comment"), None);
    }
}
