//! Metrics that are computed from actor snapshots and the cluster view at scrape time.

use std::collections::{BTreeMap, BTreeSet};

use super::leaders;
use beegate_actors::gateway::{
    FleetHandle, Gateway, GossipCounts, LeaderStatus, LimitUsage, PollStatus, StreamsStatus,
    TopologyStatus,
};
use beegate_error::Limit;
use beegate_fleet::FleetMember;
use beegate_metrics::{Exposition, Kind};
use beegate_model::{
    ActorSnapshot, ActorState, ChangeStatus, ClusterView, PHYSICAL_TENANT, PartitionRole,
};

/// Fleet metrics. There is no series per gateway, because each exports its own metrics.
fn fleet(handle: &FleetHandle, out: &mut Exposition) {
    let view = handle.view();
    let count = |test: fn(&FleetMember) -> bool| view.members.iter().filter(|m| test(m)).count();
    let states = [
        ("usable", count(FleetMember::is_usable)),
        ("draining", count(|m| m.announcement.draining)),
        ("suspect", count(|m| m.suspect && !m.announcement.draining)),
    ];
    let help = "Gateways of the fleet, this one included, by state.";
    out.family("beegate_fleet_members", Kind::Gauge, help);
    for (state, number) in states {
        out.sample(&[("state", state)], number);
    }
    let help = "Mean gRPC connections of the fleet's usable gateways.";
    out.family("beegate_fleet_connections_mean", Kind::Gauge, help);
    let usable: Vec<_> = view.members.iter().filter(|m| m.is_usable()).collect();
    let sum: f64 = usable.iter().map(|m| f64::from(m.announcement.load.connections)).sum();
    out.sample(&[], if usable.is_empty() { 0.0 } else { sum / usable.len() as f64 });
    let help = "Members whose announcement is ignored, by reason.";
    out.family("beegate_fleet_ignored", Kind::Gauge, help);
    let ignored = view.ignored;
    for (reason, number) in [
        ("duplicate", ignored.duplicate),
        ("foreign", ignored.foreign),
        ("surplus", ignored.surplus),
        ("unauthenticated", ignored.unauthenticated),
        ("unreadable", ignored.unreadable),
        ("version", ignored.version),
    ] {
        out.sample(&[("reason", reason)], number);
    }
    for (name, help, value) in [
        ("beegate_fleet_announced_total", "Announcements sent to the fleet.", handle.announced()),
        ("beegate_fleet_refused_total", "Invalid announcements received.", handle.refused()),
    ] {
        out.counter(name, help, value);
    }
}

/// Maximum number of restart series that name an actor.
const RESTARTED_MAX: usize = 200;

/// Appends the families.
pub(super) fn expose(gateway: &Gateway, out: &mut Exposition) {
    let actors = gateway.actors();
    actor_counts(&actors, out);
    restarts(&actors, out);
    let tenants: BTreeSet<_> = actors.iter().map(ActorSnapshot::physical_tenant).collect();
    let connections = gateway.statuses::<LeaderStatus>();
    for tenant in tenants {
        let write = |out: &mut Exposition| {
            let connections = leaders::by_partition(&connections, tenant);
            partitions(&connections, gateway.budget(Limit::PerPartition).limit(), out);
            polls(&status_of(gateway, tenant), out);
            streams(&status_of(gateway, tenant), out);
        };
        match tenant {
            None => write(out),
            Some(name) => out.labelled(PHYSICAL_TENANT, name, write),
        }
    }
    limits(&gateway.limits(), out);
    let help = "Requests whose body exceeded abuse.body_timeout.";
    out.counter("beegate_slow_bodies_total", help, gateway.slow_bodies());
    cluster(&gateway.view(), out);
    configuration(&gateway.view(), out);
    let topology = gateway.statuses::<TopologyStatus>().pop();
    gossip(topology.map(|actor| actor.observed.gossip).unwrap_or_default(), out);
    fleet(gateway.fleet(), out);
    crate::access_rules::expose(gateway, out);
}

fn limits(limits: &[LimitUsage], out: &mut Exposition) {
    let mut family = |name, kind, help, value: fn(&LimitUsage) -> Option<u64>| {
        out.family(name, kind, help);
        for (key, value) in limits.iter().filter_map(|one| Some((one.key, value(one)?))) {
            out.sample(&[("limit", key)], value);
        }
    };
    let help = "Configured value of a limit.";
    family("beegate_limit", Kind::Gauge, help, |one| Some(one.limit as u64));
    let help = "Current usage of a limit.";
    family("beegate_limit_used", Kind::Gauge, help, |one| one.is_shared.then_some(one.used as u64));
    let help = "Calls that wait for room under a limit.";
    family("beegate_limit_waiting", Kind::Gauge, help, |one| Some(one.waiting as u64));
    let help = "Calls and connections refused by a limit.";
    family("beegate_limit_refused_total", Kind::Counter, help, |one| Some(one.refused));
}

const STATES: [(ActorState, &str); 5] = [
    (ActorState::Starting, "starting"),
    (ActorState::Running, "running"),
    (ActorState::BackingOff, "backing_off"),
    (ActorState::Stopped, "stopped"),
    (ActorState::Failed, "failed"),
];

/// Totals for one kind of actor.
#[derive(Default)]
struct Counts {
    by_state: [u64; STATES.len()],
    depth: u64,
    stalled: u64,
}

/// Sums by kind: there is a session per client connection, so series per actor would be unbounded.
fn actor_counts(actors: &[ActorSnapshot], out: &mut Exposition) {
    // Export session series even when there are no sessions, so that graphs have no gaps.
    let mut kinds = BTreeMap::from([("session", Counts::default())]);
    for actor in actors {
        let counts = kinds.entry(actor.kind).or_default();
        for ((state, _), count) in STATES.iter().zip(&mut counts.by_state) {
            *count += u64::from(*state == actor.state);
        }
        counts.depth += actor.depth;
        counts.stalled += u64::from(actor.stalled);
    }
    out.family("beegate_actors", Kind::Gauge, "Actors by kind and state.");
    for (kind, counts) in &kinds {
        for ((_, state), count) in STATES.iter().zip(counts.by_state) {
            out.sample(&[("kind", kind), ("state", state)], count);
        }
    }
    out.family("beegate_actor_depth", Kind::Gauge, "Messages waiting for actors of a kind.");
    for (kind, counts) in &kinds {
        out.sample(&[("kind", kind)], counts.depth);
    }
    let help = "Actors that have work but have not run for 5 s.";
    out.family("beegate_actors_stalled", Kind::Gauge, help);
    for (kind, counts) in &kinds {
        out.sample(&[("kind", kind)], counts.stalled);
    }
}

/// Every series starts at 0, or `increase` would miss the first restart. Actors beyond the limit are
/// summed as `other`.
fn restarts(actors: &[ActorSnapshot], out: &mut Exposition) {
    out.family("beegate_actor_restarts_total", Kind::Counter, "Restarts of an actor by cause.");
    let mut counts =
        BTreeMap::from(["error", "panic"].map(|cause| (("session", cause, "session"), 0)));
    for actor in actors {
        let name = match actor.kind {
            // A session's name lasts only as long as its connection.
            "session" => "session",
            _ if counts.len() >= RESTARTED_MAX && !actor.labels.is_empty() => "other",
            _ => &actor.name,
        };
        for (cause, count) in [("error", actor.restarts.error), ("panic", actor.restarts.panic)] {
            *counts.entry((name, cause, actor.kind)).or_default() += count;
        }
    }
    for ((actor, cause, kind), count) in counts {
        out.sample(&[("actor", actor), ("cause", cause), ("kind", kind)], count);
    }
}

/// Metrics of each partition's leader connections.
fn partitions(connections: &BTreeMap<u16, LeaderStatus>, limit: usize, out: &mut Exposition) {
    let mut family = |name, kind, help, value: &dyn Fn(&LeaderStatus) -> f64| {
        out.family(name, kind, help);
        for (partition, status) in connections {
            out.sample(&[("partition", &partition.to_string())], value(status));
        }
    };
    let gauge = Kind::Gauge;
    let help = "Commands sent to a partition's leader that await a response.";
    family("beegate_partition_in_flight", gauge, help, &|leader| leader.in_flight as f64);
    let help = "Commands that wait for a connection to a partition's leader.";
    let name = "beegate_partition_pending";
    family(name, gauge, help, &|leader| leader.waiting_for_connection as f64);
    let help = "Limit on commands in flight to a partition, configured or adaptive.";
    let name = "beegate_partition_limit";
    family(name, gauge, help, &|leader| leader.concurrency.limit.min(limit) as f64);
    let help = "Whether there is a connection to a partition's leader.";
    family("beegate_partition_connected", gauge, help, &|leader| leader.is_connected().into());
    let help = "Moving average of a partition leader's response time.";
    family("beegate_partition_latency_seconds", gauge, help, &|leader| leader.latency_ms / 1e3);
    let help = "Whether round robin skips a partition.";
    family("beegate_partition_ejected", gauge, help, &|leader| {
        leader.ejected_since.is_some().into()
    });
    let mut counter = |name, help, count: fn(&LeaderStatus) -> u64| {
        family(name, Kind::Counter, help, &|leader| count(leader) as f64);
    };
    let help = "Times that a partition's adaptive limit was lowered.";
    counter("beegate_partition_limit_lowered_total", help, |leader| leader.concurrency.lowered);
    let help = "Commands refused by a partition's adaptive limit.";
    counter("beegate_partition_throttled_total", help, |leader| leader.concurrency.refused);
    let help = "Commands that timed out.";
    counter("beegate_partition_timeouts_total", help, |leader| leader.timeouts);
    let help = "Responses that arrived after their request was abandoned.";
    counter("beegate_partition_late_replies_total", help, |leader| leader.late_replies);
    let help = "Connections made to a partition's leader.";
    counter("beegate_partition_connects_total", help, |leader| leader.connects);
    let help = "Lost connections and failed attempts to connect to a partition's leader.";
    counter("beegate_partition_losses_total", help, |leader| leader.losses);
    let help = "Times that a leader stopped responding.";
    counter("beegate_partition_ejections_total", help, |leader| leader.ejections);
    let help = "Probes of a leader that was slow to respond, or ejected.";
    counter("beegate_partition_probes_total", help, |leader| leader.probes);
}

/// The totals of a physical tenant. They are zero until its actors have started.
fn status_of<Status: Default + 'static>(gateway: &Gateway, tenant: Option<&str>) -> Status {
    let mut actors = gateway.statuses::<Status>().into_iter();
    let actor = actors.find(|actor| actor.physical_tenant() == tenant);
    actor.map(|actor| actor.observed).unwrap_or_default()
}

fn polls(status: &PollStatus, out: &mut Exposition) {
    for (name, kind, help, value) in [
        ("beegate_polls_open", Kind::Gauge, "Open ActivateJobs calls.", status.open),
        ("beegate_polls_total", Kind::Counter, "ActivateJobs calls.", status.polls),
        (
            "beegate_poll_requests_total",
            Kind::Counter,
            "Job activation requests sent to partitions.",
            status.requests,
        ),
        (
            "beegate_poll_notifications_total",
            Kind::Counter,
            "Notifications of available jobs from brokers.",
            status.notifications,
        ),
        (
            "beegate_jobs_delivered_total",
            Kind::Counter,
            "Jobs delivered by ActivateJobs calls.",
            status.jobs_delivered,
        ),
    ] {
        out.family(name, kind, help);
        out.sample(&[], value);
    }
}

fn streams(status: &StreamsStatus, out: &mut Exposition) {
    for (name, help, value) in [
        ("zeebe_gateway_job_stream_servers", "Brokers that streams register with.", status.brokers),
        ("zeebe_gateway_job_stream_clients", "Open job streams of clients.", status.clients),
        ("zeebe_gateway_job_stream_streams", "Job streams registered at brokers.", status.streams),
    ] {
        out.gauge(name, help, value);
    }
    let help = "Jobs pushed by brokers, by result.";
    out.family("zeebe_gateway_job_stream_push_total", Kind::Counter, help);
    out.sample(&[("status", "success")], status.accepted);
    out.sample(&[("status", "failure")], status.refused);
    let help = "Pushed jobs that were refused, by reason.";
    out.family("zeebe_gateway_job_stream_push_fail_try_total", Kind::Counter, help);
    let blocked = status.refused.saturating_sub(status.refused_unknown);
    out.sample(&[("code", "BLOCKED")], blocked);
    out.sample(&[("code", "NOT_FOUND")], status.refused_unknown);
}

/// Cluster size, members, and each broker's role in each partition (monitoring §4).
fn cluster(view: &ClusterView, out: &mut Exposition) {
    let help = "The partition role of the broker. 0 = Follower, 3 = Leader.";
    out.family("zeebe_gateway_topology_partition_roles", Kind::Gauge, help);
    for broker in &view.brokers {
        for replica in &broker.replicas {
            let role = match replica.role {
                PartitionRole::Leader => 3,
                PartitionRole::Follower => 0,
                PartitionRole::Inactive | PartitionRole::Unknown(_) => continue,
            };
            let partition = replica.partition.to_string();
            let broker = broker.id.to_string();
            out.sample(&[("partition", &partition), ("broker", &broker)], role);
        }
    }
    let help = "Incarnation number of each member of the cluster.";
    out.family("zeebe_smp_members_incarnation_number", Kind::Gauge, help);
    for member in &view.members {
        out.sample(&[("memberId", &member.id.to_string())], member.incarnation);
    }
    out.gauge("beegate_cluster_size", "Brokers in the cluster; -1 until known.", view.cluster_size);
    out.gauge("beegate_brokers", "Known brokers.", view.brokers.len());
    out.gauge("beegate_partitions", "Known partitions.", view.partitions.len());
    let with_leader = view.partitions.iter().filter(|p| p.leader.is_some()).count();
    out.gauge("beegate_partitions_with_leader", "Partitions whose leader is known.", with_leader);
}

/// The cluster configuration and its pending change (monitoring §4). Like the JVM gateway, exports
/// nothing until a configuration has arrived.
fn configuration(view: &ClusterView, out: &mut Exposition) {
    let Some(configuration) = view.configuration else { return };
    let help = "Version of the cluster configuration.";
    out.gauge("zeebe_cluster_topology_version", help, configuration.version);
    let help = "Id of the pending cluster change; 0 if there is none.";
    out.gauge("zeebe_cluster_changes_id", help, configuration.change);
    let help = "Version of the pending cluster change; 0 if there is none.";
    out.gauge("zeebe_cluster_changes_version", help, configuration.change_version);
    let help = "Remaining operations of the pending cluster change.";
    out.gauge("zeebe_cluster_changes_operations_pending", help, configuration.pending);
    let help = "Completed operations of the pending cluster change.";
    out.gauge("zeebe_cluster_changes_operations_completed", help, configuration.completed);
    const STATUS: &str = "zeebe_cluster_changes_status";
    out.family(STATUS, Kind::Gauge, "1 for the current status of the cluster change.");
    for (status, name) in [
        (ChangeStatus::InProgress, "IN_PROGRESS"),
        (ChangeStatus::Completed, "COMPLETED"),
        (ChangeStatus::Failed, "FAILED"),
        (ChangeStatus::Cancelled, "CANCELLED"),
    ] {
        out.sample(&[(STATUS, name)], u8::from(configuration.status == status));
    }
}

/// Counters of the membership protocol.
fn gossip(counts: GossipCounts, out: &mut Exposition) {
    for (name, help, count) in [
        (
            "beegate_gossip_probes_failed_total",
            "Probes of members that failed.",
            counts.probes_failed,
        ),
        (
            "beegate_gossip_suspicions_total",
            "Times that this gateway began to suspect a member.",
            counts.suspicions,
        ),
        ("beegate_gossip_deaths_total", "Members that this gateway declared dead.", counts.deaths),
        (
            "beegate_gossip_refutations_total",
            "Times that this member refuted a suspicion.",
            counts.own_refutations,
        ),
        (
            "beegate_gossip_refused_total",
            "Member updates refused because of a limit.",
            counts.members_refused,
        ),
    ] {
        out.counter(name, help, count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_metric_of_a_partition_is_the_sum_of_its_own_field() {
        let mut sum = LeaderStatus::default();
        let fields = [
            ("in_flight", &mut sum.in_flight),
            ("pending", &mut sum.waiting_for_connection),
            ("limit_lowered_total", &mut sum.concurrency.lowered),
            ("throttled_total", &mut sum.concurrency.refused),
            ("timeouts_total", &mut sum.timeouts),
            ("late_replies_total", &mut sum.late_replies),
            ("connects_total", &mut sum.connects),
            ("losses_total", &mut sum.losses),
        ];
        let mut expected =
            vec![("ejections_total", 21), ("probes_total", 23), ("latency_seconds", 25)];
        for (value, (name, field)) in (1..).zip(fields) {
            *field = value;
            expected.push((name, 2 * value));
        }
        sum.concurrency.limit = 60;
        expected.push(("limit", 100));
        // All threads share these two counts.
        (sum.ejections, sum.probes) = (21, 23);
        (sum.abandoned, sum.bursts, sum.received, sum.unknown_replies) = (31, 32, 33, 34);
        sum.add(&LeaderStatus { latency_ms: 25_000.0, ..sum.clone() });
        assert_eq!(
            [sum.abandoned, sum.bursts, sum.received, sum.unknown_replies],
            [62, 64, 66, 68]
        );
        let mut out = Exposition::default();
        partitions(&[(3, sum)].into(), 100, &mut out);
        let text = out.finish();
        for (name, value) in expected {
            let sample = format!("beegate_partition_{name}{{partition=\"3\"}} {value}");
            assert!(text.lines().any(|line| line.trim_end_matches(".0") == sample), "{sample}");
        }
    }
}
