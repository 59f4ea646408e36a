//! Steps: the units of pending work, which a transaction executes one by one.

use serde::{Deserialize, Serialize};

use super::conditions::ConditionWait;
use super::messages::SubscriptionId;
use super::remote_command::RemoteCommand;
use super::variables::Entries;
use beegate_bpmn::{ElementIndex, FlowIndex};
use beegate_model::{Key, PartitionId};

/// A pending piece of execution. If its target no longer exists when it runs, it does nothing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Step {
    /// Activate an element in a scope.
    Activate {
        /// The element.
        element: ElementIndex,
        /// The scope's key.
        scope: Key,
        /// The flows whose tokens arrive.
        consumed: Vec<FlowIndex>,
    },
    /// Activate a joining inclusive gateway if no further token can arrive.
    Join {
        /// The gateway.
        element: ElementIndex,
        /// The scope's key.
        scope: Key,
    },
    /// Trigger an event if its condition is true.
    CheckCondition {
        /// The subscription.
        wait: Box<ConditionWait>,
    },
    /// Prepare an activating element, after an incident or a listener.
    Prepare {
        /// Its key.
        key: Key,
    },
    /// Complete an active element.
    Complete {
        /// Its key.
        key: Key,
    },
    /// Finish a completing element, after an incident or a listener.
    #[serde(rename = "HandOver")]
    Finish {
        /// Its key.
        key: Key,
    },
    /// Activate the next inner instance of a multi-instance activity.
    Iterate {
        /// The key of its body.
        key: Key,
    },
    /// The same as [`Step::CompleteWith`]. Only data stored by 0.2.0 or earlier has it.
    Return {
        /// The key of the call activity.
        key: Key,
        /// The variables of the process.
        #[serde(with = "super::stored_values")]
        variables: Entries,
    },
    /// Check whether a scope can complete.
    CheckScope {
        /// Its key.
        key: Key,
    },
    /// Terminate an element.
    Terminate {
        /// Its key.
        key: Key,
    },
    /// Execute a remote command that this partition sent to itself.
    Execute(Box<RemoteCommand>),
    /// Offer an activatable job to workers.
    Offer {
        /// Its key.
        key: Key,
    },
    /// Resume a message subscription that was paused during a suspension.
    #[serde(rename = "ListenAgain")]
    ResumeSubscription {
        /// The partition with the subscription.
        to: PartitionId,
        /// The subscription.
        id: SubscriptionId,
    },
    /// Complete a script task, a business rule task or a call activity. Parallel tasks are evaluated
    /// before that, so they do not see each other's results.
    CompleteWith {
        /// The element instance.
        key: Key,
        /// Its result.
        #[serde(with = "super::stored_values")]
        variables: Entries,
    },
    /// Release more throttled steps. Those before it may have sent nothing, so that no
    /// acknowledgment would follow.
    Release,
}
