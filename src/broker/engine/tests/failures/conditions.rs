//! Executes the tables of commands and their outcomes. `incidents.txt` describes their format.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use beegate_model::{CommandKind, Key, Release};
use beegate_wire::msgpack::Writer;
use beegate_wire::record::{DeploymentRecord, Document, Record};
use bytes::Bytes;
use serde_json::{Value as Json, json};

use super::notation::{Block, blocks, check_all, file, matches, process};
use crate::api::cluster_variables::VariableChange;
use crate::tests::harness::{Cluster, deployment, document, json as to_json, write};
use crate::{Change, Response};

/// The state of one row.
struct Run {
    cluster: Cluster,
    /// The values of `$job` and the like. They outlive what they name.
    keys: BTreeMap<String, Key>,
    /// The response to the latest step; `None` while it is pending.
    response: Option<Response>,
}

impl Run {
    fn new(release: Release) -> Self {
        let cluster = Cluster::configured(1, |config| {
            config.release = release;
            config.max_call_depth = 3;
            config.max_record_bytes = 8_000;
            config.secrets = [("KEY".to_owned(), "value".to_owned())].into_iter().collect();
        });
        let missing = cluster.engines[0].state.keys.key(1_000_000);
        Self { cluster, keys: [("missing".to_owned(), missing)].into(), response: None }
    }

    fn step(&mut self, step: &str) {
        let step = self.substitute(step);
        let (verb, rest) = step.split_once(' ').unwrap_or((&step, ""));
        let (first, json) = rest.split_once(' ').unwrap_or((rest, "{}"));
        let parse = |text| serde_json::from_str::<Json>(text).expect("JSON");
        let instance = self.keys.get("instance").copied().unwrap_or(Key::NONE);
        match verb {
            "deploy" => self.deploy(rest),
            "model" => self.deploy_files(&[("p.bpmn".to_owned(), process("p", rest))]),
            "element" => self.step(&["model <startEvent id='s'/> {{s>a}} ", rest].concat()),
            "tool" => self.step(&format!(
                "element <adHocSubProcess id='a'><userTask id='b'>[[<z:ioMapping>\
                 <z:input source='{rest}' target='n'/></z:ioMapping>]]</userTask></adHocSubProcess>"
            )),
            "file" => self.deploy_files(&[(first.to_owned(), json.to_owned())]),
            "delete" => self.step(&format!(r#"DeleteResource - {{"resourceKey": {first}}}"#)),
            "run" => {
                self.deploy(first);
                let creation = json!({"bpmnProcessId": "p", "variables": parse(json)});
                self.send(CommandKind::CreateProcessInstance, Key::NONE, encode(&creation));
            }
            "modify" => {
                let mut record = parse(rest);
                record["processInstanceKey"] = instance.0.into();
                self.send(CommandKind::ModifyProcessInstance, instance, encode(&record));
            }
            "migrate" => {
                let pairs = rest.split(' ').filter_map(|pair| pair.split_once('>'));
                let mapping = |(from, to)| json!({"sourceElementId": from, "targetElementId": to});
                let record = json!({
                    "processInstanceKey": instance.0,
                    "targetProcessDefinitionKey": self.keys["definition"].0,
                    "mappingInstructions": pairs.map(mapping).collect::<Json>(),
                });
                self.send(CommandKind::MigrateProcessInstance, instance, encode(&record));
            }
            "create" => {
                let mut record = parse(rest);
                record["bpmnProcessId"] = "p".into();
                self.send(CommandKind::CreateProcessInstance, Key::NONE, encode(&record));
            }
            "publish" => {
                let mut record = json!({"name": "m", "correlationKey": "k", "timeToLive": 0});
                for (name, value) in parse(rest).as_object().expect("an object") {
                    record[name] = value.clone();
                }
                self.send(CommandKind::PublishMessage, Key::NONE, encode(&record));
            }
            "inputs" | "outputs" => self.deploy_mappings(verb.trim_end_matches('s'), rest),
            "option" => self.enable(first),
            "secret-variable" => self.set_secret_variable(&parse(rest)),
            "name" => drop(self.keys.insert(first.to_owned(), Key(json.parse().expect("a key")))),
            "active" => assert_eq!(self.active().join(" "), rest),
            "locals" => {
                let (scope, pointer) = first.split_at(first.find('/').unwrap_or(first.len()));
                let locals = self.locals(Key(scope.parse().expect("a key")));
                assert_eq!(locals.pointer(pointer), Some(&parse(json)));
            }
            "reply" => assert_eq!(self.reply().pointer(first), Some(&parse(json))),
            "rejected" => {
                assert_eq!(self.outcome().split(':').next(), Some(first));
                self.response = None;
            }
            "limit" => {
                self.cluster.engines[0].config.max_document_bytes = first.parse().expect("bytes");
            }
            "record" => self.cluster.engines[0].config.keep_records = true,
            "terminations" => assert_eq!(self.terminations().join(" "), rest),
            "versions" => assert_eq!(self.versions().join(" "), rest),
            "fetch" => assert_eq!(to_json(&self.cluster.take(1, first).1.variables), parse(json)),
            "poll" => assert_eq!(self.poll(first), parse(json)),
            "wait" => self.cluster.advance(first.parse().expect("milliseconds")),
            name => {
                let kind = CommandKind::ALL.iter().find(|kind| format!("{kind:?}") == name);
                let key = first.parse().map_or(Key::NONE, Key);
                self.send(*kind.expect("a command"), key, encode(&parse(json)));
            }
        }
        self.note_keys();
    }

    fn send(&mut self, kind: CommandKind, key: Key, record: Bytes) {
        if let Some(refusal @ (Response::Rejection { .. } | Response::Error { .. })) =
            &self.response
        {
            panic!("a step before the last failed: {refusal:?}");
        }
        let request = self.cluster.send(1, kind, key, record);
        self.response = self.cluster.replies.remove(&request);
    }

    fn deploy(&mut self, references: &str) {
        let files: Vec<_> = references.split_whitespace().map(file).collect();
        self.deploy_files(&files);
    }

    /// Deploys two tasks, of which the first has mappings such as `a.b <- =1; c <- text`.
    fn deploy_mappings(&mut self, direction: &str, mappings: &str) {
        let mappings = mappings.split("; ").map(|mapping| {
            let (target, source) = mapping.split_once(" <- ").expect("a mapping");
            format!("<z:{direction} source='{source}' target='{target}'/>")
        });
        let extension =
            format!("<z:ioMapping>{}</z:ioMapping><z:task", String::from_iter(mappings));
        let (name, model) = file("two-tasks");
        self.deploy_files(&[(name, model.replacen("<z:task", &extension, 1))]);
    }

    fn set_secret_variable(&mut self, value: &Json) {
        let name = "login".to_owned();
        let value = Some(encode(value));
        let change = VariableChange { tenant: None, name, value, has_secrets: true };
        Arc::make_mut(&mut self.cluster.engines[0].config.cluster_wide).variables.apply(&change);
    }

    fn enable(&mut self, option: &str) {
        let options = &mut self.cluster.engines[0].config.options;
        match option {
            "ordered-inputs" => options.ordered_inputs = true,
            "ordered-outputs" => options.ordered_outputs = true,
            "unique-business-ids" => options.unique_business_ids = true,
            _ => panic!("no option {option}"),
        }
    }

    /// The ids of all element instances, sorted. That of a process has its business id.
    fn active(&self) -> Vec<String> {
        let instances = self.cluster.engines[0].state.elements.iter();
        let mut ids = Vec::from_iter(instances.map(|instance| {
            let id = &instance.definition.process.element(instance.element).id;
            let labels = instance.names.as_ref();
            labels.map_or(id.clone(), |labels| format!("{id}:{}", labels.business_id))
        }));
        ids.sort();
        ids
    }

    /// The recorded terminations: `(a` where that of `a` begins, and `a)` where it ends.
    /// Activations among them appear as `+a`.
    fn terminations(&mut self) -> Vec<String> {
        let describe = |change| {
            let (open, instance, close) = match change {
                Change::ElementStepped { element_ref, intent: "ELEMENT_TERMINATING" } => {
                    ("(", element_ref, "")
                }
                Change::ElementStepped { element_ref, intent: "ELEMENT_ACTIVATED" } => {
                    ("+", element_ref, "")
                }
                Change::ElementEnded { element_ref, completed: false } => ("", element_ref, ")"),
                _ => return None,
            };
            let id = &instance.definition.process.element(instance.element).id;
            Some(format!("{open}{id}{close}"))
        };
        let records = self.cluster.engines[0].take_records();
        records.into_iter().filter_map(|record| describe(record.change)).collect()
    }

    fn locals(&self, scope: Key) -> Json {
        let variables = self.cluster.engines[0].state.variables.local(scope);
        to_json(&crate::state::document(
            variables.map(|(name, value)| (name, Cow::from(value))).collect::<Vec<_>>(),
        ))
    }

    fn reply(&self) -> Json {
        let Some(Response::Event { value, .. }) = &self.response else {
            panic!("not accepted: {}", self.outcome());
        };
        to_json(&Document::from_msgpack(value.clone()).expect("a record"))
    }

    /// The versions of a deployment's processes, decisions, forms and other files.
    fn versions(&self) -> Vec<String> {
        let reply = self.reply();
        let lists = ["processesMetadata", "decisionsMetadata", "formMetadata", "resourceMetadata"];
        let resources = lists.iter().filter_map(|list| reply[list].as_array()).flatten();
        resources.map(|resource| resource["version"].to_string()).collect()
    }

    /// Activates jobs, and returns their business ids.
    fn poll(&mut self, job_type: &str) -> Json {
        self.cluster.activate(1, job_type, 10).into_iter().map(|(_, job)| job.business_id).collect()
    }

    fn deploy_files(&mut self, files: &[(String, String)]) {
        let files: Vec<_> = files.iter().map(|(name, content)| (&**name, &**content)).collect();
        self.send(CommandKind::Deploy, Key::NONE, deployment(&files).to_bytes());
        let Some(Response::Event { value, .. }) = &self.response else { return };
        let record = DeploymentRecord::from_bytes(value).expect("a deployment");
        let process = record.processes_metadata.first().map(|it| it.process_definition_key);
        let graph = record.decision_requirements_metadata.first();
        let graph = graph.map(|metadata| metadata.decision_requirements_key);
        let form = record.form_metadata.first().map(|metadata| metadata.form_key);
        let other = record.resource_metadata.first().map(|metadata| metadata.resource_key);
        self.keys.extend(process.map(|key| ("definition".to_owned(), Key(key))));
        self.keys.extend(graph.or(form).or(other).map(|key| ("resource".to_owned(), Key(key))));
    }

    /// Names the newest job, task, incident and instance of each element.
    fn note_keys(&mut self) {
        let state = &self.cluster.engines[0].state;
        for instance in state.elements.iter() {
            let name = match (instance.scope, instance.caller) {
                (None, None) => "instance",
                (None, Some(_)) => "child",
                _ => &instance.definition.process.element(instance.element).id,
            };
            self.keys.insert(name.to_owned(), instance.key);
        }
        let newest = [
            ("job", state.jobs.iter().map(|job| job.key).max()),
            ("task", state.user_tasks.iter().map(|task| task.key).max()),
            ("incident", state.incidents.iter().map(|incident| incident.key).max()),
        ];
        self.keys.extend(newest.into_iter().filter_map(|(name, key)| Some((name.into(), key?))));
    }

    fn substitute(&self, text: &str) -> String {
        let mut parts = text.split('$');
        let mut result = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let end = part.find(|c: char| !c.is_ascii_alphanumeric()).unwrap_or(part.len());
            let (name, rest) = part.split_at(end);
            let value = match name {
                "long" => "x".repeat(3_000),
                _ => self.keys.get(name).unwrap_or_else(|| panic!("no ${name}")).to_string(),
            };
            result += &value;
            result += rest;
        }
        result
    }

    /// The rejection of the last step, or else the open incidents.
    fn outcome(&self) -> String {
        match &self.response {
            Some(Response::Rejection { rejection, reason, .. }) => {
                return format!("{}: {reason}", rejection.name());
            }
            Some(Response::Error { message, .. }) => return format!("error: {message}"),
            _ => {}
        }
        let state = &self.cluster.engines[0].state;
        let incidents: Vec<_> = state.incidents.iter().collect();
        match incidents[..] {
            [] => "accepted".to_owned(),
            [incident] => {
                let instance = state.elements.get(incident.element_instance).expect("its element");
                let element = &instance.definition.process.element(instance.element).id;
                format!("{} at {element}: {}", incident.kind.name(), incident.message)
            }
            _ => format!("several incidents: {incidents:?}"),
        }
    }
}

/// Encodes a record. Its `variables` are a document inside a binary value.
fn encode(record: &Json) -> Bytes {
    let mut out = Writer::default();
    encode_into(record, &mut out);
    out.finish()
}

fn encode_into(value: &Json, out: &mut Writer) {
    match value {
        Json::Object(properties) => {
            out.map(properties.len());
            for (name, value) in properties {
                out.str(name);
                if name == "variables" {
                    out.bin(document(value.clone()).as_msgpack());
                } else {
                    encode_into(value, out);
                }
            }
        }
        Json::Array(items) => {
            out.array(items.len());
            items.iter().for_each(|item| encode_into(item, out));
        }
        other => write(other, out),
    }
}

/// Executes a row with its first release and with its last.
fn check(row: &Block) {
    let (origin, _) = row.heading.split_once(": ").expect("a condition");
    let (releases, basis) = origin.split_once(' ').expect("a basis");
    assert!(["source", "recording", "docs"].contains(&basis), "{basis}");
    let (first, last) = releases.split_once('-').unwrap_or((releases, "8.10"));
    let lines =
        row.lines.iter().filter(|line| !line.starts_with("Camunda: ") && !line.starts_with("=> "));
    let expected = row.lines.iter().find_map(|line| line.strip_prefix("=> ")).unwrap_or("accepted");
    for release in [last, first] {
        let mut run = Run::new(Release::of(release));
        lines.clone().for_each(|step| run.step(step));
        let outcome = run.outcome();
        assert!(matches(&run.substitute(expected), &outcome), "{release} gives {outcome:?}");
    }
}

/// Reads the table at run time, so that a new row needs no compilation.
fn check_table(name: &str) {
    let path = format!("{}/tests/failures/{name}.txt", env!("CARGO_MANIFEST_DIR"));
    let rows = blocks(std::fs::read_to_string(path).expect("the table").leak());
    check_all(rows.into_iter().map(|row| (row.heading.to_owned(), row)), check);
}

macro_rules! tables {
    ($($name:ident),*) => {$(
        #[test]
        fn $name() {
            check_table(stringify!($name));
        }
    )*};
}

tables!(
    incidents,
    rejections,
    validation,
    behaviours,
    instances,
    migrations,
    deployments,
    agents,
    variables,
    releases
);
