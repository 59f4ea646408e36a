//! The broker's reaction to membership events, and the periodic configuration sync.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rand::seq::IndexedRandom;
use tokio::sync::mpsc;

use super::configuration;
use super::node::Node;
use crate::jobs::Jobs;
use beegate_gossip::Event;
use beegate_model::{Backoff, event};
use beegate_net::{Members, RequestError};
use beegate_runtime::random::{self, select};
use beegate_runtime::task;
use beegate_wire::configuration::{SYNC_SUBJECT, encode};
use beegate_wire::swim::Member;

/// Subject that asks a gateway to register its job streams again.
const RECREATE_SUBJECT: &str = "stream-recreate";
const RECREATE_TIMEOUT: Duration = Duration::from_secs(5);
const RECREATE_BACKOFF: Backoff =
    Backoff { first: Duration::from_millis(100), max: Duration::from_secs(10) };
/// Interval at which the configuration is sent to a random member (cluster-protocol §5.2).
const SYNC_INTERVAL: Duration = Duration::from_secs(10);
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);

/// Handles membership events until their channel closes.
pub async fn follow(node: Arc<Node>, jobs: Arc<Jobs>, mut events: mpsc::Receiver<Event>) {
    let mut sync =
        tokio::time::interval_at(tokio::time::Instant::now() + SYNC_INTERVAL, SYNC_INTERVAL);
    sync.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        select! {
            event = events.recv() => match event {
                Some(event) => react(&node, &jobs, event),
                None => return,
            },
            _ = sync.tick() => {
                let members = node.membership.members();
                if let Some(known) = members.others.choose(&mut random::rng()) {
                    task::spawn(sync_configuration(Arc::clone(&node), known.member.clone()));
                }
            }
        }
    }
}

fn react(node: &Arc<Node>, jobs: &Jobs, event: Event) {
    match event {
        Event::MemberAdded(member) => {
            event!(Info, "member_added", id = member.id, address = member.address);
            task::spawn(recreate_streams(Arc::clone(node), member.clone()));
            task::spawn(sync_configuration(Arc::clone(node), member));
        }
        Event::MemberRemoved(member) => {
            event!(Info, "member_removed", id = member.id, address = member.address);
            jobs.remove_member(&member.id);
        }
        Event::ReachabilityChanged(member) => {
            event!(
                Debug,
                "member_reachability",
                id = member.id,
                state = format!("{:?}", member.state)
            );
        }
        Event::MetadataChanged(_) => {}
        Event::IdentityConflict(member) => event!(
            Error,
            "member_id_conflict",
            id = member.id,
            address = member.address,
            hint = quoted("set broker.node_id")
        ),
    }
    jobs.refresh_subscribers();
}

/// Asks a new member to register its job streams, which it may have registered with an earlier
/// process of this broker. Retries until the member responds, has no such handler, or leaves.
async fn recreate_streams(node: Arc<Node>, member: Member) {
    for failures in 1.. {
        let response = node
            .messenger
            .request(&member.address, RECREATE_SUBJECT, Bytes::new(), RECREATE_TIMEOUT)
            .await;
        match response {
            Ok(_) | Err(RequestError::NoHandler { .. } | RequestError::Remote(_)) => return,
            Err(error) => {
                event!(Debug, "stream_recreate_failed", member = member.id, error = quoted(error))
            }
        }
        tokio::time::sleep(RECREATE_BACKOFF.delay(failures)).await;
        if !is_member(&node.membership.members(), &member) {
            return;
        }
    }
}

/// Whether this incarnation of the member is still in the cluster.
fn is_member(members: &Members, member: &Member) -> bool {
    members.by_id(&member.id).is_some_and(|known| {
        known.member.timestamp == member.timestamp && known.member.address == member.address
    })
}

async fn sync_configuration(node: Arc<Node>, member: Member) {
    let payload = Bytes::from(encode(Some(&configuration::current(&node))));
    let response =
        node.messenger.request(&member.address, SYNC_SUBJECT, payload, SYNC_TIMEOUT).await;
    // The response holds the member's configuration. It is ignored, because this broker's is
    // authoritative.
    if let Err(error) = response {
        event!(Debug, "configuration_not_told", member = member.id, error = quoted(error));
    }
}
