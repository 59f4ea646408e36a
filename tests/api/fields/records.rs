//! Where each request field belongs in a command, according to the `*Record.java` classes and request
//! mappers of camunda/camunda. Paths are dotted; `@` marks a part of the command's header.

use serde_json::{Value, json};

use super::table::{CONTENT, CONTENT_BASE64};

/// Replacements that turn a field's path into its property's, in order. `^` is the start of the path.
/// Every other field has a property of the same name.
const RENAMED: &[(&str, &str)] = &[
    ("^.request.", "^."),
    ("^.changeset.", "^."),
    ("^.migrationPlan.", "^."),
    ("^.operationReference.", "^.@operationReference."),
    ("^.jobKey.", "^.@key."),
    ("^.incidentKey.", "^.@key."),
    ("^.processInstanceKey.", "^.@key."),
    ("^.elementInstanceKey.", "^.scopeKey."),
    ("^.processDefinitionId.", "^.bpmnProcessId."),
    ("^.processDefinitionVersion.", "^.version."),
    ("^.processDefinitionVersionTag.", "^.versionTag."),
    ("^.decisionDefinitionId.", "^.decisionId."),
    ("^.decisionDefinitionKey.", "^.decisionKey."),
    ("^.retryBackOff.", "^.retryBackoff."),
    ("^.fetchVariable.", "^.variables."),
    ("^.timestamp.", "^.time."),
    ("^.elements.", "^.activateElements."),
    ("^.processes.", "^.resources."),
    ("^.resources.name.", "^.resources.resourceName."),
    ("^.resources.content.", "^.resources.resource."),
    ("^.resources.definition.", "^.resources.resource."),
    (".values.", "."),
    (".candidateUsers.", ".candidateUsersList."),
    (".candidateGroups.", ".candidateGroupsList."),
    (".terminate.", "."),
    (".sourceElementInstruction.", "."),
    (".ancestorScopeInstruction.", "."),
    (".ancestorElementInstanceKey.", ".ancestorScopeKey."),
    (".scopeId.", ".elementId."),
];

/// The property that a field sets and its value there. `None` stands for any value but the default.
fn expected(path: &str, value: &Value) -> (String, Option<Value>) {
    let renamed =
        RENAMED.iter().fold(format!("^{path}."), |path, (from, to)| path.replace(from, to));
    let property = renamed.trim_matches(['^', '.']);
    let (property, value) = match (property, scalar_string(value).as_str()) {
        ("local", "true") => ("updateSemantics", json!("LOCAL")),
        ("local", "false") => ("updateSemantics", json!("PROPAGATE")),
        // CREATE_WITH_AWAITING_RESULT and CREATE; ASSIGN and CLAIM.
        ("awaitCompletion", "true") => ("@intent", json!(2)),
        ("awaitCompletion", "false") => ("@intent", json!(0)),
        ("allowOverride", "true") => ("@intent", json!(7)),
        ("allowOverride", "false") => ("@intent", json!(10)),
        ("result.type", "userTask") => (property, json!("USER_TASK")),
        ("result.type", "adHocSubProcess") => (property, json!("AD_HOC_SUB_PROCESS")),
        (_, "byId") => return ("moveInstructions.sourceElementId".into(), None),
        (_, "byKey") => return ("moveInstructions.sourceElementInstanceKey".into(), None),
        (_, "direct") => return ("moveInstructions.ancestorScopeKey".into(), None),
        (_, "inferred") => ("moveInstructions.inferAncestorScopeFromSourceHierarchy", json!(true)),
        (_, "sourceParent") => {
            ("moveInstructions.useSourceParentKeyAsAncestorScopeKey", json!(true))
        }
        (_, CONTENT_BASE64) => (property, json!(CONTENT)),
        _ => (property, value.clone()),
    };
    (property.to_owned(), Some(value))
}

/// Whether the field at `path` arrived in a command with this value.
pub fn arrived(command: &Value, path: &str, value: &Value) -> bool {
    let (property, expected) = expected(path, value);
    let found = scalar_string(lookup(command, &property));
    let matches = match expected.as_ref().map(scalar_string).as_deref() {
        None => !["null", "", "-1"].contains(&found.as_str()),
        // Defaults of the brokers, which need not be sent.
        Some("false" | "PROVIDED" | "JSON") if found == "null" => true,
        Some(expected) => found == expected,
    };
    // Brokers apply a change only if a second property lists it.
    let name = json!(property.rsplit('.').next());
    let lists = |list: &Value| list.as_array().is_some_and(|names| names.contains(&name));
    matches
        && (!path.starts_with(".changeset.") || lists(&command["changedAttributes"]))
        && (!path.contains(".corrections.") || lists(&command["result"]["correctedAttributes"]))
}

/// Follows a dotted path; samples have one element in each array.
fn lookup<'v>(command: &'v Value, path: &str) -> &'v Value {
    path.split('.').fold(command, |value, name| value[name].get(0).unwrap_or(&value[name]))
}

/// Keys are strings in REST and numbers in records.
fn scalar_string(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
