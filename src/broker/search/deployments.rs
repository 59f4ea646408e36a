//! Indexing of what is deployed: processes with their agents and start subscriptions, decisions,
//! forms and other resources.

use std::borrow::Cow;

use roxmltree::Node;
use rusqlite::{Connection, params};
use serde_json::{Map, Value as Json};

use super::row::Row;
use super::tables::{
    AGENT_DEFINITIONS, DECISION_DEFINITIONS, DECISION_REQUIREMENTS, FORMS, MESSAGE_SUBSCRIPTIONS,
    PROCESS_DEFINITIONS, RESOURCES,
};
use beegate_engine::{Change, Definition, Record, Resource, ResourceKind, StartStep, derived_key};
use beegate_model::{Key, Millis};
use beegate_xml::to_utf8;

const BPMN: &str = "http://www.omg.org/spec/BPMN/20100524/MODEL";

type Written = rusqlite::Result<()>;

/// Indexes a process. What the engine does not execute is read from its XML.
pub fn process(database: &Connection, it: &Definition) -> Written {
    let text = to_utf8(&it.resource);
    let document = beegate_xml::parse(&text).ok();
    let node = document.iter().flat_map(|document| document.descendants()).find(|node| {
        node.has_tag_name((BPMN, "process")) && node.attribute("id") == Some(it.process_id())
    });
    let start_form = node.and_then(start_form);
    Row::new(&PROCESS_DEFINITIONS, it.key)
        .set("processDefinitionId", it.process_id())
        .set("name", it.process.name.as_deref())
        .set("resourceName", &*it.resource_name)
        .set("version", it.version)
        .set("versionTag", it.process.version_tag.as_deref())
        .set("tenantId", &*it.tenant)
        .set("hasStartForm", start_form.is_some())
        .set("startForm", start_form)
        .set("elementProperties", node.map(element_properties))
        .set("state", "ACTIVE")
        .set("xml", &*text)
        .put(database)?;
    node.iter().flat_map(Node::descendants).try_for_each(|element| agent(database, it, element))
}

/// The extension elements of an element that have this name, at any depth.
fn extensions<'a, 'i>(element: Node<'a, 'i>, name: &str) -> impl Iterator<Item = Node<'a, 'i>> {
    let holders = element.children().filter(|it| it.has_tag_name((BPMN, "extensionElements")));
    holders.flat_map(|it| it.descendants()).filter(move |it| it.tag_name().name() == name)
}

/// The id of a process's start form.
fn start_form<'a>(process: Node<'a, '_>) -> Option<&'a str> {
    let starts = process.children().filter(|node| node.has_tag_name((BPMN, "startEvent")));
    starts.flat_map(|start| extensions(start, "formDefinition")).next()?.attribute("formId")
}

/// The `zeebe:properties` that message subscriptions show, as a JSON object by element id.
fn element_properties(process: Node<'_, '_>) -> String {
    let of_element = |element: Node<'_, '_>| {
        let pairs = extensions(element, "property")
            .filter_map(|it| Some((it.attribute("name")?, it.attribute("value")?)))
            .filter(|(name, _)| name.starts_with("io.camunda.tool:") || *name == "inbound.type");
        let pairs: Map<_, _> = pairs.map(|(name, value)| (name.to_owned(), value.into())).collect();
        let id = element.attribute("id").filter(|_| !pairs.is_empty())?;
        Some((id.to_owned(), Json::Object(pairs)))
    };
    Json::Object(process.descendants().filter_map(of_element).collect()).to_string()
}

/// Indexes the `zeebe:agentDefinition` of an element, if it has one.
fn agent(database: &Connection, it: &Definition, element: Node<'_, '_>) -> Written {
    let kind = extensions(element, "agentDefinition").find_map(|it| it.attribute("agentType"));
    let (Some(kind), Some(id)) = (kind, element.attribute("id")) else { return Ok(()) };
    let kind = match kind {
        "aiAgentSubProcess" => "AI_AGENT_SUB_PROCESS",
        "aiAgentTask" => "AI_AGENT_TASK",
        _ => "EXTERNAL_AGENT",
    };
    Row::new(&AGENT_DEFINITIONS, derived_key(it.key, id))
        .of(it)
        .set("agentType", kind)
        .set("name", element.attribute("name").filter(|name| !name.is_empty()).unwrap_or(id))
        .set("elementId", id)
        .set("processDefinitionVersion", it.version)
        .set("processDefinitionVersionTag", it.process.version_tag.as_deref())
        .put(database)
}

/// Indexes the subscription of a message start event. All partitions report the same one.
pub fn start_subscription(database: &Connection, at: Millis, step: &StartStep) -> Written {
    let StartStep { intent, definition, event, name } = step;
    let event = &definition.process.element(*event).id;
    Row::new(&MESSAGE_SUBSCRIPTIONS, derived_key(definition.key, event))
        .set("processDefinitionId", definition.process_id())
        .set("startDefinitionKey", definition.key)
        .set("startEventId", &**event)
        .set("messageSubscriptionState", *intent)
        .set("lastUpdatedDate", at)
        .set("messageName", &**name)
        .set("tenantId", &*definition.tenant)
        .put(database)
}

/// Marks a process as deleted, or as draining while any partition runs an instance of it.
pub fn process_deleted(database: &Connection, key: Key) -> Written {
    let sql = "UPDATE \"process-definitions\" SET state = IIF(EXISTS(SELECT 1 FROM \
        \"process-instances\" WHERE processDefinitionKey = ?1 AND state IN ('ACTIVE', 'SUSPENDED')), \
        'DRAINING', 'DELETED') WHERE processDefinitionKey = ?1";
    database.prepare_cached(sql)?.execute(params![key.0]).map(drop)
}

/// Removes a process or a decision graph whose history is deleted.
pub fn delete_definition(database: &Connection, key: i64) -> Written {
    let rows = [
        (&PROCESS_DEFINITIONS, "processDefinitionKey"),
        (&AGENT_DEFINITIONS, "processDefinitionKey"),
        (&MESSAGE_SUBSCRIPTIONS, "startDefinitionKey"),
        (&DECISION_REQUIREMENTS, "decisionRequirementsKey"),
        (&DECISION_DEFINITIONS, "decisionRequirementsKey"),
    ];
    rows.into_iter().try_for_each(|(table, column)| {
        let sql = format!("DELETE FROM \"{}\" WHERE {column} = ?", table.name);
        database.execute(&sql, [key]).map(drop)
    })
}

/// Removes a deleted resource. Decisions and forms stay for the instances that used them.
pub fn resource_deleted(database: &Connection, key: Key) -> Written {
    let mut delete = database.prepare_cached("DELETE FROM resources WHERE resourceKey = ?")?;
    delete.execute(params![key.0]).map(drop)
}

/// Indexes a resource other than a process.
pub fn resource(database: &Connection, it: &Resource) -> Written {
    if it.kind == ResourceKind::Generic {
        return Row::new(&RESOURCES, it.key)
            .set("resourceId", &*it.id)
            .set("resourceName", &*it.resource_name)
            .set("version", it.version)
            .set("versionTag", it.version_tag.as_deref())
            .set("deploymentKey", it.deployment_key)
            .set("tenantId", &*it.tenant)
            .put(database);
    }
    if it.kind == ResourceKind::Form {
        return Row::new(&FORMS, it.key)
            .set("formId", &*it.id)
            .set("version", it.version)
            .set("schema", to_utf8(&it.content).trim_start_matches('\u{feff}'))
            .set("tenantId", &*it.tenant)
            .put(database);
    }
    let Some(graph) = it.graph() else { return Ok(()) };
    Row::new(&DECISION_REQUIREMENTS, it.key)
        .set("decisionRequirementsId", &*it.id)
        .set("decisionRequirementsName", &*graph.name)
        .set("version", it.version)
        .set("resourceName", &*it.resource_name)
        .set("tenantId", &*it.tenant)
        .set("xml", &*to_utf8(&it.content))
        .put(database)?;
    for (decision, (key, version)) in graph.decisions.iter().zip(&it.decisions) {
        Row::new(&DECISION_DEFINITIONS, *key)
            .set("decisionDefinitionId", &*decision.id)
            .set("name", &*decision.name)
            .set("version", *version)
            .set("decisionRequirementsId", &*it.id)
            .set("decisionRequirementsKey", it.key)
            .set("decisionRequirementsName", &*graph.name)
            .set("decisionRequirementsVersion", it.version)
            .set("tenantId", &*it.tenant)
            .put(database)?;
    }
    Ok(())
}

/// Whether a model was indexed as UTF-8 although it has another encoding, as earlier releases did.
pub fn has_garbled_model(database: &Connection) -> rusqlite::Result<bool> {
    let sql = r#"SELECT xml FROM "process-definitions" UNION ALL
        SELECT xml FROM "decision-requirements""#;
    let mut select = database.prepare(sql)?;
    let mut rows = select.query([])?;
    while let Some(row) = rows.next()? {
        let xml = row.get_ref(0)?.as_bytes().unwrap_or_default();
        if xml.contains(&0) || to_utf8(xml).as_bytes() != xml {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Replaces the indexed XML of the model that a record deploys, unless that is UTF-8.
pub fn convert_model(database: &Connection, record: &Record) -> Written {
    let (row, xml) = match &record.change {
        Change::ProcessDeployed(it) => (Row::new(&PROCESS_DEFINITIONS, it.key), &it.resource),
        Change::ResourceDeployed(it) => (Row::new(&DECISION_REQUIREMENTS, it.key), &it.content),
        _ => return Ok(()),
    };
    match to_utf8(xml) {
        Cow::Owned(text) => row.set("xml", text).change(database),
        Cow::Borrowed(_) => Ok(()),
    }
}
