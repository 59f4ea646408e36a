//! `/v2/messages`.

use bytes::Bytes;

use super::super::input::Input;
use super::super::json::{Object, Variables, document, request};
use super::super::problem::{Problem, Violations};
use crate::call::fields::BUSINESS_ID;
use beegate_model::{Command, Reply, Route};
use beegate_request_log::{About, about};
use beegate_wire::DecodeError;
use beegate_wire::record::{MessageCorrelationRecord, MessageRecord, Record};

request! {
    struct PublishRequest<'a> {
        name: String = "name", Required, NotEmpty;
        correlation_key: String = "correlationKey" or String::new();
        /// How long the message is buffered, in milliseconds.
        time_to_live: i64 = "timeToLive" or 0;
        /// Only one message with this id is accepted while it is buffered.
        message_id: String = "messageId";
        variables: Variables<'a> = "variables";
        /// Without multi-tenancy only `<default>`, which is also the default.
        tenant_id: String = "tenantId";
        business_id: String = BUSINESS_ID;
    }

    struct CorrelateRequest<'a> {
        name: String = "name", Required, NotEmpty;
        correlation_key: String = "correlationKey" or String::new();
        variables: Variables<'a> = "variables";
        /// Without multi-tenancy only `<default>`, which is also the default.
        tenant_id: String = "tenantId";
        business_id: String = BUSINESS_ID;
    }
}

/// Validates the message's name, which must not be blank. `field` is its name in violations.
fn named(name: Option<String>, field: &str) -> Result<String, Problem> {
    let name = name.unwrap_or_default();
    let mut violations = Violations::default();
    if name.trim().is_empty() {
        violations.missing(field);
    }
    violations.check()?;
    Ok(name)
}

pub(super) fn publish(input: &Input<'_>) -> Result<Command, Problem> {
    let request: PublishRequest<'_> = input.required()?;
    about(About::Message, request.name.as_deref().unwrap_or_default());
    let tenant_id = input.caller.tenant("Publish Message", request.tenant_id)?;
    let name = named(request.name, "name")?;
    let correlation_key = request.correlation_key.ok_or_else(|| Problem::null("correlationKey"))?;
    let route = Route::CorrelationKey(Bytes::copy_from_slice(correlation_key.as_bytes()));
    let record = MessageRecord {
        name,
        correlation_key,
        time_to_live: request.time_to_live.ok_or_else(|| Problem::null("timeToLive"))?,
        variables: document(request.variables)?,
        message_id: request.message_id.unwrap_or_default(),
        tenant_id,
        ..MessageRecord::default()
    };
    let mut fields = input.versioned();
    fields.business_id(&BUSINESS_ID, request.business_id.filter(|id| !id.is_empty()));
    input.with(fields, input.unkeyed(route, &record))
}

pub(super) fn published(reply: &Reply, out: &mut Object<'_>) -> Result<(), DecodeError> {
    let record = MessageRecord::from_bytes(&reply.value)?;
    out.key("messageKey", reply.key.0);
    out.string("tenantId", &record.tenant_id);
    Ok(())
}

pub(super) fn correlate(input: &Input<'_>) -> Result<Command, Problem> {
    let request: CorrelateRequest<'_> = input.required()?;
    about(About::Message, request.name.as_deref().unwrap_or_default());
    let tenant_id = input.caller.tenant("Correlate Message", request.tenant_id)?;
    let name = named(request.name, "messageName")?;
    let correlation_key = request.correlation_key.ok_or_else(|| Problem::null("correlationKey"))?;
    let route = Route::CorrelationKey(Bytes::copy_from_slice(correlation_key.as_bytes()));
    let record = MessageCorrelationRecord {
        name,
        correlation_key,
        variables: document(request.variables)?,
        tenant_id,
        ..MessageCorrelationRecord::default()
    };
    let mut fields = input.versioned();
    fields.business_id(&BUSINESS_ID, request.business_id.filter(|id| !id.is_empty()));
    input.with(fields, input.unkeyed(route, &record))
}

pub(super) fn correlated(reply: &Reply, out: &mut Object<'_>) -> Result<(), DecodeError> {
    let record = MessageCorrelationRecord::from_bytes(&reply.value)?;
    out.key("messageKey", record.message_key);
    out.string("tenantId", &record.tenant_id);
    out.key("processInstanceKey", record.process_instance_key);
    Ok(())
}
