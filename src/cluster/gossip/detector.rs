//! Failure detection state: outstanding requests and the current probe round.

use std::collections::{BTreeMap, BTreeSet};

use super::io::{ReplyToken, RequestToken};
use super::verdicts::Dispute;
use beegate_model::{MemberId, Millis};
use beegate_wire::swim::Address;

/// The purpose of an outgoing request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// A direct probe of the round's target.
    Probe,
    /// A probe of this contact point outside the rounds.
    Search(Address),
    /// A request for the member list of this non-member.
    Check(Address),
    /// A probe of a broker whose id a non-member's list has at another address.
    Witness(Box<Dispute>),
    /// A probe that introduces us to a non-member that was admitted.
    Greeting,
    /// A request to another member to probe the round's target.
    Indirect,
    /// A request for the member list.
    Sync,
    /// The same, outside the schedule.
    ExtraSync,
    /// A probe on behalf of another member.
    Relay {
        /// The request that waits for the outcome.
        reply: ReplyToken,
        /// The member that must respond.
        target: MemberId,
    },
}

/// An outstanding request.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    pub(super) purpose: Purpose,
    deadline: Millis,
}

/// Outstanding requests by token. A request is removed on its response, failure or timeout.
#[derive(Debug, Default)]
pub(super) struct Outstanding {
    requests: BTreeMap<RequestToken, Pending>,
    last: u64,
}

impl Outstanding {
    pub(super) fn open(&mut self, purpose: Purpose, deadline: Millis) -> RequestToken {
        self.last += 1;
        let token = RequestToken(self.last);
        self.requests.insert(token, Pending { purpose, deadline });
        token
    }

    pub(super) fn close(&mut self, token: RequestToken) -> Option<Purpose> {
        self.requests.remove(&token).map(|pending| pending.purpose)
    }

    pub(super) fn overdue(&self, now: Millis) -> Vec<RequestToken> {
        let overdue = self.requests.iter().filter(|(_, pending)| pending.deadline <= now);
        overdue.map(|(token, _)| *token).collect()
    }

    pub(super) fn next_deadline(&self) -> Option<Millis> {
        self.requests.values().map(|pending| pending.deadline).min()
    }

    pub(super) fn relays(&self) -> usize {
        let purposes = self.requests.values().map(|pending| &pending.purpose);
        purposes.filter(|purpose| matches!(purpose, Purpose::Relay { .. })).count()
    }
}

/// A probe round in progress: a direct probe, followed by indirect probes.
#[derive(Debug)]
pub(super) struct Round {
    /// The probed member, or a placeholder id for a contact point.
    pub(super) target: MemberId,
    /// The target's incarnation when it was probed. A newer one clears the target of suspicion.
    pub(super) incarnation: i64,
    /// The target's address, if it is a contact point of unknown id.
    pub(super) contact: Option<Address>,
    /// Indirect probes that have no response yet.
    pub(super) indirect_probes: BTreeSet<RequestToken>,
}
