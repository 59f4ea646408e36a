//! Keeps a gateway in one cluster, although clusters of one name accept each other's messages.
//!
//! A gateway relays each member that it knows to the others, so one foreign member would merge two
//! clusters. Its cluster is that of the first contact point that responds. From then on it believes
//! only its members. Anybody else is a *non-member*, whose member list it first reads, under an alias:
//!
//! | the list has | the non-member |
//! |---|---|
//! | one of our brokers | is admitted |
//! | a *rival*: one of our broker ids at another address, and ours responds | is refused |
//! | a rival that started after ours was last heard, and ours is silent | is admitted: the broker has moved |
//! | an earlier rival, or one that was refused before | waits: silence does not show that ours is gone |
//! | no broker | waits, if it is a contact point or was refused before |
//! | none of these | is admitted: it is starting, or its link to the others is cut |

use super::Swim;
use crate::detector::Purpose;
use crate::members::{KnownMember, Source};
use crate::verdicts::{Dispute, NonMembers, Rival, Verdict};
use beegate_model::{MemberId, MemberState, Millis};
use beegate_wire::swim::{Address, Member, Properties, Request, Response};

/// After this time without another check, a non-member is removed and a rival is not reported.
const MEMORY: Millis = Millis(30_000);
/// How many non-members are checked within the time of a verdict. Gossip introduces the others.
const CHECKS_MAX: usize = 8;

fn brokers(list: &[Member]) -> impl Iterator<Item = &Member> {
    list.iter().filter(|member| member.id.is_of_broker())
}

impl Swim {
    /// The brokers of another cluster that a contact point leads to, or that call this gateway.
    pub fn rivals(&self, now: Millis) -> impl Iterator<Item = &Rival> {
        let rivals = self.non_members.rivals.values();
        rivals.filter(move |(_, seen)| seen.is_some_and(|at| now < at + MEMORY)).map(|(it, _)| it)
    }

    /// Whether the sender at this address is believed. If not, it is checked.
    pub(super) fn believes(&mut self, now: Millis, address: &Address, is_member: bool) -> bool {
        let is_admitted = (self.non_members.checked.get(address))
            .is_some_and(|it| it.verdict == Verdict::Admitted && now < it.next_check);
        if is_member || is_admitted || self.non_members.contacts.is_empty() {
            return true;
        }
        // Until then, a caller may be of the cluster that our predecessor at this address was in.
        if self.non_members.has_joined() {
            self.check(now, address);
        }
        false
    }

    /// Applies what a member says about itself. Returns false if it is a non-member.
    pub(super) fn heard_from(&mut self, now: Millis, member: Member, source: Source) -> bool {
        // Only a visitor calls in this state, and that is ignored anyway.
        let is_visitor = member.state == Some(MemberState::Dead) && member.incarnation == 0;
        let is_member = self.members.address(&member.id) == Some(&member.address);
        let is_believed = is_visitor || self.believes(now, &member.address, is_member);
        if is_believed {
            self.apply_update(now, member, source);
        }
        is_believed
    }

    /// Applies a contact point's response to a probe. Without a broker, there is no other evidence.
    pub(super) fn contact_responded(&mut self, now: Millis, contact: &Address, member: Member) {
        if self.knows_broker() {
            self.heard_from(now, member, Source::Reply);
        } else {
            self.non_members.is_ours(contact);
            self.apply_update(now, member, Source::Reply);
        }
    }

    fn knows_broker(&self) -> bool {
        self.members.ids().any(MemberId::is_of_broker)
    }

    /// This gateway under its alias. Members ignore an unknown caller that is dead, so their cluster
    /// does not learn of us, and they give it their whole list.
    fn visitor(&self) -> Member {
        Member {
            id: self.non_members.alias.clone(),
            state: Some(MemberState::Dead),
            incarnation: 0,
            properties: Properties::new(),
            ..self.own.clone()
        }
    }

    /// Who asks in a synchronisation. If the contact point was a gateway, we are still a non-member to
    /// it. It would leave out its brokers, and any other cluster would then pass for ours.
    pub(super) fn sync_caller(&self) -> Member {
        let is_first = self.members.counters.syncs == 0 && self.non_members.has_joined();
        if is_first && !self.knows_broker() { self.visitor() } else { self.own.clone() }
    }

    /// Asks a non-member for its member list, unless that was just done.
    pub(super) fn check(&mut self, now: Millis, address: &Address) {
        let timeout = self.check_timeout();
        let NonMembers { contacts, checked, .. } = &mut self.non_members;
        checked.retain(|_, non_member| now < non_member.next_check + MEMORY);
        let recent = checked.values().filter(|non_member| now < non_member.next_check).count();
        if recent >= CHECKS_MAX && !contacts.contains_key(address) {
            return;
        }
        let non_member = checked.entry(address.clone()).or_default();
        if now < non_member.next_check {
            return;
        }
        non_member.next_check = now + timeout;
        if non_member.verdict == Verdict::Admitted {
            non_member.verdict = Verdict::Open;
        }
        let request = Request::Sync(Box::new(self.visitor()));
        self.send(now, address.clone(), request, Purpose::Check(address.clone()), timeout);
    }

    /// Longer than a probe's, because a broker that is only slow must not be replaced.
    fn check_timeout(&self) -> Millis {
        self.config.probe_timeout.max(self.config.probe_interval)
    }

    /// Decides on a non-member by its member list.
    pub(super) fn judge(&mut self, now: Millis, non_member: Address, mut list: Vec<Member>) {
        // Before our own first list, we do not know which broker ids are taken.
        if self.members.counters.syncs == 0 && self.members.len() > 0 {
            return;
        }
        list.truncate(self.config.limits.updates_max);
        // A gateway whose brokers are down shows nothing. One that calls may have us as its contact.
        let is_contact = self.non_members.contacts.contains_key(&non_member);
        if brokers(&list).next().is_none()
            && (is_contact || self.non_members.is_refused(&non_member))
        {
            return;
        }
        let mut is_shared = false;
        let mut pairs: Vec<(&Member, &KnownMember)> = Vec::new();
        for theirs in brokers(&list) {
            let Some(ours) = self.members.get(&theirs.id) else { continue };
            if ours.member.address != theirs.address {
                pairs.push((theirs, ours));
            } else if ours.member.timestamp == theirs.timestamp {
                is_shared = true;
            }
        }
        // A list of our own cluster may be outdated, except for the non-member's own entry.
        pairs.retain(|(theirs, _)| !is_shared || theirs.address == non_member);
        pairs.sort_by_key(|(_, ours)| std::cmp::Reverse(ours.last_heard));
        let are_successors = pairs.iter().all(|(theirs, ours)| {
            theirs.timestamp > ours.last_heard.unwrap_or(ours.member.timestamp)
        });
        let witness = pairs.first().map(|(_, ours)| ours.member.clone());
        let rival = |(theirs, ours): (&Member, &KnownMember)| Rival {
            id: theirs.id.clone(),
            address: theirs.address.clone(),
            ours: ours.member.address.clone(),
        };
        let rivals = pairs.into_iter().map(rival).collect();
        if is_shared {
            self.admit(now, &non_member, list.clone());
        }
        if let Some(witness) = witness {
            let to = witness.address.clone();
            let prober = Box::new(self.own.clone());
            let request = Request::Probe { prober, target: Box::new(witness) };
            let dispute = Box::new(Dispute { non_member, list, rivals, are_successors });
            self.send(now, to, request, Purpose::Witness(dispute), self.check_timeout());
        } else if !is_shared {
            self.admit_unless_known_rival(now, &non_member, list);
        }
    }

    /// Decides a dispute by our broker's response, or by its silence.
    pub(super) fn settle(&mut self, now: Millis, dispute: Dispute, response: Option<Response>) {
        let Dispute { non_member, list, rivals, are_successors } = dispute;
        let still_runs = match (response, rivals.first()) {
            (Some(Response::Member(member)), Some(rival)) => {
                member.id == rival.id && member.address == rival.ours
            }
            _ => false,
        };
        if still_runs {
            self.refuse(now, &non_member, rivals);
        } else if are_successors {
            self.admit_unless_known_rival(now, &non_member, list);
        }
    }

    fn admit_unless_known_rival(&mut self, now: Millis, non_member: &Address, list: Vec<Member>) {
        let known = brokers(&list).filter_map(|theirs| {
            let (rival, _) = self.non_members.rivals.get(&theirs.address)?;
            (rival.id == theirs.id).then(|| rival.clone())
        });
        let known: Vec<Rival> = known.collect();
        if known.is_empty() {
            self.admit(now, non_member, list);
        } else {
            self.refuse(now, non_member, known);
        }
    }

    fn admit(&mut self, now: Millis, non_member: &Address, list: Vec<Member>) {
        self.non_members.is_ours(non_member);
        self.non_members.decide(now, non_member, Verdict::Admitted);
        self.apply_updates(now, list);
        let target = Member::placeholder(self.non_members.alias.clone(), non_member.clone());
        self.send_probe(now, target, Purpose::Greeting);
    }

    fn refuse(&mut self, now: Millis, non_member: &Address, rivals: Vec<Rival>) {
        let is_contact = self.non_members.contacts.contains_key(non_member);
        for rival in rivals {
            // Meanwhile, our own members may have introduced it as the successor.
            if self.members.address(&rival.id) == Some(&rival.address) {
                return;
            }
            let known = &mut self.non_members.rivals;
            if known.len() >= self.config.limits.members_max {
                known.pop_first();
            }
            let is_first_hand = is_contact || rival.address == *non_member;
            let earlier = known.get(&rival.address).and_then(|(_, seen)| *seen);
            let seen = if is_first_hand { Some(now) } else { earlier };
            known.insert(rival.address.clone(), (rival, seen));
        }
        self.non_members.decide(now, non_member, Verdict::Refused);
    }
}
