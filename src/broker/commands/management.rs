//! `query-api-P`, `admin-api-P` and `backup-api-P` (command-api §1.2, §8).
//!
//! The embedded broker has no backup store and refuses backups like a JVM broker without one; it
//! cannot ban instances.

use std::sync::Arc;

use bytes::Bytes;
use serde::Deserialize;

use super::command_api::Refusal;
use crate::cluster::Node;
use crate::export::CurrentMode;
use crate::partition::Partition;
use crate::reply;
use beegate_model::management::ExportingMode;
use beegate_model::{AdminRequestType, ErrorCode, event};
use beegate_net::{Handler, Message, Responder};
use beegate_wire::sbe::admin::{AdminRequest, AdminResponse};
use beegate_wire::sbe::backup::BackupRequest;
use beegate_wire::sbe::{ExecuteQueryRequest, Header, Message as SbeMessage};

const NO_BACKUP_STORE: &str = "Cannot process backup requests. No backup store is configured. To \
    use this feature, configure backup in broker configuration.";

/// The three management subjects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `query-api-P`.
    Query,
    /// `admin-api-P`.
    Admin,
    /// `backup-api-P`.
    Backup,
}

/// The flow control settings (command-api §8). Fields of other algorithms are ignored.
#[derive(Deserialize)]
struct FlowControl {
    request: Option<RequestLimit>,
    write: Option<WriteLimit>,
}

#[derive(Deserialize)]
struct RequestLimit {
    enabled: bool,
    algorithm: String,
    fixed: Fixed,
}

#[derive(Deserialize)]
struct Fixed {
    limit: usize,
}

#[derive(Deserialize)]
struct WriteLimit {
    enabled: bool,
}

/// Handles the management requests of one partition.
#[derive(Debug)]
pub struct Management {
    /// The subject.
    pub kind: Kind,
    /// The target partition.
    pub partition: Partition,
    /// This broker.
    pub node: Arc<Node>,
    /// The mode of its exporters.
    pub exporting: Arc<CurrentMode>,
}

impl Handler for Management {
    fn handle(&self, message: Message, responder: Responder) {
        let response = match self.kind {
            Kind::Query => query(&message.payload),
            Kind::Admin => self.admin(&message.payload),
            Kind::Backup => backup(&message.payload),
        };
        responder.reply(response.unwrap_or_else(|refusal| refusal.to_bytes()));
    }
}

impl Management {
    fn admin(&self, payload: &Bytes) -> Result<Bytes, Refusal> {
        let request: AdminRequest = read(payload)?;
        let payload = match request.kind {
            AdminRequestType::StepDownIfNotPrimary => self.step_down(),
            AdminRequestType::PauseExporting => self.set_exporting(ExportingMode::Paused),
            AdminRequestType::ResumeExporting => self.set_exporting(ExportingMode::Resumed),
            AdminRequestType::SoftPauseExporting => self.set_exporting(ExportingMode::SoftPaused),
            AdminRequestType::GetFlowControl => self.flow_control(),
            AdminRequestType::BanInstance => {
                return Err(Refusal::unsupported("The embedded broker cannot ban instances"));
            }
            AdminRequestType::SetFlowControl => self.limit_requests(&request.payload)?,
            AdminRequestType::Unknown(_) => return Err(unknown_admin_type()),
        };
        Ok(reply::encode(&AdminResponse { payload }))
    }

    /// Returns the partition to its primary broker.
    fn step_down(&self) -> Bytes {
        let id = self.partition.id();
        let leadership = &self.node.leadership;
        let primary = leadership.primary(id);
        if primary != leadership.node()
            && let Err(problem) = self.node.hand_over(id, primary)
        {
            event!(Info, "partition_kept", partition = id, cause = quoted(problem));
        }
        Bytes::new()
    }

    fn set_exporting(&self, mode: ExportingMode) -> Bytes {
        self.exporting.set(mode);
        event!(Info, "exporting_mode_set", mode = self.exporting.name());
        Bytes::new()
    }

    /// Sets a fixed limit of queued commands, or restores the default.
    fn limit_requests(&self, payload: &Bytes) -> Result<Bytes, Refusal> {
        let settings: FlowControl = serde_json::from_slice(payload).map_err(Refusal::unreadable)?;
        if settings.write.is_some_and(|write| write.enabled) {
            return Err(Refusal::unsupported("The embedded broker has no limit for writing"));
        }
        match settings.request {
            None => {}
            Some(limit) if !limit.enabled => self.partition.limit_commands(None),
            Some(limit) if limit.algorithm == "FIXED" => {
                self.partition.limit_commands(Some(limit.fixed.limit));
            }
            Some(_) => {
                let message = "The embedded broker limits requests by the algorithm FIXED only";
                return Err(Refusal::unsupported(message));
            }
        }
        Ok(Bytes::new())
    }

    fn flow_control(&self) -> Bytes {
        let json = serde_json::json!({
            "requestLimiter": {
                "limit": self.partition.command_limit(),
                "inflight": self.partition.queued_commands(),
            },
            "writeRateLimit": null,
        });
        Bytes::from(json.to_string())
    }
}

fn query(payload: &Bytes) -> Result<Bytes, Refusal> {
    let _: ExecuteQueryRequest = read(payload)?;
    // Like a JVM broker's default.
    Err(Refusal::unsupported("Failed to handle query as the query API is disabled"))
}

fn backup(payload: &Bytes) -> Result<Bytes, Refusal> {
    let _: BackupRequest = read(payload)?;
    Err(Refusal::unsupported(NO_BACKUP_STORE))
}

fn read<M: SbeMessage>(payload: &Bytes) -> Result<M, Refusal> {
    let header = Header::decode(payload)?;
    if header.template_id != M::TEMPLATE {
        return Err(Refusal::template(M::TEMPLATE, header.template_id));
    }
    Ok(M::decode(payload)?)
}

fn unknown_admin_type() -> Refusal {
    let message = "Expected to handle only messages of type [STEP_DOWN_IF_NOT_PRIMARY, \
        PAUSE_EXPORTING, RESUME_EXPORTING, BAN_INSTANCE, SOFT_PAUSE_EXPORTING, SET_FLOW_CONTROL, \
        GET_FLOW_CONTROL], but received one of type 'SBE_UNKNOWN'";
    Refusal { code: ErrorCode::UnsupportedMessage, message: message.to_owned() }
}
