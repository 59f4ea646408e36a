//! Messages between partitions.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::definitions::Definition;
use super::messages::{Address, SubscriptionId};
use super::resources::Resource;
use beegate_model::Key;
use beegate_wire::record::Document;

/// One message between partitions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum PartitionMessage {
    /// A command to execute.
    Command {
        /// Its sequence number on the channel to this receiver.
        sequence: u64,
        /// The command.
        command: RemoteCommand,
    },
    /// All commands up to this number were executed.
    Acknowledge {
        /// The sequence number of the last executed command.
        through: u64,
    },
}

/// A command from one partition to another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RemoteCommand {
    /// Add deployed definitions.
    AddDefinitions(#[serde(with = "super::stored_definition::all_in_full")] Vec<Arc<Definition>>),
    /// Add deployed DMN resources and forms.
    AddResources(Vec<Arc<Resource>>),
    /// Delete a DMN resource or a form.
    DeleteResource(Key),
    /// Delete a definition.
    DeleteDefinition(Key),
    /// Trigger all subscriptions to a signal.
    Broadcast(Box<BroadcastCommand>),
    /// Report whether instances of a definition are running.
    #[serde(rename = "AskIfRunning")]
    QueryRunning {
        /// The deletion that depends on it.
        deletion: Key,
        /// The definition.
        definition: Key,
    },
    /// The response to [`RemoteCommand::QueryRunning`].
    #[serde(rename = "TellIfRunning")]
    ReportRunning {
        /// The deletion.
        deletion: Key,
        /// Whether any instance is running.
        running: bool,
    },
    /// Open a subscription for an element instance of the sender.
    Subscribe(Box<SubscribeCommand>),
    /// Close a subscription.
    Unsubscribe(SubscriptionId),
    /// Update a subscription whose process instance was migrated.
    MigrateSubscription {
        /// The subscription.
        id: SubscriptionId,
        /// The target process.
        process_id: Arc<str>,
        /// Whether the target event interrupts.
        interrupting: bool,
    },
    /// A message for an element instance of the receiver.
    Correlate(Box<CorrelateCommand>),
    /// The element instance accepted the message.
    Correlated {
        /// The subscription.
        id: SubscriptionId,
        /// The message.
        message: Key,
    },
    /// The element instance no longer waits for the message.
    NotCorrelated {
        /// The subscription.
        id: SubscriptionId,
        /// The message.
        message: Key,
        /// The process that may have another instance for it.
        process_id: Arc<str>,
    },
    /// The process instance is suspended, so pause the subscription.
    #[serde(rename = "NotNow")]
    PauseSubscription {
        /// The subscription.
        id: SubscriptionId,
        /// The message.
        message: Key,
        /// The process that may have another instance for it.
        process_id: Arc<str>,
    },
    /// Resume a paused subscription.
    #[serde(rename = "ListenAgain")]
    ResumeSubscription(SubscriptionId),
}

/// Content of [`RemoteCommand::Broadcast`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BroadcastCommand {
    /// The tenant.
    pub tenant: Arc<str>,
    /// The signal's name.
    pub name: Arc<str>,
    /// The signal's variables.
    #[serde(with = "super::stored_values::document")]
    pub variables: Document,
    /// The ids of the processes that the sender may start; `None` for all.
    #[serde(default)]
    pub may_start: Option<Vec<String>>,
    /// The ids of the processes whose instances the sender may update; `None` for all.
    #[serde(default)]
    pub may_update: Option<Vec<String>>,
}

/// Content of [`RemoteCommand::Subscribe`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SubscribeCommand {
    /// The subscription's id.
    pub id: SubscriptionId,
    /// The address of the message.
    pub address: Address,
    /// The waiting process instance.
    pub process_instance: Key,
    /// Its process.
    pub process_id: Arc<str>,
    /// Whether the first message ends the wait.
    pub interrupting: bool,
    /// The business id of the process instance; `None` if an earlier release stored the command.
    #[serde(default)]
    pub business_id: Option<Box<str>>,
}

/// Content of [`RemoteCommand::Correlate`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CorrelateCommand {
    /// The subscription.
    pub id: SubscriptionId,
    /// The message.
    pub message: Key,
    /// The receiving process.
    pub process_id: Arc<str>,
    /// The message's variables.
    #[serde(with = "super::stored_values::document")]
    pub variables: Document,
}
