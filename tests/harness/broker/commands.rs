//! The commands that reach a broker, and their responses.

use beegate_model::{ErrorCode, RecordType, RejectionType, ValueType};
use beegate_net::{Handlers, Message as Inbound, Responder};
use beegate_wire::record::{JobBatchRecord, MessageRecord, Record as _};
use beegate_wire::sbe::{ErrorResponse, ExecuteCommandRequest, ExecuteCommandResponse, Message};
use bytes::Bytes;

use super::encoded;

/// Passes the commands of these partitions to `script`. `prefix` precedes their subjects.
pub fn on_commands(
    handlers: &mut Handlers,
    prefix: &str,
    partitions: &[u16],
    script: impl Fn(Arrived) + Clone + Send + Sync + 'static,
) {
    for &partition in partitions {
        let script = script.clone();
        let handler = move |message: Inbound, responder: Responder| {
            let request = ExecuteCommandRequest::decode(&message.payload).expect("a command");
            script(Arrived { partition, request, responder });
        };
        handlers.on(&format!("{prefix}command-api-{partition}"), handler);
    }
}

/// A received command. If it is dropped, it gets no response.
pub struct Arrived {
    /// The partition in its subject.
    pub partition: u16,
    /// The command.
    pub request: ExecuteCommandRequest,
    /// Sends any bytes as its response.
    pub responder: Responder,
}

impl Arrived {
    /// The type of its record.
    pub fn value_type(&self) -> ValueType {
        ValueType::from_wire(self.request.value_type)
    }

    /// Its record, if it activates jobs.
    pub fn activation(&self) -> Option<JobBatchRecord> {
        (self.value_type() == ValueType::JobBatch)
            .then(|| JobBatchRecord::from_bytes(&self.request.value).expect("a batch"))
    }

    /// Whether it is the gateway's probe, which activates no jobs.
    pub fn is_probe(&self) -> bool {
        self.value_type() == ValueType::JobBatch
            && JobBatchRecord::from_bytes(&self.request.value)
                .is_ok_and(|batch| batch.job_type == "beegate-probe")
    }

    /// Its record, if it claims an idempotency key.
    pub fn claim(&self) -> Option<MessageRecord> {
        let record = (self.value_type() == ValueType::Message).then_some(&self.request.value)?;
        MessageRecord::from_bytes(record).ok().filter(|it| it.name == "beegate-idempotency-claim")
    }

    /// The event that follows the command, and echoes its key and value.
    pub fn event(&self) -> ExecuteCommandResponse {
        ExecuteCommandResponse {
            partition: self.partition,
            key: self.request.key,
            record_type: RecordType::Event,
            value_type: self.value_type(),
            intent: self.request.intent + 1,
            rejection_type: RejectionType::NullVal,
            value: self.request.value.clone(),
            rejection_reason: String::new(),
        }
    }

    /// Responds with this message.
    pub fn send(self, response: &impl Message) {
        self.responder.reply(encoded(response));
    }

    /// Responds with [`Self::event`].
    pub fn complete(self) {
        let event = self.event();
        self.send(&event);
    }

    /// Responds with an event that carries this value.
    pub fn respond(mut self, value: Bytes) {
        self.request.value = value;
        self.complete();
    }

    /// Responds with a rejection.
    pub fn reject(self, rejection_type: RejectionType) {
        let record_type = RecordType::CommandRejection;
        let rejection = ExecuteCommandResponse { record_type, rejection_type, ..self.event() };
        self.send(&rejection);
    }

    /// Responds with an error.
    pub fn fail(self, code: ErrorCode, message: &str) {
        self.send(&ErrorResponse { code, message: message.to_owned() });
    }
}
