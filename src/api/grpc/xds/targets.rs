//! Selection of the gateways to advertise, and their grouping by locality.

use std::collections::BTreeMap;
use std::net::IpAddr;

use beegate_fleet::{FleetMember, FleetView, preferred};

/// A gateway that clients connect to. It has an IP address, because not all clients accept names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    /// Its address.
    pub address: IpAddr,
    /// Its port.
    pub port: u16,
    /// Its rack; empty if it has none.
    pub rack: String,
}

/// A gateway's advertised host and port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Name or address; IPv6 without brackets.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// Its rack; empty if it has none.
    pub rack: String,
}

/// The gateways to advertise. Without `internal` balancing that is only this one, which advertises
/// the load balancer's address.
pub fn wanted(view: &FleetView, internal: bool) -> Vec<Target> {
    let selected = |member: &&FleetMember| internal || member.own;
    let members = preferred(view.members.iter().filter(selected).collect());
    members.into_iter().filter_map(Target::of).collect()
}

impl Target {
    fn of(member: &FleetMember) -> Option<Self> {
        let (host, port) = member.announcement.grpc.rsplit_once(':')?;
        let host = host.trim_matches(['[', ']']).to_owned();
        Some(Self { host, port: port.parse().ok()?, rack: member.announcement.rack.clone() })
    }
}

/// The gateways of one locality, and their priority for a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group<'a> {
    /// Their rack; empty if they have none or racks are ignored.
    pub rack: &'a str,
    /// 0 is used first.
    pub priority: u32,
    /// The gateways.
    pub endpoints: Vec<&'a Endpoint>,
}

/// Groups the endpoints for a client in this rack: its own rack first, then the others. A client
/// without a rack gets one group. If its rack has no gateway, all groups have the same priority.
pub fn groups<'a>(endpoints: &'a [Endpoint], rack: Option<&str>) -> Vec<Group<'a>> {
    let near = |endpoint: &Endpoint| rack == Some(endpoint.rack.as_str());
    let far = u32::from(endpoints.iter().any(near));
    let mut found: BTreeMap<(u32, &str), Vec<&Endpoint>> = BTreeMap::new();
    for endpoint in endpoints {
        let priority = if near(endpoint) { 0 } else { far };
        let locality = if rack.is_some() { endpoint.rack.as_str() } else { "" };
        found.entry((priority, locality)).or_default().push(endpoint);
    }
    let group = |((priority, rack), endpoints)| Group { rack, priority, endpoints };
    found.into_iter().map(group).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_fleet::Announcement;
    use beegate_model::{MemberId, Millis};

    fn member(grpc: &str, own: bool, draining: bool, suspect: bool) -> FleetMember {
        let announced = Announcement {
            member_id: grpc.to_owned(),
            rack: "a".to_owned(),
            grpc: grpc.to_owned(),
            draining,
            ..Announcement::default()
        };
        let gossip_id = MemberId::new(grpc);
        let heard = Millis(0);
        FleetMember {
            announcement: announced,
            gossip_id,
            address: None,
            own,
            suspect,
            authenticated: true,
            updated_at: heard,
        }
    }

    fn hosts(members: Vec<FleetMember>, internal: bool) -> Vec<String> {
        let view = FleetView { members, ..FleetView::default() };
        wanted(&view, internal)
            .into_iter()
            .map(|one| format!("{}|{}", one.host, one.port))
            .collect()
    }

    #[test]
    fn draining_and_suspect_gateways_are_omitted_while_others_remain() {
        let one = |name, draining, suspect| member(name, false, draining, suspect);
        let all =
            vec![one("a:1", false, false), one("b:2", true, false), one("[::1]:3", false, true)];
        assert_eq!(hosts(all.clone(), true), ["a|1"]);
        assert_eq!(hosts(all[1..].to_vec(), true), ["b|2"]);
        assert_eq!(hosts(all[2..].to_vec(), true), ["::1|3"]);
        assert_eq!(hosts(vec![], true), Vec::<String>::new());
    }

    #[test]
    fn only_the_external_balancer_is_advertised() {
        let other = member("b:2", false, false, false);
        assert_eq!(hosts(vec![member("lb:1", true, false, false), other.clone()], false), ["lb|1"]);
        assert_eq!(hosts(vec![member("lb:1", true, true, false), other], false), ["lb|1"]);
    }

    fn localities(racks: &[&str], rack: Option<&str>) -> Vec<(String, u32, usize)> {
        let endpoint = |(port, rack): (u16, &&str)| Endpoint {
            address: IpAddr::from([10, 0, 0, 1]),
            port,
            rack: (*rack).to_owned(),
        };
        let endpoints: Vec<_> = (1..).zip(racks).map(endpoint).collect();
        let summary =
            |group: &Group<'_>| (group.rack.to_owned(), group.priority, group.endpoints.len());
        groups(&endpoints, rack).iter().map(summary).collect()
    }

    #[test]
    fn the_own_rack_is_first_and_priorities_have_no_gap() {
        let group = |rack: &str, priority, count| (rack.to_owned(), priority, count);
        let racks = ["a", "b", "a", "", "c"];
        assert_eq!(localities(&racks, None), [group("", 0, 5)]);
        let near = [group("a", 0, 2), group("", 1, 1), group("b", 1, 1), group("c", 1, 1)];
        assert_eq!(localities(&racks, Some("a")), near);
        let nowhere = [group("", 0, 1), group("a", 0, 2), group("b", 0, 1), group("c", 0, 1)];
        assert_eq!(localities(&racks, Some("z")), nowhere);
        assert_eq!(localities(&[], Some("a")), []);
    }
}
