//! Maintains the endpoint list as the fleet changes. Host names are resolved here, because IP
//! addresses are the only form that clients of all languages accept.
//!
//! Invariants: a gateway that left is removed before the next lookups, so only those under way
//! delay that; a name that fails to resolve keeps its previous address.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use tokio::sync::watch;

use super::targets::{Endpoint, Target, wanted};
use beegate_fleet::FleetView;
use beegate_model::event;

/// How often names are resolved again.
const REFRESH_INTERVAL: Duration = Duration::from_secs(30);
/// Timeout of one lookup.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of concurrent lookups.
const CONCURRENT_LOOKUPS: usize = 8;

/// The current endpoints; `None` until they are first known.
pub type Known = Option<Arc<[Endpoint]>>;

/// Resolved addresses by host name.
#[derive(Debug, Default)]
struct Names(BTreeMap<String, IpAddr>);

impl Names {
    /// Returns the host names among the targets, and evicts all others.
    fn keep(&mut self, targets: &[Target]) -> Vec<String> {
        let mut names: Vec<String> = targets
            .iter()
            .filter(|target| target.host.parse::<IpAddr>().is_err())
            .map(|target| target.host.clone())
            .collect();
        names.sort_unstable();
        names.dedup();
        self.0.retain(|name, _| names.binary_search(name).is_ok());
        names
    }

    /// Records a lookup result. One address is used, and it is kept as long as the name resolves to
    /// it.
    fn learn(&mut self, name: String, mut found: Vec<IpAddr>) {
        let old = self.0.get(&name);
        if old.is_some_and(|old| found.contains(old)) {
            return;
        }
        found.sort_unstable_by_key(|address| (address.is_ipv6(), *address));
        if let Some(address) = found.first() {
            self.0.insert(name, *address);
        } else if old.is_none() {
            event!(
                Warn,
                "xds_gateway_left_out",
                host = name,
                cause = quoted("the name does not resolve on this gateway")
            );
        }
    }

    /// The endpoints in target order, without duplicates, which clients would reject.
    fn endpoints(&self, targets: &[Target]) -> Vec<Endpoint> {
        let address = |host: &str| host.parse().ok().or_else(|| self.0.get(host).copied());
        let of = |target: &Target| {
            let port = target.port;
            let rack = target.rack.clone();
            Some(Endpoint { address: address(&target.host)?, port, rack })
        };
        let mut endpoints: Vec<Endpoint> = targets.iter().filter_map(of).collect();
        endpoints.sort_unstable();
        endpoints.dedup_by(|two, one| (two.address, two.port) == (one.address, one.port));
        endpoints
    }
}

/// Publishes the endpoints until the channel of fleet views closes.
pub async fn follow(
    mut views: watch::Receiver<Arc<FleetView>>,
    internal: bool,
    publish: watch::Sender<Known>,
) {
    let mut names = Names::default();
    loop {
        let view = Arc::clone(&views.borrow_and_update());
        let targets = wanted(&view, internal);
        let needed = names.keep(&targets);
        // This gateway is not serving until it appears in its own fleet.
        let complete = needed.iter().all(|name| names.0.contains_key(name));
        if view.own().is_some() && (complete || publish.borrow().is_some()) {
            publish_endpoints(&publish, names.endpoints(&targets));
        }
        if !needed.is_empty() {
            let mut found =
                futures::stream::iter(needed).map(lookup).buffer_unordered(CONCURRENT_LOOKUPS);
            while let Some((name, addresses)) = found.next().await {
                names.learn(name, addresses);
            }
            if view.own().is_some() {
                publish_endpoints(&publish, names.endpoints(&targets));
            }
        }
        // Resolve again after a while, because addresses can change.
        if let Ok(Err(_)) = tokio::time::timeout(REFRESH_INTERVAL, views.changed()).await {
            return;
        }
    }
}

fn publish_endpoints(publish: &watch::Sender<Known>, endpoints: Vec<Endpoint>) {
    publish.send_if_modified(|known| {
        let changed = known.as_deref() != Some(endpoints.as_slice());
        if changed {
            event!(Debug, "xds_endpoints", count = endpoints.len());
            *known = Some(endpoints.into());
        }
        changed
    });
}

/// Resolves a name. The result is empty on an error or timeout.
async fn lookup(name: String) -> (String, Vec<IpAddr>) {
    let resolving = async {
        let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
        Ok::<Vec<IpAddr>, std::io::Error>(found.map(|address| address.ip()).collect())
    };
    let found = match tokio::time::timeout(LOOKUP_TIMEOUT, resolving).await {
        Ok(Ok(found)) => found,
        Ok(Err(error)) => {
            event!(Debug, "xds_not_resolved", host = name, cause = quoted(error));
            Vec::new()
        }
        Err(_) => {
            event!(
                Debug,
                "xds_not_resolved",
                host = name,
                cause = quoted(format!("no response in {LOOKUP_TIMEOUT:?}"))
            );
            Vec::new()
        }
    };
    (name, found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_fleet::{Announcement, FleetMember};
    use beegate_model::{MemberId, Millis};

    fn view(listeners: &[&str]) -> Arc<FleetView> {
        let member = |(place, grpc): (usize, &&str)| FleetMember {
            announcement: Announcement {
                member_id: place.to_string(),
                grpc: (*grpc).to_owned(),
                ..Announcement::default()
            },
            gossip_id: MemberId::new(place.to_string()),
            address: None,
            own: place == 0,
            suspect: false,
            authenticated: true,
            updated_at: Millis(0),
        };
        let members = listeners.iter().enumerate().map(member).collect();
        Arc::new(FleetView { members, ..FleetView::default() })
    }

    fn published(endpoints: &[Endpoint]) -> Vec<String> {
        endpoints.iter().map(|one| format!("{}|{}", one.address, one.port)).collect()
    }

    #[test]
    fn a_name_keeps_its_address_while_it_has_it() {
        let targets = wanted(&view(&["gateway:1", "10.0.0.9:1", "other:2"]), true);
        let mut names = Names::default();
        assert_eq!(names.keep(&targets), ["gateway", "other"]);
        assert_eq!(published(&names.endpoints(&targets)), ["10.0.0.9|1"]);
        let ip = |last| IpAddr::from([10, 0, 0, last]);
        let six = IpAddr::from([0, 0, 0, 0, 0, 0, 0, 1]);
        names.learn("gateway".to_owned(), vec![six, ip(5), ip(3)]);
        names.learn("gateway".to_owned(), vec![ip(1), ip(3)]);
        names.learn("other".to_owned(), vec![six]);
        assert_eq!(published(&names.endpoints(&targets)), ["10.0.0.3|1", "10.0.0.9|1", "::1|2"]);
        names.learn("other".to_owned(), vec![]);
        names.learn("gateway".to_owned(), vec![ip(9)]);
        assert_eq!(published(&names.endpoints(&targets)), ["10.0.0.9|1", "::1|2"], "each once");
        assert_eq!(names.keep(&targets[..1]), ["gateway"]);
        assert_eq!(names.0.len(), 1);
    }

    #[tokio::test]
    async fn the_endpoints_follow_the_fleet() {
        let (fleet, views) = watch::channel(Arc::new(FleetView::default()));
        let (publish, mut known) = watch::channel(None);
        let following = tokio::spawn(follow(views, true, publish));
        fleet.send_replace(view(&["127.0.0.1:1", "localhost:2"]));
        let all = |known: &Known| known.as_deref().is_some_and(|all| all.len() == 2);
        let limit = Duration::from_secs(30);
        let both = tokio::time::timeout(limit, known.wait_for(all)).await;
        assert!(both.expect("in time").is_ok());
        fleet.send_replace(view(&["127.0.0.1:1"]));
        let one = |known: &Known| known.as_deref().is_some_and(|all| all.len() == 1);
        assert!(tokio::time::timeout(limit, known.wait_for(one)).await.expect("in time").is_ok());
        drop(fleet);
        following.await.expect("ends with the fleet");
    }
}
