//! Secrets in jobs.
//!
//! An input mapping evaluates `camunda.secrets.NAME` to that same text, which is all that is stored.
//! The job notes where its model has such references. Only there, and only in the copy for the
//! worker, is the text replaced, so a variable yields no secret that the mapping does not name.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::api::EngineConfig;
use crate::api::secrets::Secrets;
use crate::state::{Job, SecretUse};
use beegate_bpmn::Mapping;
use beegate_feel::{CamundaPath, Context, Expression, SECRET_PREFIX, Value, secret_placeholders};
use beegate_model::Behaviour;
use beegate_wire::msgpack::{Kind, Reader, Writer};
use beegate_wire::record::Document;

/// Adds the placeholders of the secrets in these expressions to the `camunda` context.
pub fn add_placeholders<'a>(
    config: &EngineConfig,
    camunda: &mut Context,
    expressions: impl IntoIterator<Item = &'a Expression>,
) {
    let paths = expressions.into_iter().flat_map(Expression::camunda_paths);
    let placeholder = |name: &str| (name.to_owned(), format!("{SECRET_PREFIX}{name}").into());
    let secrets: Context = paths.filter_map(|path| path.secret()).map(placeholder).collect();
    if config.has(Behaviour::Secrets) && !secrets.is_empty() {
        camunda.insert("secrets".to_owned(), Value::context(secrets));
    }
}

/// The secrets that input mappings refer to, except those of mappings that later ones replace.
pub fn of_inputs(config: &EngineConfig, tenant: &str, inputs: &[Mapping]) -> Box<[SecretUse]> {
    let mut uses = BTreeSet::new();
    for Mapping { source, target } in inputs {
        uses.retain(|earlier: &SecretUse| {
            !earlier.path.starts_with(target) && !target.starts_with(&earlier.path)
        });
        uses.extend(of_expression(config, tenant, source, target));
    }
    uses.into_iter().collect()
}

/// The secrets that an expression refers to, directly or through cluster variables.
pub fn of_expression(
    config: &EngineConfig,
    tenant: &str,
    expression: &Expression,
    target: &[String],
) -> Vec<SecretUse> {
    let mut uses = Vec::new();
    for reference in expression.camunda_paths().iter().filter(|_| config.has(Behaviour::Secrets)) {
        let mut path = target.to_vec();
        path.extend(reference.place.iter().map(|key| (*key).to_owned()));
        if let Some(name) = reference.secret() {
            uses.push(SecretUse { path, name: name.to_owned() });
        } else if let Some(value) = cluster_value(config, tenant, reference) {
            collect(&value, &path, &mut uses);
        }
    }
    uses
}

/// The part of a cluster variable with secrets that a path selects.
fn cluster_value(config: &EngineConfig, tenant: &str, path: &CamundaPath<'_>) -> Option<Value> {
    let ["vars", scope, name, fields @ ..] = &path.names[..] else { return None };
    let bytes = config.cluster_wide.variables.with_secrets(tenant, scope, name)?;
    let whole = Value::from_msgpack(&mut Reader::new(bytes)).ok()?;
    fields.iter().try_fold(whole, |value, field| match value {
        Value::Context(entries) => entries.get(*field).cloned(),
        _ => None,
    })
}

fn collect(value: &Value, path: &[String], uses: &mut Vec<SecretUse>) {
    match value {
        Value::String(text) => {
            let found = |name: &str| SecretUse { path: path.to_vec(), name: name.to_owned() };
            uses.extend(secret_placeholders(text).map(found));
        }
        Value::List(items) => {
            for (index, item) in items.iter().enumerate() {
                collect(item, &[path, &[index.to_string()]].concat(), uses);
            }
        }
        Value::Context(entries) => {
            for (key, field) in entries.iter() {
                collect(field, &[path, std::slice::from_ref(key)].concat(), uses);
            }
        }
        _ => {}
    }
}

/// The incident's message if a job refers to a secret that does not exist.
pub fn missing(secrets: &Secrets, job: &Job) -> Option<String> {
    let name = &job.secrets.iter().find(|used| secrets.expose(&used.name).is_none())?.name;
    Some(format!(
        "Failed to resolve secret '{name}': it is not in `broker.secrets`. Add it, restart \
         beegate and resolve the incident."
    ))
}

/// The variables of a job with the values of its secrets, or the message of an incident.
pub fn inject(
    config: &EngineConfig,
    job: &Job,
    mut variables: Document,
) -> Result<Document, String> {
    missing(&config.secrets, job).map_or(Ok(()), Err)?;
    for uses in job.secrets.chunk_by(|used, next| used.path == next.path) {
        let replaced = replace(config, variables.as_msgpack(), uses);
        variables =
            replaced.and_then(|bytes| Document::from_msgpack(bytes).ok()).ok_or_else(|| {
                format!(
                    "The job with key '{}' can not be activated, because the secret reference \
                 '{SECRET_PREFIX}{}' could not be resolved at '{}'. The value there must be a \
                 string that names only the secrets of its input mapping.",
                    job.key,
                    uses[0].name,
                    uses[0].pointer()
                )
            })?;
    }
    Ok(variables)
}

/// Replaces the placeholders at the common path of `uses`; `None` if one of them is not found
/// and any placeholder is left there.
fn replace(config: &EngineConfig, document: &Bytes, uses: &[SecretUse]) -> Option<Bytes> {
    let mut input = Reader::new(document);
    let unchanged = |value: &[u8]| {
        (!String::from_utf8_lossy(value).contains(SECRET_PREFIX)).then(|| document.clone())
    };
    'path: for name in &uses[0].path {
        if input.kind().ok()? != Kind::Map {
            return unchanged(&input.raw().ok()?);
        }
        for _ in 0..input.map().ok()? {
            if input.str().ok()? == name {
                continue 'path;
            }
            input.skip().ok()?;
        }
        // The worker did not ask for the variable, or something has replaced it.
        return Some(document.clone());
    }
    let start = input.position();
    let value = input.raw().ok()?;
    let Ok(text) = Reader::new(&value).str() else { return unchanged(&value) };
    let mut found = BTreeSet::new();
    let mut has_others = false;
    let mut parts = text.split(SECRET_PREFIX);
    let mut resolved = parts.next()?.to_owned();
    for part in parts {
        let names = uses.iter().map(|used| used.name.as_str());
        let name = names.filter(|name| part.starts_with(name)).max_by_key(|name| name.len());
        let Some(name) = name else {
            has_others = true;
            resolved.extend([SECRET_PREFIX, part]);
            continue;
        };
        found.insert(name);
        resolved.extend([config.secrets.expose(name)?, &part[name.len()..]]);
        if resolved.len() > config.max_record_bytes {
            // The job gets an incident for its size.
            break;
        }
    }
    if has_others && found.len() < uses.len() {
        return None;
    }
    let mut output = Writer::default();
    output.raw(&document[..start]);
    output.str(&resolved);
    output.raw(&document[input.position()..]);
    Some(output.finish())
}
