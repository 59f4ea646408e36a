//! `beegate instances describe`: everything that the searches know about one process instance.

use std::collections::BTreeMap;
use std::process::ExitCode;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::listing::report_omitted;
use crate::client::{Client, not_ended, open_tasks};
use crate::error::CallError;
use crate::output::{
    attempts, cell, explanation, json_line, print, print_json, shortened, table, tree,
};
use beegate_operations::attempts::{add_times, end_with_elements};
use beegate_operations::tree::{Searcher, open_incidents};
use beegate_operations::{ITEMS_MAX, Rest as _, if_served, waits};
use beegate_rest_model::attempts::Attempts;
use beegate_rest_model::explanation::Explanation;
use beegate_rest_model::items::{
    Element, Incident, Instance, Job, Subscription, UserTask, Variable,
};
use beegate_rest_model::{Key, Object, WithRaw, object};
use beegate_runtime::clock::wall;

/// The maximum number of local variables in the text.
const LOCALS_MAX: usize = 1000;
/// The maximum number of characters of a local variable in the text. Prompts have thousands.
const LOCAL_CHARS: usize = 100;

/// An item of the variable in which an ad-hoc sub-process lists its elements.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Tool {
    element_id: String,
    element_name: Option<String>,
    parameters: Option<Vec<Object>>,
}

/// An instance as JSON. The items are those of the REST API.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Description {
    #[serde(flatten)]
    instance: WithRaw<Instance>,
    element_instances: Vec<WithRaw<Element>>,
    /// Including those of called processes.
    incidents: Vec<WithRaw<Incident>>,
    jobs: Vec<WithRaw<Job>>,
    /// Only beegate records them.
    attempts: Option<Attempts>,
    user_tasks: Vec<WithRaw<UserTask>>,
    message_subscriptions: Vec<WithRaw<Subscription>>,
    variables: Object,
    local_variables: BTreeMap<Key, Object>,
    /// Only the embedded broker has one.
    explanation: Option<WithRaw<Explanation>>,
}

pub(crate) async fn run(key: Key, client: &Client) -> Result<ExitCode, CallError> {
    let instance = client.find_instance(key).await?;
    let explanation: Option<WithRaw<Explanation>> =
        if_served(client.get(&format!("process-instances/{key}/explanation")).await)?;
    if !client.json {
        print(text(client, &instance, explanation.map(|whole| whole.known)).await?);
        return Ok(ExitCode::SUCCESS);
    }
    // Of a long history, the end matters most.
    let filter = json!({"processInstanceKey": key});
    let elements =
        client.search::<WithRaw<Element>>(filter, "-elementInstanceKey", ITEMS_MAX).await?;
    report_omitted(&elements, "elements");
    let own = |field: &str, condition| json!({"processInstanceKey": key, field: condition});
    let message_subscriptions = open_subscriptions(client, &instance).await?;
    let mut attempts: Option<Attempts> =
        if_served(client.get(&format!("process-instances/{key}/attempts")).await)?;
    if let Some(attempts) = &mut attempts {
        let ends =
            elements.items.iter().map(|it| (it.element_instance_key, it.end_date.as_deref()));
        let ends = BTreeMap::from_iter(ends);
        let end_of = |key| ends.get(&key).copied().flatten().or(instance.end_date.as_deref());
        end_with_elements(&mut attempts.items, end_of);
    }
    print_json(&Description {
        instance,
        element_instances: elements.items.into_iter().rev().collect(),
        incidents: open_incidents(client, key).await?,
        jobs: client.all(own("endTime", not_ended())).await?,
        attempts,
        user_tasks: client.all(own("state", open_tasks())).await?,
        message_subscriptions,
        variables: client.variables(key).await?,
        local_variables: locals(client, key, ITEMS_MAX).await?,
        explanation,
    });
    Ok(ExitCode::SUCCESS)
}

async fn open_subscriptions(
    client: &Client,
    instance: &Instance,
) -> Result<Vec<WithRaw<Subscription>>, CallError> {
    let filter = json!({
        "processInstanceKey": instance.process_instance_key,
        "messageSubscriptionState": {"$in": ["CREATED", "MIGRATED", "CORRELATED"]},
    });
    let mut all: Vec<WithRaw<Subscription>> = client.all(filter).await?;
    // Only the model says whether a subscription stays open after a message.
    if all.iter().any(|one| !waits::is_open(one, None)) {
        let id = &instance.process_definition_id;
        let model = client.process(instance.process_definition_key, id).await?;
        all.retain(|one| waits::is_open(one, model.as_ref()));
    }
    Ok(all)
}

/// The variables of an instance's elements, by element instance key.
async fn locals(client: &Client, key: Key, max: usize) -> Result<BTreeMap<Key, Object>, CallError> {
    let filter = json!({"processInstanceKey": key, "scopeKey": {"$neq": key}});
    let found = client.search::<Variable>(filter, "name", max).await?;
    report_omitted(&found, "local variables");
    let mut scopes = BTreeMap::<Key, Object>::new();
    for variable in client.untruncated(found.items).await? {
        scopes.entry(variable.scope_key).or_default().0.extend([variable.member()]);
    }
    Ok(scopes)
}

async fn text(
    client: &Client,
    instance: &Instance,
    mut explained: Option<Explanation>,
) -> Result<String, CallError> {
    let key = instance.process_instance_key;
    let version = cell(&instance.process_definition_version);
    let facts = object! {
        "instance": key,
        "process": format!("{}, version {version}", instance.process_definition_id),
        "state": instance.state,
        "started": instance.start_date,
        "ended": instance.end_date,
        "called by": instance.parent_process_instance_key,
        "business id": instance.business_id,
        "tags": instance.tags.as_ref().map(|tags| tags.join(", ")),
        "tenant": instance.tenant_id,
    };
    let facts = facts.0.iter().filter(|(_, value)| cell(value) != "-");
    let mut out: String =
        facts.map(|(name, fact)| format!("{name:<12} {}\n", cell(fact))).collect();
    let is_searched = explained.is_none();
    let tree = match &mut explained {
        Some(explained) => &mut explained.tree,
        None => &mut Searcher::new(client).tree(key, &[], wall()).await?,
    };
    add_times(client, tree, is_searched, wall()).await;
    out += &tree::text(tree, &client.statuses_of(tree).await);
    out += &attempts::text(tree);
    let mut scopes = vec![(String::new(), client.variables(key).await?)];
    for (scope, variables) in locals(client, key, LOCALS_MAX).await? {
        let node = tree.items.iter().find(|node| node.key == scope);
        if node.is_some_and(|node| node.end_date.is_none()) {
            let tools: Vec<Tool> = variables.member("adHocSubProcessElements").unwrap_or_default();
            out += &table(tools.iter().map(tool_row));
        }
        scopes.push((node.map_or_else(|| scope.to_string(), tree::name), variables));
    }
    out += &table(scopes.iter().flat_map(|(scope, variables)| {
        let limit = if scope.is_empty() { usize::MAX } else { LOCAL_CHARS };
        variables.0.iter().map(move |(name, value)| {
            object! {"variable": name, "scope": scope, "value": shortened(json_line(value), limit)}
        })
    }));
    let unexplained = "\nOnly the embedded broker explains gateways, messages and variables.\n\
        A cluster does not report when a backoff ends.\n";
    Ok(out + &explained.as_ref().map_or(unexplained.to_owned(), explanation::text))
}

fn tool_row(Tool { element_id, element_name, parameters }: &Tool) -> Object {
    let names = parameters.iter().flatten().filter_map(|input| input.member::<String>("name"));
    let inputs = Vec::from_iter(names).join(", ").replace("toolCall.", "");
    object! {"tool": element_id, "name": element_name, "inputs": inputs}
}
