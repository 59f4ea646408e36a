//! Keeps the endpoints as the fleet changes: names of hosts become addresses, which is all that clients
//! of every language take.
//!
//! Invariants: who left is gone at once, however long a lookup takes; a name that cannot be resolved now
//! keeps the address it had.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use tokio::sync::watch;

use super::targets::{Endpoint, Target, wanted};
use beegate_fleet::FleetView;

/// How often names are looked up again.
const AGAIN: Duration = Duration::from_secs(30);
/// How long one lookup may take.
const PATIENCE: Duration = Duration::from_secs(5);
/// Lookups at a time.
const AT_ONCE: usize = 8;

/// The endpoints as of now; none before they are known for the first time.
pub type Known = Option<Arc<[Endpoint]>>;

/// Addresses of hosts that have a name.
#[derive(Debug, Default)]
struct Names(BTreeMap<String, IpAddr>);

impl Names {
    /// The names among the targets; all others are forgotten.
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

    /// The name has these addresses now. One is used, the same as long as it is among them.
    fn learn(&mut self, name: String, mut found: Vec<IpAddr>) {
        let old = self.0.get(&name);
        if old.is_some_and(|old| found.contains(old)) {
            return;
        }
        found.sort_unstable_by_key(|address| (address.is_ipv6(), *address));
        if let Some(address) = found.first() {
            self.0.insert(name, *address);
        } else if old.is_none() {
            log::warn!("event=xds_gateway_left_out host={name} cause=\"it has no address here\"");
        }
    }

    /// In their order; what two targets share is there once, since clients refuse it twice.
    fn endpoints(&self, targets: &[Target]) -> Vec<Endpoint> {
        let address = |host: &str| host.parse().ok().or_else(|| self.0.get(host).copied());
        let of = |target: &Target| {
            let (port, rack) = (target.port, target.rack.clone());
            Some(Endpoint { address: address(&target.host)?, port, rack })
        };
        let mut endpoints: Vec<Endpoint> = targets.iter().filter_map(of).collect();
        endpoints.sort_unstable();
        endpoints.dedup_by(|two, one| (two.address, two.port) == (one.address, one.port));
        endpoints
    }
}

/// Publishes the endpoints until nobody tells of the fleet any more.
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
        // Until this gateway is in its own fleet it has not begun to serve.
        let complete = needed.iter().all(|name| names.0.contains_key(name));
        if view.own().is_some() && (complete || publish.borrow().is_some()) {
            tell(&publish, names.endpoints(&targets));
        }
        if !needed.is_empty() {
            let mut found = futures::stream::iter(needed).map(lookup).buffer_unordered(AT_ONCE);
            while let Some((name, addresses)) = found.next().await {
                names.learn(name, addresses);
            }
            if view.own().is_some() {
                tell(&publish, names.endpoints(&targets));
            }
        }
        // Names may have other addresses by then.
        if let Ok(Err(_)) = tokio::time::timeout(AGAIN, views.changed()).await {
            return;
        }
    }
}

fn tell(publish: &watch::Sender<Known>, endpoints: Vec<Endpoint>) {
    publish.send_if_modified(|known| {
        let changed = known.as_deref() != Some(endpoints.as_slice());
        if changed {
            log::debug!("event=xds_endpoints count={}", endpoints.len());
            *known = Some(endpoints.into());
        }
        changed
    });
}

/// The addresses of a name, none if there are none in time.
async fn lookup(name: String) -> (String, Vec<IpAddr>) {
    let asking = async {
        let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
        Ok::<Vec<IpAddr>, std::io::Error>(found.map(|address| address.ip()).collect())
    };
    let found = match tokio::time::timeout(PATIENCE, asking).await {
        Ok(Ok(found)) => found,
        Ok(Err(error)) => {
            log::debug!("event=xds_not_resolved host={name} cause=\"{error}\"");
            Vec::new()
        }
        Err(_) => {
            log::debug!("event=xds_not_resolved host={name} cause=\"no answer in {PATIENCE:?}\"");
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
            own: place == 0,
            suspect: false,
            authenticated: true,
            updated_at: Millis(0),
        };
        let members = listeners.iter().enumerate().map(member).collect();
        Arc::new(FleetView { members, ..FleetView::default() })
    }

    fn shown(endpoints: &[Endpoint]) -> Vec<String> {
        endpoints.iter().map(|one| format!("{}|{}", one.address, one.port)).collect()
    }

    #[test]
    fn a_name_keeps_its_address_while_it_has_it() {
        let targets = wanted(&view(&["gateway:1", "10.0.0.9:1", "other:2"]), true);
        let mut names = Names::default();
        assert_eq!(names.keep(&targets), ["gateway", "other"]);
        assert_eq!(shown(&names.endpoints(&targets)), ["10.0.0.9|1"]);
        let ip = |last| IpAddr::from([10, 0, 0, last]);
        let six = IpAddr::from([0, 0, 0, 0, 0, 0, 0, 1]);
        names.learn("gateway".to_owned(), vec![six, ip(5), ip(3)]);
        names.learn("gateway".to_owned(), vec![ip(1), ip(3)]);
        names.learn("other".to_owned(), vec![six]);
        assert_eq!(shown(&names.endpoints(&targets)), ["10.0.0.3|1", "10.0.0.9|1", "::1|2"]);
        names.learn("other".to_owned(), vec![]);
        names.learn("gateway".to_owned(), vec![ip(9)]);
        assert_eq!(shown(&names.endpoints(&targets)), ["10.0.0.9|1", "::1|2"], "each once");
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
        let patience = Duration::from_secs(30);
        let both = tokio::time::timeout(patience, known.wait_for(all)).await;
        assert!(both.expect("in time").is_ok());
        fleet.send_replace(view(&["127.0.0.1:1"]));
        let one = |known: &Known| known.as_deref().is_some_and(|all| all.len() == 1);
        assert!(
            tokio::time::timeout(patience, known.wait_for(one)).await.expect("in time").is_ok()
        );
        drop(fleet);
        following.await.expect("ends with the fleet");
    }
}
