//! Endpoints: the table rows that map a request to a command, and a reply to a response.

use actix_web::http::Method;

use super::input::Input;
use super::json::Object;
use super::json::items::VariablesOf;
use super::openapi::description::Description;
use super::plain::Plain;
use super::problem::Problem;
use super::request::media::{self, JSON, PLAIN, PROBLEM};
use crate::call::CallKind;
use beegate_actors::gateway::Gateway;
use beegate_model::{AccessOperation, Command, CommandKind, Release, Reply};
use beegate_request_log::Operation;
use beegate_wire::DecodeError;

pub(super) const MULTIPART: &str = "multipart/form-data";
/// The media type of all document content, so that no browser executes it.
pub(super) const OCTETS: &str = "application/octet-stream";

/// One row of the table of endpoints (rest-v2 §5).
#[derive(Debug)]
pub(super) struct Endpoint {
    /// The method.
    pub(super) method: Method,
    /// The path; a segment in braces is the key of the addressed entity.
    pub(super) path: &'static str,
    /// The body that it accepts.
    pub(super) body: Body,
    /// What serves it.
    pub(super) handler: Handler,
    /// Whether it is newer than 8.6.
    pub(super) after_8_6: bool,
    /// Its part in the OpenAPI document; `None` if it is forwarded.
    pub(super) description: Option<Description>,
}

/// The body that an endpoint accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Body {
    /// None; a body is ignored.
    None,
    /// A JSON object.
    Required,
    /// A JSON object, or no body.
    Optional,
    /// Optional from 8.8 on; 8.6 requires the media type of a body that it does not read.
    OptionalSince88,
    /// `multipart/form-data`.
    Multipart,
    /// `multipart/form-data` that is streamed.
    Upload,
    /// Any body; it is forwarded unchanged.
    Any,
}

/// What serves an endpoint.
#[derive(Clone, Copy, Debug)]
pub(super) enum Handler {
    /// Reads the whole body, and runs an action. The gateway itself can call these endpoints.
    Action(Action),
    /// Runs an operation on documents, which streams their content.
    Documents(DocumentAction),
    /// Runs an operation for the web page, as several calls of the REST API.
    Page(PageAction),
    /// Lists the attempts at the jobs of an instance, if the cluster lets the caller read that.
    Attempts,
    /// Returns the OpenAPI document.
    OpenApi,
}

/// What most endpoints do.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    /// Sends a command and responds with its reply, or with 204 if `respond` is `None`.
    Command { kind: CommandKind, translate: Translate, respond: Option<WriteResponse> },
    /// Like `Command`, but responds with 201.
    Create { kind: CommandKind, translate: Translate, respond: WriteResponse },
    /// Like `Command`, but only clients that need the response body of 8.9 get it.
    CommandOf89 { kind: CommandKind, translate: Translate, respond: WriteResponse },
    /// Sends a command whose record is the request.
    Plain(Plain),
    /// Reads the content of a deployed resource: any if `binary`, otherwise only RPA scripts.
    Content { binary: bool },
    /// Sends a command to every partition and responds with 204 when all have executed it. With
    /// `compatibility.exact` only one partition receives it.
    EveryPartition { kind: CommandKind, translate: Translate },
    /// Polls for jobs.
    ActivateJobs,
    /// Returns the topology.
    Topology,
    /// Reports that there is no licence.
    License,
    /// Reports whether any partition has a healthy leader.
    Status,
    /// Reports that for all physical tenants together.
    ClusterStatus,
    /// Describes the caller.
    CurrentUser,
    /// Lists the fleet, and the preferred gateway for each partition.
    Fleet,
    /// Says why the jobs of some types wait.
    JobTypes,
    /// Converts Markdown to HTML for the web page.
    Markdown,
    /// Spells a value as brokers do, for the web page's search.
    Spellings,
    /// Forwards the request to the cluster's REST API.
    Forward { changes: bool },
    /// Always fails as a bad request with this detail, as the JVM gateway does.
    Refuse(&'static str),
}

/// An operation that the web page shares with the commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PageAction {
    Tree,
    PlanMigration,
    PlanRerun,
    Answer,
    Resolve,
}

/// An operation on documents (rest-v2 §5.7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DocumentAction {
    /// Stores one.
    Create,
    /// Stores several.
    CreateBatch,
    /// Reads one.
    Read,
    /// Deletes one.
    Delete,
    /// Creates a link to one.
    Link,
}

/// Validates a request and translates it into a command.
pub(super) type Translate = fn(&Input<'_>) -> Result<Command, Problem>;

/// Writes the fields of the response.
pub(super) type WriteResponse = fn(&Reply, &mut Object<'_>) -> Result<(), DecodeError>;

impl Handler {
    pub(super) const fn plain(plain: Plain) -> Self {
        Self::Action(Action::Plain(plain))
    }
}

impl Action {
    fn kind(&self) -> CallKind {
        match *self {
            Self::Command { kind, .. }
            | Self::Create { kind, .. }
            | Self::CommandOf89 { kind, .. }
            | Self::EveryPartition { kind, .. }
            | Self::Plain(Plain { kind, .. }) => CallKind::Command(kind),
            Self::Content { .. } => CallKind::Command(CommandKind::FetchResource),
            Self::ActivateJobs => CallKind::Jobs,
            Self::Forward { changes } => CallKind::Forwarded { changes },
            Self::Topology
            | Self::License
            | Self::Status
            | Self::ClusterStatus
            | Self::CurrentUser
            | Self::Fleet
            | Self::JobTypes
            | Self::Markdown
            | Self::Spellings
            | Self::Refuse(_) => CallKind::State,
        }
    }
}

impl Endpoint {
    /// The kind of call.
    pub(super) fn kind(&self) -> CallKind {
        match &self.handler {
            Handler::Action(action) => action.kind(),
            Handler::Documents(DocumentAction::Read | DocumentAction::Link) => {
                CallKind::ReadDocument
            }
            Handler::Documents(_) => CallKind::ChangeDocuments,
            // Each of its commands has a log entry of its own.
            Handler::Page(_) | Handler::Attempts => CallKind::Forwarded { changes: false },
            Handler::OpenApi => CallKind::State,
        }
    }

    /// Its command and translation, if it has a function for that and addresses one partition.
    pub(super) fn translation(&self) -> Option<(CommandKind, Translate)> {
        match self.handler {
            Handler::Action(
                Action::Command { kind, translate, .. }
                | Action::Create { kind, translate, .. }
                | Action::CommandOf89 { kind, translate, .. },
            ) => Some((kind, translate)),
            _ => None,
        }
    }

    /// Whether every physical tenant has it, not only the default one.
    pub(super) fn is_per_physical_tenant(&self) -> bool {
        match self.handler {
            Handler::Action(
                Action::Status
                | Action::ClusterStatus
                | Action::Fleet
                | Action::Markdown
                | Action::Spellings,
            ) => false,
            Handler::Action(_) | Handler::Attempts => true,
            Handler::Documents(_) | Handler::Page(_) | Handler::OpenApi => false,
        }
    }

    /// Whether it needs no credentials from 8.8 on.
    pub(super) fn is_public_since_8_8(&self) -> bool {
        matches!(
            self.handler,
            Handler::Action(Action::Status | Action::ClusterStatus | Action::License)
        )
    }

    /// Whether the gateway serves it only because the cluster may be too old to have it.
    pub(super) fn is_missing_in(&self, gateway: &Gateway) -> bool {
        matches!(self.handler, Handler::Action(Action::ClusterStatus))
            && gateway.view().release() < Some(Release::V8_10)
    }

    /// Whether it is forwarded to the cluster's REST API.
    pub(super) fn is_forwarded(&self) -> bool {
        matches!(self.handler, Handler::Action(Action::Forward { .. }))
    }

    /// Its operation in the request log.
    pub(super) fn operation(&'static self) -> Operation {
        let operation = self.kind().operation(self.method.as_str(), self.path);
        // These do more than their kind says.
        let access = match self.handler {
            Handler::Action(Action::Markdown | Action::Spellings) => AccessOperation::Read,
            Handler::Action(Action::Refuse(_))
            | Handler::Page(PageAction::Answer | PageAction::Resolve) => AccessOperation::Operate,
            _ => return operation,
        };
        Operation { access: Some(access), is_exempt: false, ..operation }
    }

    /// Where its body has variables, if the gateway parses it as JSON.
    pub(super) fn variables(&self) -> Option<VariablesOf> {
        self.consumes().filter(|media_type| *media_type == JSON)?;
        Some(match self.handler {
            Handler::Page(PageAction::Answer) => VariablesOf::Answer,
            Handler::Page(_)
            | Handler::Action(Action::JobTypes | Action::Markdown | Action::Spellings) => {
                VariablesOf::None
            }
            _ => VariablesOf::Command,
        })
    }

    /// The media type of its body, if it requires one.
    pub(super) fn consumes(&self) -> Option<&'static str> {
        match self.body {
            Body::None | Body::Any => None,
            Body::Required | Body::Optional | Body::OptionalSince88 => Some(JSON),
            Body::Multipart | Body::Upload => Some(MULTIPART),
        }
    }

    /// Whether it accepts a body of this media type.
    pub(super) fn accepts_type(&self, media_type: &str, is_exact: bool) -> bool {
        match self.body {
            Body::None | Body::Any => true,
            Body::Required | Body::Optional | Body::OptionalSince88 => {
                media::is_json(media_type, is_exact)
            }
            Body::Multipart | Body::Upload => media_type == MULTIPART,
        }
    }

    /// The media types of its responses; empty if it is forwarded.
    pub(super) fn produces(&self) -> &'static [&'static str] {
        match self.handler {
            Handler::Action(
                Action::Topology
                | Action::License
                | Action::Status
                | Action::ClusterStatus
                | Action::CurrentUser,
            )
            | Handler::OpenApi => &[JSON],
            Handler::Action(Action::Forward { .. }) => &[],
            Handler::Action(Action::Content { binary: true }) => &[OCTETS, PROBLEM],
            Handler::Action(Action::Fleet) => &[JSON, PLAIN, PROBLEM],
            Handler::Documents(DocumentAction::Read) => &[OCTETS, JSON, PROBLEM],
            _ => &[JSON, PROBLEM],
        }
    }
}
