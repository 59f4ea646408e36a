//! The table of the monitoring port's routes, and who may call each. The port checks no
//! credentials.

use crate::pattern::Pattern::{self, DecodedRest, DecodedSegment, Exact, Rest, Segment};

/// Of the rows that exist in a configuration, the first whose path matches serves a request.
#[rustfmt::skip]
pub(super) static ROUTES: &[Route] = &[
    row(Access::ReadOnly, Exact("/startup"), Endpoint::Startup),
    row(Access::ReadOnly, Exact("/live"), Endpoint::Live),
    row(Access::ReadOnly, Exact("/ready"), Endpoint::Ready),
    row(Access::ReadOnly, Exact("/joined"), Endpoint::Joined),
    row(Access::ReadOnly, Exact("/health"), Endpoint::Health),
    row(Access::ReadOnly, Exact("/metrics"), Endpoint::Metrics),
    row(Access::ReadOnly, DecodedSegment("/job-types/{type}"), Endpoint::OpenJobs),
    row(Access::ReadOnly, Exact("/actuator"), Endpoint::Index),
    row(Access::ReadOnly, Exact("/actuator/info"), Endpoint::Info),
    row(Access::ReadOnly, Exact("/actuator/prometheus"), Endpoint::Metrics),
    row(Access::ReadOnly, Exact("/actuator/health"), Endpoint::Health),
    row(Access::ReadOnly, Rest("/actuator/health/{name}"), Endpoint::HealthGroup),
    row(Access::ReadOnly, Exact("/actuator/jobstreams"), Endpoint::JobStreams),
    row(Access::ReadOnly, Segment("/actuator/jobstreams/{type}"), Endpoint::JobStreamsOfType),
    row(Access::ReadOnly, Exact("/actuator/configprops"), Endpoint::Properties),
    row(Access::ReadOnly, Segment("/actuator/configprops/{prefix}"), Endpoint::Properties),
    row(Access::ReadOnly, Exact("/actuator/loggers"), Endpoint::Loggers),

    row(Access::ChangesWithManagement, DecodedRest("/actuator/loggers/{name}"), Endpoint::Logger),

    row(Access::ChangesIfLocal, Exact("/actuator/clock"), Endpoint::ReadOrResetClock),
    row(Access::ChangesIfLocal, Exact("/actuator/clock/add"), Endpoint::AdvanceClock),
    row(Access::ChangesIfLocal, Exact("/actuator/clock/pin"), Endpoint::PinClock),
    row(Access::OnlyErrors, Segment("/actuator/clock/{other}"), Endpoint::UnknownClockOperation),

    row(Access::OnlyLocalWithBroker, Exact("/actuator/idle"), Endpoint::WaitUntilIdle),
    row(Access::OnlyLocalWithBroker, Exact("/actuator/searches/catch-up"), Endpoint::CatchUp),
    row(Access::OnlyLocalWithBroker, Exact("/actuator/cluster/purge"), Endpoint::Purge),
    row(Access::OnlyLocalWithBroker, Segment("/actuator/cluster/changes/{id}"), Endpoint::PurgeStatus),

    // Scaling, exporters, backups, rebalancing, banning and flow control: see `management::request`.
    row(Access::OnlyWithManagement, Rest("/actuator/…"), Endpoint::Management),
    // Camunda Process Test also reads this after each purge.
    row(Access::OnlyLocalWithBroker, Exact("/actuator/cluster"), Endpoint::ReadConfiguration),
];

/// A row of [`ROUTES`].
pub(super) struct Route {
    pub access: Access,
    pub path: Pattern,
    pub endpoint: Endpoint,
}

/// Who may call a route.
#[derive(Clone, Copy)]
pub(super) enum Access {
    /// Anyone may read. Nothing can be changed.
    ReadOnly,
    /// Anyone may read. With `monitoring.management`, anyone may also change it.
    ChangesWithManagement,
    /// It exists only with `monitoring.management`. Then anyone may read and change it.
    OnlyWithManagement,
    /// With the embedded broker, a caller on this machine may read and change that broker's clock.
    /// Anyone else may only read, and gets the system time.
    ChangesIfLocal,
    /// It exists only with the embedded broker, and only for a caller on this machine.
    OnlyLocalWithBroker,
    /// Anyone may call it, and gets an error that says what is wrong with the request.
    OnlyErrors,
}

impl Access {
    /// Whether the route can change the cluster or the embedded broker.
    pub(super) fn may_change_brokers(self) -> bool {
        matches!(self, Self::OnlyWithManagement | Self::ChangesIfLocal | Self::OnlyLocalWithBroker)
    }
}

/// What a route does.
#[derive(Clone, Copy)]
pub(super) enum Endpoint {
    Startup,
    Live,
    Ready,
    Joined,
    Health,
    HealthGroup,
    Metrics,
    OpenJobs,
    Index,
    Info,
    JobStreams,
    JobStreamsOfType,
    Properties,
    Loggers,
    Logger,
    ReadOrResetClock,
    AdvanceClock,
    PinClock,
    UnknownClockOperation,
    WaitUntilIdle,
    CatchUp,
    Purge,
    PurgeStatus,
    ReadConfiguration,
    Management,
}

impl Endpoint {
    /// Whether it is a probe or has metrics.
    pub(super) fn is_scraped(self) -> bool {
        use Endpoint::*;
        matches!(self, Startup | Live | Ready | Joined | Health | HealthGroup | Metrics | OpenJobs)
    }
}

const fn row(access: Access, path: Pattern, endpoint: Endpoint) -> Route {
    Route { access, path, endpoint }
}
