//! Roles per partition, as the brokers announce them now.

use beegate_model::{BrokerId, Millis, PartitionId, PartitionRole, PartitionView};
use beegate_wire::broker_info::BrokerInfo;

/// The initial period for which a leader is distrusted after it denied leading or became
/// unreachable. It is short, because a leader that only lost a connection is unused for as long.
const DOUBT: Millis = Millis(250);
/// How many times the period doubles when it expires without an update and the doubt recurs.
const DOUBT_DOUBLINGS: u32 = 3;

const FROM_GOSSIP: &str = "gossip";
const FROM_REPLY: &str = "reply";
const AFTER_DOUBT: &str = "gossip, doubt ended";
const DOUBTED: &str = "doubted";
const NEVER: &str = "never seen";

#[derive(Clone, Debug)]
struct Partition {
    id: PartitionId,
    leader: Option<BrokerId>,
    /// The brokers that claim to lead, each with its term, in the order of their announcements.
    claims: Vec<(BrokerId, i64)>,
    /// The broker that leads in `term`, or that did.
    elected: Option<BrokerId>,
    /// The leader that is currently distrusted, and until when.
    doubted: Option<(BrokerId, Millis)>,
    /// Consecutive doubts about this leader without a confirmation.
    doubts: u32,
    term: i64,
    followers: Vec<BrokerId>,
    inactive: Vec<BrokerId>,
    source: &'static str,
    seen: Millis,
}

impl Partition {
    fn new(id: PartitionId) -> Self {
        Self {
            id,
            leader: None,
            claims: Vec::new(),
            elected: None,
            doubted: None,
            doubts: 0,
            term: 0,
            followers: Vec::new(),
            inactive: Vec::new(),
            source: NEVER,
            seen: Millis(0),
        }
    }

    /// Replaces a broker's role, which comes with its term.
    fn set_role(&mut self, now: Millis, broker: BrokerId, role: Option<(PartitionRole, i64)>) {
        self.claims.retain(|(id, _)| *id != broker);
        self.followers.retain(|id| *id != broker);
        self.inactive.retain(|id| *id != broker);
        match role {
            Some((PartitionRole::Leader, term)) => self.claims.push((broker, term)),
            Some((PartitionRole::Follower, _)) => self.followers.push(broker),
            Some((PartitionRole::Inactive, _)) => self.inactive.push(broker),
            Some((PartitionRole::Unknown(_), _)) | None => {}
        }
        self.followers.sort_unstable();
        self.inactive.sort_unstable();
        self.elect(now);
    }

    /// Follows the highest claim. Earlier terms do not count, because a restore or purge lowers
    /// them.
    fn elect(&mut self, now: Millis) {
        let Some(&(broker, term)) = self.claims.iter().max_by_key(|(_, term)| *term) else {
            (self.leader, self.doubted) = (None, None);
            return;
        };
        // A repeated announcement does not clear a doubt that arose after the first one.
        if term == self.term && (self.leader == Some(broker) || self.is_doubted(broker)) {
            return;
        }
        (self.leader, self.elected, self.term) = (Some(broker), Some(broker), term);
        (self.doubted, self.doubts) = (None, 0);
        (self.source, self.seen) = (FROM_GOSSIP, now);
    }

    fn is_doubted(&self, broker: BrokerId) -> bool {
        self.doubted.is_some_and(|(doubted, _)| doubted == broker)
    }

    fn role_of(&self, broker: BrokerId) -> Option<PartitionRole> {
        if self.leader == Some(broker) {
            Some(PartitionRole::Leader)
        } else if self.followers.contains(&broker) {
            Some(PartitionRole::Follower)
        } else if self.inactive.contains(&broker) {
            Some(PartitionRole::Inactive)
        } else {
            None
        }
    }

    fn restore(&mut self, now: Millis, source: &'static str) {
        if let Some((broker, _)) = self.doubted.take() {
            debug_assert_eq!(self.leader, None, "a doubt ends when another leads");
            self.leader = Some(broker);
            self.source = source;
            self.seen = now;
        }
    }
}

/// The known partitions, by id.
#[derive(Debug, Default)]
pub(super) struct Partitions(Vec<Partition>);

impl Partitions {
    /// Replaces all roles of a broker; roles it no longer lists are dropped.
    pub(super) fn learn(&mut self, now: Millis, info: &BrokerInfo) {
        for (id, _) in &info.roles {
            if let Err(at) = self.0.binary_search_by_key(id, |partition| partition.id) {
                self.0.insert(at, Partition::new(*id));
            }
        }
        for partition in &mut self.0 {
            let role = info.roles.iter().find(|(id, _)| *id == partition.id);
            let role = role.map(|(id, role)| (*role, info.leader_term(*id).unwrap_or_default()));
            partition.set_role(now, info.node_id, role);
        }
    }

    /// Whether a leader announces a lower term than it had. It stores its term, so its log has
    /// been replaced.
    pub(super) fn term_falls(&self, info: &BrokerInfo) -> bool {
        let mut led = self.0.iter().filter(|partition| partition.elected == Some(info.node_id));
        led.any(|known| info.leader_term(known.id).is_some_and(|term| term < known.term))
    }

    pub(super) fn retain(&mut self, exists: impl Fn(PartitionId) -> bool) {
        self.0.retain(|partition| exists(partition.id));
    }

    fn find(&mut self, id: PartitionId) -> Option<&mut Partition> {
        self.0.iter_mut().find(|partition| partition.id == id)
    }

    pub(super) fn remove_broker(&mut self, now: Millis, broker: BrokerId) {
        self.0.iter_mut().for_each(|partition| partition.set_role(now, broker, None));
    }

    /// Distrusts the leader, but only if it is `broker` in `term`.
    pub(super) fn doubt(
        &mut self,
        now: Millis,
        id: PartitionId,
        broker: BrokerId,
        term: i64,
    ) -> bool {
        let Some(partition) = self.find(id) else { return false };
        if partition.leader != Some(broker) || partition.term != term {
            return false;
        }
        let doublings = partition.doubts.min(DOUBT_DOUBLINGS);
        partition.doubts = partition.doubts.saturating_add(1);
        partition.leader = None;
        partition.doubted = Some((broker, now + Millis(DOUBT.0 << doublings)));
        partition.source = DOUBTED;
        partition.seen = now;
        true
    }

    pub(super) fn confirm(
        &mut self,
        now: Millis,
        id: PartitionId,
        broker: BrokerId,
        term: i64,
    ) -> bool {
        let Some(partition) = self.find(id).filter(|partition| partition.term == term) else {
            return false;
        };
        if partition.leader == Some(broker) {
            partition.doubts = 0;
            partition.source = FROM_REPLY;
            partition.seen = partition.seen.max(now);
            return false;
        }
        if !partition.is_doubted(broker) {
            return false;
        }
        partition.doubts = 0;
        partition.restore(now, FROM_REPLY);
        true
    }

    pub(super) fn next_doubt_end(&self) -> Option<Millis> {
        self.0.iter().filter_map(|p| p.doubted).map(|(_, end)| end).min()
    }

    pub(super) fn end_doubts(&mut self, now: Millis) -> bool {
        let mut changed = false;
        for partition in &mut self.0 {
            if partition.doubted.is_some_and(|(_, end)| end <= now) {
                partition.restore(now, AFTER_DOUBT);
                changed = true;
            }
        }
        changed
    }

    /// Partitions in which a broker has a role.
    pub(super) fn roles(
        &self,
        broker: BrokerId,
    ) -> impl Iterator<Item = (PartitionId, PartitionRole)> + '_ {
        self.0.iter().filter_map(move |p| p.role_of(broker).map(|role| (p.id, role)))
    }

    pub(super) fn doubted_leaders(&self) -> impl Iterator<Item = (PartitionId, BrokerId)> + '_ {
        let doubted = self.0.iter().filter(|p| p.doubts > 0 && !p.claims.is_empty());
        doubted.filter_map(|partition| Some((partition.id, partition.elected?)))
    }

    pub(super) fn views(&self) -> Vec<PartitionView> {
        let view = |partition: &Partition| PartitionView {
            id: partition.id,
            leader: partition.leader,
            term: partition.term,
            followers: partition.followers.clone(),
            inactive: partition.inactive.clone(),
            leader_source: partition.source,
            leader_seen: partition.seen,
        };
        self.0.iter().map(view).collect()
    }
}
