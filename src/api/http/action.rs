//! Does what the endpoint of a request says: translate, execute, answer.

use std::net::SocketAddr;
use std::rc::Rc;

use actix_web::body::MessageBody as _;
use actix_web::http::StatusCode;
use actix_web::http::header::{CACHE_CONTROL, HeaderName, HeaderValue};
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use futures::future::join_all;

use super::connection::Connection;
use super::endpoint::{Action, OCTETS, Translate, WriteResponse};
use super::forward;
use super::frontend::Frontend;
use super::input::Input;
use super::jobs_body::JobsBody;
use super::json::{Object, Style, object};
use super::library;
use super::media::{self, Answered};
use super::multipart::Part;
use super::plain::Plain;
use super::problem::Problem;
use super::v2;
use crate::call::{Caller, IDEMPOTENCY_HEADERS, execute, execute_as};
use crate::fleet::FleetQuery;
use beegate_actors::gateway::{Gateway, SessionHandle};
use beegate_config::KeyForm;
use beegate_error::GatewayError;
use beegate_model::{self as model, Command, CommandKind, Key, Route};
use beegate_wire::DecodeError;

static IDEMPOTENCY_KEYS: [HeaderName; 2] = {
    let [standard, older] = IDEMPOTENCY_HEADERS;
    [HeaderName::from_static(standard), HeaderName::from_static(older)]
};

/// What a path names: variables and their texts.
pub(super) type Names = Vec<(&'static str, String)>;

/// A request whose body was read.
pub(super) struct Call<'a> {
    pub(super) request: &'a HttpRequest,
    pub(super) frontend: &'a Frontend,
    pub(super) caller: &'a Caller,
    pub(super) physical_tenant: Option<Gateway>,
    pub(super) action: Action,
    pub(super) key: Key,
    pub(super) named: Names,
    pub(super) body: Bytes,
    pub(super) parts: Vec<Part>,
    pub(super) answered: Answered,
}

/// The connection's session, for calls of this caller to this physical tenant.
pub(super) fn session(
    request: &HttpRequest,
    caller: &Caller,
    physical_tenant: Option<&Gateway>,
) -> Result<SessionHandle, Problem> {
    let connection = request.conn_data::<Connection>();
    let session = connection.map_or(&Err(GatewayError::ShuttingDown), |c| &c.session);
    let session = session.as_ref().map_err(|error| Problem::from(error.clone()))?;
    let session = session.with_caller(caller.name().cloned()).with_expiry(caller.expires());
    Ok(match physical_tenant {
        None => session,
        Some(gateway) => session.via(gateway),
    })
}

impl Call<'_> {
    /// The way to its physical tenant.
    fn gateway(&self) -> &Gateway {
        self.physical_tenant.as_ref().unwrap_or(&self.frontend.gateway)
    }

    /// Reads the request.
    fn read<T>(&self, kind: CommandKind, translate: impl FnOnce(&Input<'_>) -> T) -> T {
        translate(&Input {
            kind,
            key: self.key,
            path: &self.named,
            body: &self.body,
            parts: &self.parts,
            caller: self.caller,
            cluster: &self.gateway().view(),
            id_pattern: &self.frontend.id_pattern,
            exact: self.frontend.exact,
        })
    }

    fn style(&self) -> Style {
        let members = library::members(self.request.headers(), self.frontend.exact);
        Style { keys: self.answered.keys, members }
    }

    /// An answer in JSON.
    fn json(
        &self,
        members: impl FnOnce(&mut Object<'_>) -> Result<(), DecodeError>,
    ) -> Result<HttpResponse, Problem> {
        let mut body = String::with_capacity(256);
        object(&mut body, self.style(), members)?;
        Ok(HttpResponse::Ok().content_type(self.answered.media_type).body(body))
    }

    fn session(&self) -> Result<SessionHandle, Problem> {
        session(self.request, self.caller, self.physical_tenant.as_ref())
    }

    pub(super) async fn run(self) -> Result<HttpResponse, Problem> {
        match self.action {
            Action::Command { kind, translate, respond: answer } => {
                self.command(kind, translate, answer).await
            }
            Action::Create { kind, translate, respond } => {
                let mut response = self.command(kind, translate, Some(respond)).await?;
                *response.status_mut() = StatusCode::CREATED;
                Ok(response)
            }
            Action::CommandOf89 { kind, translate, respond: answer } => {
                let newer = self.answered.keys == KeyForm::String;
                let needed = library::needs_content_of_8_9(self.request.headers(), newer);
                let wanted = needed && !self.frontend.exact;
                self.command(kind, translate, wanted.then_some(answer)).await
            }
            Action::Plain(plain) => self.plain(plain).await,
            Action::Content { binary } => self.content(binary).await,
            Action::EveryPartition { kind, translate } => {
                self.everywhere(self.read(kind, translate)?).await?;
                Ok(HttpResponse::NoContent().finish())
            }
            Action::ActivateJobs => self.activate_jobs().await,
            Action::Documents(_) => Err(Problem::bad_request("Failed to read request")),
            Action::Topology => {
                let (peer, cluster) = (self.peer(), self.gateway().view());
                let view = self.frontend.fleet.topology(model::Frontend::Rest, peer, &cluster);
                self.json(|members| v2::topology::topology(&view, self.frontend.exact, members))
            }
            Action::License => self.json(v2::topology::license),
            Action::CurrentUser => {
                self.json(|members| v2::authentication::current_user(members, self.caller))
            }
            Action::Fleet => self.fleet(),
            Action::OpenApi => {
                let document = self.frontend.description.clone();
                Ok(HttpResponse::Ok().content_type(media::JSON).body(document))
            }
            Action::Status => {
                let healthy = v2::topology::any_healthy_leader(&self.gateway().view());
                let mut response = HttpResponse::NoContent();
                if !healthy {
                    response.status(StatusCode::SERVICE_UNAVAILABLE);
                }
                Ok(response.finish())
            }
            Action::Forward { .. } => Err(forward::not_configured()),
            Action::Refuse(detail) => Err(Problem::bad_request(detail)),
        }
    }

    fn peer(&self) -> Option<SocketAddr> {
        self.request.conn_data::<Connection>().and_then(|connection| connection.client.peer)
    }

    fn fleet(&self) -> Result<HttpResponse, Problem> {
        let question = FleetQuery::parse(self.request.query_string());
        let question = question.map_err(Problem::bad_request)?.from(self.peer());
        let fleet = &self.frontend.fleet;
        let plain = match question.format.as_str() {
            "plain" => true,
            "json" => false,
            _ => media::prefers_plain(self.request.headers()),
        };
        let mut response = HttpResponse::Ok();
        response.insert_header((CACHE_CONTROL, "no-store"));
        Ok(match plain {
            true => response.content_type(media::PLAIN).body(fleet.plain(&question)),
            false => response.json(fleet.respond(&question)),
        })
    }

    async fn command(
        &self,
        kind: CommandKind,
        translate: Translate,
        answer: Option<WriteResponse>,
    ) -> Result<HttpResponse, Problem> {
        let command = self.read(kind, translate)?;
        let key = IDEMPOTENCY_KEYS.iter().find_map(|name| self.request.headers().get(name));
        let reply = execute_as(&self.session()?, command, key.map(HeaderValue::as_bytes)).await?;
        match answer {
            Some(answer) => self.json(|members| answer(&reply, members)),
            None => Ok(HttpResponse::NoContent().finish()),
        }
    }

    async fn plain(&self, plain: Plain) -> Result<HttpResponse, Problem> {
        let command = self.read(plain.kind, |input| plain.translate(input))?;
        let reply = execute(&self.session()?, command).await?;
        let Some((status, members)) = plain.response else {
            return Ok(HttpResponse::NoContent().finish());
        };
        let mut response = self.json(|out| Plain::write(members, &reply, out))?;
        *response.status_mut() = status;
        Ok(response)
    }

    /// What is in a deployed resource. As JSON there are only scripts of robots (RPA).
    async fn content(&self, binary: bool) -> Result<HttpResponse, Problem> {
        let command = self.read(CommandKind::FetchResource, |input| {
            input.raw(Route::Key(self.key), self.key, v2::resources::fetch(self.key))
        });
        let reply = execute(&self.session()?, command).await?;
        let (name, content) = v2::resources::content(&reply)?;
        let media_type = match (binary, name.ends_with(".rpa")) {
            (true, _) => OCTETS,
            (false, true) => media::JSON,
            (false, false) => {
                let detail = format!("The resource '{name}' is no RPA script");
                return Err(Problem::new(StatusCode::NOT_ACCEPTABLE, "Not Acceptable", detail));
            }
        };
        Ok(HttpResponse::Ok().content_type(media_type).body(content))
    }

    /// Has every partition do the same. Exactly as in 8.6 one of them does it.
    async fn everywhere(&self, command: Command) -> Result<(), Problem> {
        let view = self.gateway().view();
        if self.frontend.exact || view.partitions.is_empty() {
            execute(&self.session()?, command).await?;
            return Ok(());
        }
        let session = self.session()?;
        let commands = view.partitions.iter().map(|partition| {
            let route = Route::Partition(partition.id);
            execute(&session, Command { route, ..command.clone() })
        });
        // All are tried, whatever becomes of the others.
        for outcome in join_all(commands).await {
            outcome?;
        }
        Ok(())
    }

    /// Collects the jobs of one poll. The JVM gateway cuts every answer off after 30 s; here a
    /// poll lasts as long as it asks for, or until the answer has `grpc.max_message_size` of jobs.
    /// Jobs that come after that are given back.
    async fn activate_jobs(self) -> Result<HttpResponse, Problem> {
        let poll = self.read(CommandKind::ActivateJobs, v2::jobs::activation)?;
        let mut coming = self.session()?.activate_jobs(poll).end_when(self.caller.revoked());
        let (mut deliveries, mut room) = (Vec::new(), self.frontend.jobs_max);
        let last_word = self.request.conn_data::<Connection>().map(|c| Rc::clone(&c.half_close));
        let last_word = last_word.unwrap_or_default();
        let may_wait = last_word.is_supported(self.request.version());
        while room > 0 {
            let delivery = tokio::select! {
                biased;
                () = last_word.eof(), if !may_wait => break,
                delivery = coming.next() => delivery,
            };
            let Some(delivery) = delivery else { break };
            match delivery {
                Ok(mut delivery) => {
                    for job in &delivery.jobs {
                        room = room.saturating_sub(job.record.variables.as_msgpack().len());
                    }
                    // The answer is written when the poll is complete, which waits for this.
                    if room > 0 {
                        delivery.take();
                    }
                    deliveries.push(delivery);
                }
                // Jobs that are here already are worth more to the client than the error.
                Err(error) if deliveries.is_empty() => return Err(error.into()),
                Err(error) => log::debug!("event=poll_ended_early error={error:?}"),
            }
        }
        drop(coming);
        // Nobody is there any more, or nobody can know it, so no job is risked.
        if last_word.is_eof() && !may_wait {
            deliveries.clear();
        }
        let tenant = self.gateway().group();
        let mut out = String::new();
        object(&mut out, self.style(), |members| {
            members.array("jobs", |jobs| {
                let mut all = deliveries.iter().flat_map(|delivery| &delivery.jobs);
                all.try_for_each(|job| v2::jobs::activated(jobs, job, tenant))
            })
        })?;
        let media_type = self.answered.media_type;
        let body = JobsBody::new(out, deliveries, self.request.version(), last_word).boxed();
        Ok(HttpResponse::Ok().content_type(media_type).body(body))
    }
}
