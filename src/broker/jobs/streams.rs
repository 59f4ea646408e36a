//! The registry of job streams, grouped as the engines see them. It does no I/O.
//!
//! Registrations with the same type and metadata form one *logical* stream. Each registration is a
//! *consumer* of it, identified by the gateway and its stream id (cluster-protocol §8).

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use serde_json::{Value, json};
use uuid::Uuid;

use beegate_engine::{Access, JobStream, StreamId};
use beegate_model::{BrokerCaller, MemberId, StreamErrorCode, Subject, Tenants};
use beegate_runtime::clock::iso_duration;
use beegate_wire::DecodeError;
use beegate_wire::record::{AuthInfo, CheckedJobStreamMetadata, JobTenants, Leasing, Record};
use beegate_wire::sbe::stream::{AddStreamRequest, StreamError};

/// The nil id: both halves are the minimum `i64` (cluster-protocol §8.1).
const NIL: Uuid = Uuid::from_u64_pair(i64::MIN as u64, i64::MIN as u64);

/// A consumer of a logical stream.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Consumer {
    /// The gateway.
    pub member: MemberId,
    /// The gateway's id for the stream.
    pub id: Uuid,
}

/// All registrations.
#[derive(Debug)]
pub struct Streams {
    logical: BTreeMap<StreamId, Logical>,
    next_id: u64,
    registrations: usize,
    limit: usize,
}

#[derive(Debug)]
struct Logical {
    registered: Registered,
    consumers: Vec<Consumer>,
}

/// What a gateway registers. The caller's access can change later, so it is resolved for each list.
#[derive(Debug, PartialEq, Eq)]
struct Registered {
    /// The stream without id and access.
    stream: JobStream,
    caller: BrokerCaller,
    /// Whether it is for all tenants of the caller, instead of those that it lists.
    assigned: bool,
}

/// Whether the set of logical streams changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It changed, so the engines must be updated.
    Set,
    /// At most the consumers changed.
    None,
}

impl Streams {
    /// Creates an empty registry with a capacity of `limit` registrations.
    pub const fn new(limit: usize) -> Self {
        Self { logical: BTreeMap::new(), next_id: 1, registrations: 0, limit }
    }

    /// Registers a stream of `member`. Registering the same id again changes nothing.
    ///
    /// # Errors
    /// The error response: the request is invalid, or the registry is full.
    pub fn add(
        &mut self,
        member: &MemberId,
        request: &AddStreamRequest,
    ) -> Result<Change, StreamError> {
        let registered = read_stream(request)?;
        let consumer = Consumer { member: member.clone(), id: request.id };
        if self.logical.values().any(|logical| logical.consumers.contains(&consumer)) {
            return Ok(Change::None);
        }
        if self.registrations >= self.limit {
            let message = format!("this broker accepts at most {} job streams", self.limit);
            return Err(error(StreamErrorCode::Exhausted, message));
        }
        self.registrations += 1;
        let same = |logical: &&mut Logical| logical.registered == registered;
        if let Some(logical) = self.logical.values_mut().find(same) {
            logical.consumers.push(consumer);
            return Ok(Change::None);
        }
        let id = StreamId(self.next_id);
        self.next_id += 1;
        self.logical.insert(id, Logical { registered, consumers: vec![consumer] });
        Ok(Change::Set)
    }

    /// Removes a registration. An unknown one is ignored.
    ///
    /// # Errors
    /// The id is nil.
    pub fn remove(&mut self, member: &MemberId, id: Uuid) -> Result<Change, StreamError> {
        check_id(id)?;
        Ok(self.retain(|consumer| !(consumer.id == id && consumer.member == *member)))
    }

    /// Removes all registrations of a member.
    pub fn remove_all(&mut self, member: &MemberId) -> Change {
        self.retain(|consumer| consumer.member != *member)
    }

    fn retain(&mut self, keep: impl Fn(&Consumer) -> bool) -> Change {
        let before = self.logical.len();
        let mut registrations = 0;
        self.logical.retain(|_, logical| {
            logical.consumers.retain(&keep);
            registrations += logical.consumers.len();
            !logical.consumers.is_empty()
        });
        self.registrations = registrations;
        if self.logical.len() == before { Change::None } else { Change::Set }
    }

    /// The logical streams, each with the access that `access_of` gives its caller.
    pub fn list(&self, access_of: impl Fn(&BrokerCaller) -> Access) -> Vec<JobStream> {
        let resolve = |(id, logical): (&StreamId, &Logical)| {
            let Registered { stream, caller, assigned } = &logical.registered;
            let access = access_of(caller);
            let tenants =
                if *assigned { access.tenants.assigned() } else { stream.tenants.clone() };
            JobStream { id: *id, tenants, access, ..stream.clone() }
        };
        self.logical.iter().map(resolve).collect()
    }

    /// The consumers of a logical stream, in order of registration.
    pub fn consumers(&self, id: StreamId) -> Vec<Consumer> {
        self.logical.get(&id).map(|logical| logical.consumers.clone()).unwrap_or_default()
    }

    /// The logical streams with their consumers, in the JSON of a JVM broker.
    pub fn describe(&self) -> Vec<Value> {
        let consumer = |consumer: &Consumer| json!({"id": consumer.id.to_string(), "receiver": consumer.member.to_string()});
        let describe = |logical: &Logical| {
            let stream = &logical.registered.stream;
            let timeout = Duration::from_millis(stream.timeout_ms.max(0).unsigned_abs());
            json!({
                "jobType": stream.job_type,
                "metadata": {
                    "worker": stream.worker,
                    "timeout": iso_duration(timeout),
                    "fetchVariables": stream.fetch_variables,
                    "tenantIds": stream.tenants,
                },
                "consumers": Value::from_iter(logical.consumers.iter().map(consumer)),
            })
        };
        self.logical.values().map(describe).collect()
    }

    /// Number of registrations.
    pub const fn registrations(&self) -> usize {
        self.registrations
    }
}

fn read_stream(request: &AddStreamRequest) -> Result<Registered, StreamError> {
    check_id(request.id)?;
    let job_type = std::str::from_utf8(&request.stream_type)
        .map_err(|_| error(StreamErrorCode::Malformed, "the stream type is not UTF-8"))?;
    if job_type.is_empty() {
        return Err(error(StreamErrorCode::Invalid, "the stream type is empty"));
    }
    read_metadata(job_type, &request.metadata).map_err(|cause| {
        error(StreamErrorCode::Malformed, format!("cannot read the metadata: {cause}"))
    })
}

fn read_metadata(job_type: &str, bytes: &Bytes) -> Result<Registered, DecodeError> {
    let metadata = CheckedJobStreamMetadata::from_bytes(bytes)?;
    let claims = AuthInfo { claims: metadata.claims, ..AuthInfo::default() };
    let caller = match (claims.is_empty(), &metadata.tenant_ids[..]) {
        (false, _) => claims.caller()?,
        // Gateways before 8.8 name no caller, and check the stream's tenants themselves.
        (true, []) => BrokerCaller { subject: Subject::default(), tenants: Tenants::Default },
        (true, ids) => {
            BrokerCaller { subject: Subject::default(), tenants: Tenants::of(ids.into()) }
        }
    };
    let stream = JobStream {
        id: StreamId(0),
        job_type: job_type.to_owned(),
        worker: metadata.worker,
        timeout_ms: metadata.timeout,
        fetch_variables: metadata.variables,
        tenants: metadata.tenant_ids,
        access: Access::none(),
        with_lease: Leasing::from_bytes(bytes).is_ok_and(|it| it.with_lease),
    };
    let assigned = &*JobTenants::from_bytes(bytes)?.tenant_filter == "ASSIGNED";
    Ok(Registered { stream, caller, assigned })
}

fn check_id(id: Uuid) -> Result<(), StreamError> {
    if id == NIL {
        return Err(error(StreamErrorCode::Invalid, "the stream id is nil"));
    }
    Ok(())
}

fn error(code: StreamErrorCode, message: impl Into<String>) -> StreamError {
    StreamError { code, message: message.into(), details: Vec::new() }
}

#[cfg(test)]
mod tests {
    use beegate_wire::record::JobStreamMetadata;

    use super::*;

    fn metadata_of(stream: &JobStream) -> Bytes {
        JobStreamMetadata {
            worker: stream.worker.clone(),
            timeout: stream.timeout_ms,
            variables: stream.fetch_variables.clone(),
            tenant_ids: stream.tenants.clone(),
        }
        .to_bytes()
    }

    fn request(id: u128, job_type: &str, worker: &str) -> AddStreamRequest {
        let stream = JobStream {
            id: StreamId(0),
            job_type: job_type.to_owned(),
            worker: worker.to_owned(),
            timeout_ms: 1000,
            fetch_variables: Vec::new(),
            tenants: vec!["<default>".to_owned()],
            access: Access::none(),
            with_lease: false,
        };
        AddStreamRequest {
            id: Uuid::from_u128(id),
            stream_type: Bytes::from(job_type.to_owned()),
            metadata: metadata_of(&stream),
        }
    }

    fn code_of(result: Result<Change, StreamError>) -> StreamErrorCode {
        result.unwrap_err().code
    }

    #[test]
    fn equal_registrations_form_one_logical_stream() {
        let one = MemberId::new("gateway-1");
        let two = MemberId::new("gateway-2");
        let mut streams = Streams::new(10);
        assert_eq!(streams.add(&one, &request(1, "pay", "w")).unwrap(), Change::Set);
        assert_eq!(streams.add(&one, &request(1, "pay", "w")).unwrap(), Change::None);
        assert_eq!(streams.add(&two, &request(1, "pay", "w")).unwrap(), Change::None);
        assert_eq!(streams.add(&two, &request(2, "pay", "other")).unwrap(), Change::Set);
        let list = streams.list(|_| Access::none());
        assert_eq!(list.len(), 2);
        assert_eq!((list[0].job_type.as_str(), list[0].worker.as_str()), ("pay", "w"));
        let consumers = streams.consumers(list[0].id);
        let expected =
            [one.clone(), two.clone()].map(|member| Consumer { member, id: Uuid::from_u128(1) });
        assert_eq!(consumers, expected);
        assert_eq!(streams.remove(&one, Uuid::from_u128(1)).unwrap(), Change::None);
        assert_eq!(streams.remove(&one, Uuid::from_u128(9)).unwrap(), Change::None);
        assert_eq!(streams.remove_all(&two), Change::Set);
        assert_eq!((streams.list(|_| Access::none()).len(), streams.registrations()), (0, 0));
        assert_eq!(streams.consumers(list[0].id), []);
    }

    #[test]
    fn refusals_have_the_codes_of_a_jvm_broker() {
        let member = MemberId::new("gateway");
        let mut streams = Streams::new(1);
        let mut bad = request(1, "pay", "w");
        bad.metadata = Bytes::new();
        assert_eq!(code_of(streams.add(&member, &bad)), StreamErrorCode::Malformed);
        bad.metadata = Bytes::from_static(&[0x05]);
        assert_eq!(code_of(streams.add(&member, &bad)), StreamErrorCode::Malformed);
        assert_eq!(code_of(streams.add(&member, &request(1, "", "w"))), StreamErrorCode::Invalid);
        bad = request(1, "pay", "w");
        bad.id = NIL;
        assert_eq!(code_of(streams.add(&member, &bad)), StreamErrorCode::Invalid);
        assert_eq!(code_of(streams.remove(&member, NIL)), StreamErrorCode::Invalid);
        assert_eq!(streams.registrations(), 0);
        // The all-zero id and empty metadata are valid.
        bad = AddStreamRequest { metadata: Bytes::from_static(&[0x80]), ..request(0, "a", "") };
        assert_eq!(streams.add(&member, &bad).unwrap(), Change::Set);
        assert_eq!(
            code_of(streams.add(&member, &request(2, "b", "w"))),
            StreamErrorCode::Exhausted
        );
    }
}
