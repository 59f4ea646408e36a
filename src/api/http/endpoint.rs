//! What an endpoint is: a row that says how a request becomes a command and a reply an answer.

use actix_web::http::Method;

use super::input::Input;
use super::json::Object;
use super::media::{self, JSON, PLAIN, PROBLEM};
use super::plain::Plain;
use super::problem::Problem;
use crate::call::CallKind;
use beegate_model::{Command, CommandKind, Reply};
use beegate_request_log::Operation;
use beegate_wire::DecodeError;

const MULTIPART: &str = "multipart/form-data";
/// What the content of a document is served as, whatever it is: no browser may run it.
pub(super) const OCTETS: &str = "application/octet-stream";

/// One row of the table of endpoints (rest-v2 §5).
#[derive(Debug)]
pub(super) struct Endpoint {
    /// The method.
    pub(super) method: Method,
    /// The path; a segment in braces is the key of the addressed entity.
    pub(super) path: &'static str,
    /// What body it takes.
    pub(super) body: Body,
    /// What it does.
    pub(super) action: Action,
    /// Whether it is newer than 8.6.
    pub(super) newer: bool,
}

/// What body an endpoint takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Body {
    /// None; whatever is there is not read.
    None,
    /// A JSON object.
    Required,
    /// A JSON object, or nothing at all.
    Optional,
    /// The same from 8.8 on; 8.6 demands the media type of a body that it does not read.
    OptionalSince88,
    /// `multipart/form-data`.
    Multipart,
    /// `multipart/form-data` that is read while it comes.
    Upload,
    /// Whatever comes; it is passed on as it is.
    Any,
}

/// What an endpoint does.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    /// Sends a command and answers with its reply; without an answer, with 204.
    Command { kind: CommandKind, translate: Translate, respond: Option<WriteResponse> },
    /// Like `Command`, but responds with 201.
    Create { kind: CommandKind, translate: Translate, respond: WriteResponse },
    /// The same, but only clients that need the content of 8.9 get it.
    CommandOf89 { kind: CommandKind, translate: Translate, respond: WriteResponse },
    /// Sends a command whose record is the request.
    Plain(Plain),
    /// Reads a deployed resource, which is a script in JSON unless whatever it is is wanted.
    Content { binary: bool },
    /// Sends a command to every partition and answers with 204 when all did it. Exactly as in 8.6
    /// only one partition gets it.
    EveryPartition { kind: CommandKind, translate: Translate },
    /// Polls for jobs.
    ActivateJobs,
    /// Something with documents.
    Documents(DocumentAction),
    /// Shows the cluster.
    Topology,
    /// Shows that there is no licence.
    License,
    /// Says whether any partition can work.
    Status,
    /// Says who the caller is.
    CurrentUser,
    /// Shows the fleet, and which gateway is best for which partition.
    Fleet,
    /// Describes all endpoints.
    OpenApi,
    /// Passed on to the cluster's own REST API.
    Forward { changes: bool },
    /// Always fails as a bad request with this detail, as the JVM gateway does.
    Refuse(&'static str),
}

/// What is done with documents (rest-v2 §5.7).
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
    /// Makes a link to one.
    Link,
}

/// Turns a request into a command, or says what is wrong with it.
pub(super) type Translate = fn(&Input<'_>) -> Result<Command, Problem>;

/// Writes the answer's members.
pub(super) type WriteResponse = fn(&Reply, &mut Object<'_>) -> Result<(), DecodeError>;

impl Endpoint {
    /// What it asks for.
    pub(super) fn kind(&self) -> CallKind {
        match self.action {
            Action::Command { kind, .. }
            | Action::Create { kind, .. }
            | Action::CommandOf89 { kind, .. }
            | Action::EveryPartition { kind, .. }
            | Action::Plain(Plain { kind, .. }) => CallKind::Command(kind),
            Action::Content { .. } => CallKind::Command(CommandKind::FetchResource),
            Action::ActivateJobs => CallKind::Jobs,
            Action::Documents(DocumentAction::Read | DocumentAction::Link) => {
                CallKind::ReadDocument
            }
            Action::Documents(_) => CallKind::ChangeDocuments,
            Action::Forward { changes } => CallKind::Forwarded { changes },
            Action::Topology
            | Action::License
            | Action::Status
            | Action::CurrentUser
            | Action::Fleet
            | Action::OpenApi
            | Action::Refuse(_) => CallKind::State,
        }
    }

    /// Whether each physical tenant has it, not the default one alone.
    pub(super) fn is_per_physical_tenant(&self) -> bool {
        let of_default = matches!(
            self.action,
            Action::Documents(_) | Action::Status | Action::Fleet | Action::OpenApi
        );
        !of_default
    }

    /// Whether the cluster's own REST API answers it.
    pub(super) fn is_forwarded(&self) -> bool {
        matches!(self.action, Action::Forward { .. })
    }

    /// What it is in the request log.
    pub(super) fn operation(&'static self) -> Operation {
        self.kind().operation(self.method.as_str(), self.path)
    }

    /// The media type of its body, if it demands one.
    pub(super) fn consumes(&self) -> Option<&'static str> {
        match self.body {
            Body::None | Body::Any => None,
            Body::Required | Body::Optional | Body::OptionalSince88 => Some(JSON),
            Body::Multipart | Body::Upload => Some(MULTIPART),
        }
    }

    /// Whether it takes a body of this media type.
    pub(super) fn accepts_type(&self, media_type: &str, exact: bool) -> bool {
        match self.body {
            Body::None | Body::Any => true,
            Body::Required | Body::Optional | Body::OptionalSince88 => {
                media::is_json(media_type, exact)
            }
            Body::Multipart | Body::Upload => media_type == MULTIPART,
        }
    }

    /// The media types of its answers; none where somebody else decides.
    pub(super) fn produces(&self) -> &'static [&'static str] {
        match self.action {
            Action::Topology
            | Action::License
            | Action::Status
            | Action::CurrentUser
            | Action::OpenApi => &[JSON],
            Action::Forward { .. } => &[],
            Action::Content { binary: true } => &[OCTETS, PROBLEM],
            Action::Fleet => &[JSON, PLAIN, PROBLEM],
            Action::Documents(DocumentAction::Read) => &[OCTETS, JSON, PROBLEM],
            _ => &[JSON, PROBLEM],
        }
    }
}
