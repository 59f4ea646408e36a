//! `grpc.health.v1.Health` for the process as a whole (gateway-behaviour §10).

use std::pin::Pin;
use std::time::Duration;

use tokio::sync::watch;
use tokio_stream::wrappers::WatchStream;
use tokio_stream::{Stream, StreamExt as _};
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::Health;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

use beegate_auth::Authenticator;
use beegate_model::text::shortened;

/// The service names that clients can check.
const SERVICES: [&str; 2] = ["", "gateway_protocol.Gateway"];

/// Responds to health checks.
#[derive(Clone, Debug)]
pub struct HealthService {
    serving: watch::Receiver<bool>,
    cut_off: watch::Receiver<bool>,
    lacks_mode: watch::Receiver<bool>,
    authenticator: Option<Authenticator>,
}

impl HealthService {
    /// A service that reports `serving`, unless the gateway is cut off, lacks an authentication
    /// mode for its brokers, or has never been able to check credentials.
    pub fn new(
        serving: watch::Receiver<bool>,
        cut_off: watch::Receiver<bool>,
        lacks_mode: watch::Receiver<bool>,
        authenticator: Option<Authenticator>,
    ) -> Self {
        Self { serving, cut_off, lacks_mode, authenticator }
    }

    fn refuses_everybody(&self) -> bool {
        self.authenticator.as_ref().is_some_and(|it| it.obstacle().is_some())
    }

    fn response(&self) -> HealthCheckResponse {
        let serving = *self.serving.borrow()
            && !*self.cut_off.borrow()
            && !*self.lacks_mode.borrow()
            && !self.refuses_everybody();
        let status = if serving { ServingStatus::Serving } else { ServingStatus::NotServing };
        HealthCheckResponse { status: status.into() }
    }
}

#[tonic::async_trait]
impl Health for HealthService {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        let service = request.into_inner().service;
        if !SERVICES.contains(&service.as_str()) {
            return Err(Status::not_found(format!("unknown service {}", shortened(&service))));
        }
        Ok(Response::new(self.response()))
    }

    type WatchStream = Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

    /// Streams the status and its changes. The stream for an unknown service stays open, as the
    /// protocol requires.
    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let service = request.into_inner().service;
        if !SERVICES.contains(&service.as_str()) {
            let unknown = HealthCheckResponse { status: ServingStatus::ServiceUnknown.into() };
            let stream = tokio_stream::once(Ok(unknown)).chain(tokio_stream::pending());
            return Ok(Response::new(Box::pin(stream)));
        }
        let changes = WatchStream::new(self.serving.clone())
            .merge(WatchStream::new(self.cut_off.clone()))
            .merge(WatchStream::new(self.lacks_mode.clone()));
        // The authenticator announces no changes, so it is asked until it works.
        let waiting = self.clone();
        let works = futures::stream::once(async move {
            while waiting.refuses_everybody() {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            true
        });
        let this = self.clone();
        let mut last = None;
        let responses = changes.merge(works).map(move |_| this.response());
        let distinct = responses.filter(move |next| last.replace(next.status) != Some(next.status));
        Ok(Response::new(Box::pin(distinct.map(Ok))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_gateway_does_not_serve_while_it_is_cut_off_or_lacks_a_mode() {
        let serving = watch::Sender::new(true);
        let cut_off = watch::Sender::new(false);
        let lacks_mode = watch::Sender::new(false);
        let service = HealthService::new(
            serving.subscribe(),
            cut_off.subscribe(),
            lacks_mode.subscribe(),
            None,
        );
        let request = || Request::new(HealthCheckRequest::default());
        for cause in [&cut_off, &lacks_mode] {
            let mut changes = service.watch(request()).await.unwrap().into_inner();
            for applies in [false, true, false] {
                cause.send_replace(applies);
                let checked = service.check(request()).await.unwrap().into_inner();
                assert_eq!(checked.status() == ServingStatus::NotServing, applies);
                assert_eq!(changes.next().await.unwrap().unwrap(), checked);
            }
        }
    }
}
