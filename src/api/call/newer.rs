//! What only newer brokers can do. It is passed on when every partition's leader can do it, and refused
//! by name otherwise: a broker takes no notice of properties that it does not know, and would do
//! something else than it was asked for.

use bytes::Bytes;

use beegate_error::GatewayError;
use beegate_model::{ClusterView, Command, Release, Route};
use beegate_wire::record::{
    JobResult, Property, TerminateByElement, property_bytes, with_properties,
};

/// What a request asks for that brokers of 8.6 cannot do.
#[derive(Debug, Default)]
pub struct Newer {
    wishes: Vec<Wish>,
    /// Whose hash names the partition, in place of a turn.
    home: Option<Bytes>,
}

#[derive(Debug)]
struct Wish {
    /// The field of the request; `None` when nothing is lost without it.
    field: Option<&'static str>,
    since: Release,
    property: &'static str,
    value: Bytes,
}

/// A field of a request that the brokers are too old for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooOld {
    /// The field.
    pub(crate) field: &'static str,
    /// The first release that knows it.
    pub(crate) since: Release,
}

impl Newer {
    /// The request's `field`, which brokers know from `since` on as this property of the record.
    pub(crate) fn needs(
        &mut self,
        field: &'static str,
        since: Release,
        property: &'static str,
        value: &impl Property,
    ) {
        let value = property_bytes(value);
        self.wishes.push(Wish { field: Some(field), since, property, value });
    }

    /// Text, where some was given.
    pub(crate) fn text(&mut self, name: &'static str, since: Release, given: Option<String>) {
        if let Some(text) = given.filter(|text| !text.is_empty()) {
            self.needs(name, since, name, &text);
        }
    }

    /// The elements of a list, where there are any.
    pub(crate) fn list<T: Property>(&mut self, name: &'static str, since: Release, given: Vec<T>) {
        if !given.is_empty() {
            self.needs(name, since, name, &given);
        }
    }

    /// A number, where one was given.
    pub(crate) fn number(&mut self, name: &'static str, since: Release, given: Option<i32>) {
        if let Some(number) = given {
            self.needs(name, since, name, &number);
        }
    }

    /// Something that is done only if it is asked for.
    pub(crate) fn flag(&mut self, name: &'static str, since: Release, given: Option<bool>) {
        if given == Some(true) {
            self.needs(name, since, name, &true);
        }
    }

    /// The business id of a new process instance. Each partition sees for itself that there is no other
    /// instance with it, so all of one id are for the same partition.
    pub(crate) fn business_id(&mut self, given: Option<String>) {
        if let Some(id) = given.filter(|id| !id.is_empty()) {
            self.needs("businessId", Release::V8_9, "businessId", &id);
            self.home = Some(id.into());
        }
    }

    /// Who gets these jobs holds them by a token, which nobody else has.
    pub(crate) fn lease(&mut self, given: Option<bool>) {
        self.flag("withLease", Release::V8_10, given);
    }

    /// The token of who holds a job.
    pub(crate) fn lease_token(&mut self, given: Option<String>) {
        self.text("jobLeaseToken", Release::V8_10, given);
    }

    /// Jobs of all tenants that the caller has, instead of those named.
    pub(crate) fn assigned_tenants(&mut self) {
        self.needs("tenantFilter", Release::V8_9, "tenantFilter", &"ASSIGNED".to_owned());
    }

    /// Terminations that name elements instead of their instances.
    pub(crate) fn terminate_by_element(&mut self, all: Vec<TerminateByElement>) {
        let field = "terminateInstructions.elementId";
        self.needs(field, Release::V8_9, "terminateInstructions", &all);
    }

    /// What the completion of a job says beside variables. One that grants everything and corrects
    /// nothing is what a completion means anyway; clients of 8.8 send its type along.
    pub(crate) fn job_result(&mut self, result: &JobResult) {
        let field = [
            (result.denied, "result.denied"),
            (!result.corrected_attributes.is_empty(), "result.corrections"),
            (!result.activate_elements.is_empty(), "result.activateElements"),
            (result.is_completion_condition_fulfilled, "result.isCompletionConditionFulfilled"),
            (result.is_cancel_remaining_instances, "result.isCancelRemainingInstances"),
        ]
        .into_iter()
        .find_map(|(asked, field)| asked.then_some(field));
        let value = property_bytes(result);
        self.wishes.push(Wish { field, since: Release::V8_8, property: "result", value });
    }

    /// What of it these brokers know.
    ///
    /// # Errors
    /// As [`Newer::onto`].
    pub(crate) fn properties(
        self,
        cluster: &ClusterView,
    ) -> Result<Vec<(&'static str, Bytes)>, TooOld> {
        if self.wishes.is_empty() {
            return Ok(Vec::new());
        }
        // Without any leader the command finds none, which is another answer.
        let oldest =
            cluster.oldest_leader().map_or(Release::NEWEST, |(_, leader)| leader.release());
        let mut properties = Vec::new();
        for Wish { field, since, property, value } in self.wishes {
            match field {
                _ if oldest >= since => properties.push((property, value)),
                Some(field) => return Err(TooOld { field, since }),
                None => {}
            }
        }
        Ok(properties)
    }

    /// The command with all this in its record.
    ///
    /// # Errors
    /// The first field that a leader of this cluster does not know.
    pub(crate) fn onto(self, command: Command, cluster: &ClusterView) -> Result<Command, TooOld> {
        let route = self.home.clone().map_or(command.route, Route::CorrelationKey);
        let properties = self.properties(cluster)?;
        let value =
            with_properties(&command.value, &properties).expect("a record was just written");
        Ok(Command { value, route, ..command })
    }
}

impl TooOld {
    /// The answer to an rpc.
    pub(crate) fn of_rpc(self, rpc: &str) -> GatewayError {
        let Self { field, since } = self;
        GatewayError::InvalidArgument(format!(
            "Expected to handle gRPC request {rpc} with field '{field}', but it needs brokers of \
             version {since} or newer"
        ))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use beegate_model::{
        BrokerId, BrokerView, CommandKind, Key, Millis, PartitionId, PartitionView,
    };

    /// A cluster whose partitions are led by brokers of these versions.
    pub(crate) fn cluster_of(versions: &[&str]) -> ClusterView {
        let ids = || (0..).zip(versions);
        let partitions = ids().map(|(id, _)| PartitionView {
            id: PartitionId(id as u16 + 1),
            leader: Some(BrokerId(id)),
            term: 1,
            followers: Vec::new(),
            inactive: Vec::new(),
            leader_source: "test",
            leader_seen: Millis(0),
        });
        let brokers = ids().map(|(id, version)| BrokerView {
            id: BrokerId(id),
            command_address: "broker:26501".to_owned(),
            internal_address: "broker:26502".to_owned(),
            version: (*version).to_owned(),
            replicas: Vec::new(),
        });
        ClusterView {
            partitions: partitions.collect(),
            brokers: brokers.collect(),
            ..ClusterView::default()
        }
    }

    /// A command with an empty record.
    pub(crate) fn command() -> Command {
        Command {
            kind: CommandKind::CompleteJob,
            key: Key(1),
            route: Route::Key(Key(1)),
            operation_reference: None,
            value: Bytes::from_static(b"\x80"),
            authorization: Bytes::new().into(),
            transport_retry: false,
            timeout: None,
        }
    }

    #[test]
    fn the_oldest_leader_decides() {
        let sent = |versions: &[&str]| {
            let mut newer = Newer::default();
            newer.list("tags", Release::V8_8, vec!["a".to_owned()]);
            newer.text("businessId", Release::V8_9, Some("b".to_owned()));
            newer.onto(command(), &cluster_of(versions)).map(|command| command.value)
        };
        let all = Bytes::from_static(b"\x82\xa4tags\x91\xa1a\xaabusinessId\xa1b");
        assert_eq!(sent(&["8.9.0", "8.10.2"]), Ok(all.clone()));
        assert_eq!(sent(&[]), Ok(all), "without a leader there is another answer");
        let too_old = |field, since| Err(TooOld { field, since });
        assert_eq!(sent(&["8.9.0", "8.8.21"]), too_old("businessId", Release::V8_9));
        assert_eq!(sent(&["8.6.0", "8.9.0"]), too_old("tags", Release::V8_8));
    }

    #[test]
    fn instances_of_one_business_id_are_for_one_partition() {
        let mut newer = Newer::default();
        newer.business_id(Some("order-7".to_owned()));
        let sent = newer.onto(command(), &cluster_of(&["8.9.0"])).expect("new enough");
        assert_eq!(sent.route, Route::CorrelationKey(Bytes::from_static(b"order-7")));
        let mut without = Newer::default();
        without.business_id(None);
        let sent = without.onto(command(), &cluster_of(&["8.9.0"])).expect("new enough");
        assert_eq!(sent.route, command().route);
    }

    #[test]
    fn nothing_is_added_where_nothing_is_asked_for() {
        let mut newer = Newer::default();
        newer.list("tags", Release::V8_8, Vec::<String>::new());
        newer.text("businessId", Release::V8_9, Some(String::new()));
        newer.flag("deleteHistory", Release::V8_9, Some(false));
        let sent = newer.onto(command(), &cluster_of(&["8.6.0"])).expect("nothing newer");
        assert_eq!(sent.value, command().value);
    }
}
