//! Warnings about streams that lack jobs.

use beegate_jobs::job_streams::StreamInfo;
use beegate_model::{Millis, Significance, event};

/// Why a stream may not get the jobs that it could.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Warning {
    WithoutBrokers,
    /// It has had no poll since this time.
    BacklogBlocked(Millis),
}

impl Warning {
    pub(super) fn log(self, stream: &StreamInfo<'_>) {
        let StreamInfo { id, params, clients, .. } = stream;
        match self {
            Self::WithoutBrokers => event!(
                Warn as Significance::Reminder,
                "job_stream_without_brokers",
                stream = id,
                type = params.job_type,
                clients
            ),
            Self::BacklogBlocked(_) => event!(
                Warn as Significance::Reminder,
                "job_stream_backlog_blocked",
                type = escaped(&params.job_type),
                worker = escaped(&params.worker),
                limit = stream.limit
            ),
        }
    }
}
