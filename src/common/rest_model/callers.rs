//! The response of `/callers` on the admin port.

use serde::{Deserialize, Serialize};

use crate::admin::Member;

#[derive(Debug, Deserialize, Serialize)]
pub struct Callers {
    /// Ordered by caller, tenant and operation.
    pub callers: Vec<Usage>,
    /// The gateways of the fleet. One with an error is missing from the sums.
    #[serde(default)]
    pub gateways: Vec<Member>,
}

/// One caller's requests of one operation and tenant, by their outcome, since a gateway's start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Usage {
    pub caller: String,
    /// Empty if the requests name none.
    pub tenant: String,
    pub operation: String,
    pub ok: u64,
    /// For their credentials or permissions, or by an access rule.
    pub denied: u64,
    /// For another fault of the request.
    pub rejected: u64,
    /// By the gateway or the cluster, also under load or by a quota.
    pub failed: u64,
    /// By the client.
    pub cancelled: u64,
    pub request_bytes: u64,
    pub response_bytes: u64,
}

impl Usage {
    /// Adds the counts of another gateway.
    pub fn add(&mut self, other: &Self) {
        self.ok += other.ok;
        self.denied += other.denied;
        self.rejected += other.rejected;
        self.failed += other.failed;
        self.cancelled += other.cancelled;
        self.request_bytes += other.request_bytes;
        self.response_bytes += other.response_bytes;
    }
}
