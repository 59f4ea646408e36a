//! Reads the live events of an embedded broker, or of all brokers of a `beegate dev` cluster.

use std::net::SocketAddr;
use std::time::Duration;

use futures::stream::{self, LocalBoxStream, StreamExt as _};
use http::StatusCode;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;

use super::fault;
use crate::client::{AdminClient, AdminOptions};
use crate::dev_cluster::messages::{Fault, State};
use crate::error::{CallError, root_cause};
use crate::output::warn;
use beegate_config::Loader;

const PATH: &str = "/broker/events";
/// The server sends an empty line at least every ten seconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The longest record, in bytes.
const RECORD_MAX: usize = 64 << 20;
/// The pause before looking for a broker that is down.
const RETRY: Duration = Duration::from_millis(250);

/// Records in the exporters' format. The stream does not end without an error.
pub(super) type Events<'a> = LocalBoxStream<'a, Result<Vec<u8>, CallError>>;

/// Subscribes to the broker behind an admin port; `None` if that has no events.
pub(super) async fn of_broker(client: &AdminClient) -> Result<Option<Events<'static>>, CallError> {
    let address = client.address();
    let response = client.stream(PATH).await?;
    match response.status() {
        StatusCode::OK => {}
        StatusCode::NOT_FOUND => return Ok(None),
        status => return Err(CallError::Failed(format!("{address} returned {status}"))),
    }
    let lines =
        stream::unfold((response.into_body(), Vec::new()), async |(mut body, mut buffer)| {
            Some((next_line(&mut body, &mut buffer).await, (body, buffer)))
        });
    let ended = move |cause| CallError::Failed(format!("the events of {address} ended: {cause}"));
    Ok(Some(lines.map(move |line| line.map_err(&ended)).boxed_local()))
}

async fn next_line(body: &mut Incoming, buffer: &mut Vec<u8>) -> Result<Vec<u8>, String> {
    let mut searched = 0;
    loop {
        while let Some(end) = buffer[searched..].iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = buffer.drain(..=searched + end).collect();
            searched = 0;
            if !line.trim_ascii().is_empty() {
                return Ok(line);
            }
        }
        searched = buffer.len();
        if buffer.len() > RECORD_MAX {
            return Err("an event is too large".to_owned());
        }
        let frame = tokio::time::timeout(IDLE_TIMEOUT, body.frame()).await;
        let frame = frame.map_err(|_| format!("nothing received for {IDLE_TIMEOUT:?}"))?;
        let frame = frame.ok_or("the gateway closed the stream")?;
        let frame = frame.map_err(|error| root_cause(&error))?;
        buffer.extend_from_slice(frame.data_ref().map_or(&[], |data| &data[..]));
    }
}

/// Subscribes to each running broker of a cluster, and to the others when they return.
pub(super) async fn of_cluster<'a>(
    control: SocketAddr,
    options: &'a AdminOptions,
    loader: &'a Loader,
) -> Result<Events<'a>, CallError> {
    // The address comes from a gateway, and decides where the admin token is sent.
    if !control.ip().is_loopback() {
        return Err(CallError::Failed(format!("{control} is not on this machine")));
    }
    let mut brokers = Vec::new();
    for id in 0..fault::apply(&control.to_string(), &Fault::Status).await?.brokers.len() {
        let mut broker = Broker { control, id, options, loader, events: None };
        broker.subscribe().await?;
        let events = stream::unfold(broker, async |mut it| Some((it.next().await, it)));
        brokers.push(events.boxed_local());
    }
    Ok(stream::select_all(brokers).boxed_local())
}

/// The subscription to one broker of a cluster.
struct Broker<'a> {
    control: SocketAddr,
    id: usize,
    options: &'a AdminOptions,
    loader: &'a Loader,
    /// `None` while it is down.
    events: Option<Events<'static>>,
}

impl Broker<'_> {
    async fn subscribe(&mut self) -> Result<(), CallError> {
        let status = fault::apply(&self.control.to_string(), &Fault::Status).await?;
        let running = status.brokers.get(self.id).filter(|it| it.state == State::Running);
        let Some(broker) = running else { return Ok(()) };
        let needs = |key| CallError::Failed(format!("the brokers' events need `{key}`"));
        let admin = broker.urls.admin.as_deref().ok_or_else(|| needs("admin.enabled"))?;
        self.events = match of_broker(&self.options.client_at(admin, self.loader)?).await {
            // A fault has hit it just now.
            Err(CallError::Unreachable { .. } | CallError::Timeout { .. }) => None,
            events => Some(events?.ok_or_else(|| needs("broker.finished_instances"))?),
        };
        Ok(())
    }

    async fn next(&mut self) -> Result<Vec<u8>, CallError> {
        loop {
            if let Some(events) = &mut self.events {
                if let Some(Ok(line)) = events.next().await {
                    return Ok(line);
                }
                warn(format!("lost broker {}; its last events may be missing", self.id));
                self.events = None;
            }
            tokio::time::sleep(RETRY).await;
            self.subscribe().await?;
        }
    }
}
