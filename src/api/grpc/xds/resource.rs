//! xDS resource types and names.
//!
//! Each type has one resource, named after the fleet. Clients may append a port, as with other
//! targets, and prepend an authority (`xdstp://`, gRPC proposal A47). They then get the same
//! resource under the name they requested.

const SCHEME: &str = "xdstp://";

/// The resource types that a gRPC client uses, in the order in which changes are sent: a resource
/// comes before those that refer to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResourceType {
    /// The load balancing policy.
    Cluster,
    /// The gateways.
    Endpoints,
    /// The client's entry point.
    Listener,
    /// Routes every call to the cluster.
    Route,
}

impl ResourceType {
    /// All types.
    pub const ALL: [Self; 4] = [Self::Cluster, Self::Endpoints, Self::Listener, Self::Route];

    /// The name of the message.
    pub fn message(self) -> &'static str {
        match self {
            Self::Cluster => "envoy.config.cluster.v3.Cluster",
            Self::Endpoints => "envoy.config.endpoint.v3.ClusterLoadAssignment",
            Self::Listener => "envoy.config.listener.v3.Listener",
            Self::Route => "envoy.config.route.v3.RouteConfiguration",
        }
    }

    /// The type URL used in requests and responses.
    pub fn url(self) -> String {
        type_url(self.message())
    }

    /// The type for a URL, if it is supported.
    pub fn of_url(url: &str) -> Option<Self> {
        let (_, message) = url.split_once('/')?;
        Self::ALL.into_iter().find(|one| one.message() == message)
    }

    /// A short name for metrics and logs.
    pub fn label(self) -> &'static str {
        match self {
            Self::Cluster => "cds",
            Self::Endpoints => "eds",
            Self::Listener => "lds",
            Self::Route => "rds",
        }
    }

    /// Whether a response lists all resources of this type, so that an omitted one does not exist.
    /// For the other types, omission means nothing.
    pub fn lists_all_resources(self) -> bool {
        matches!(self, Self::Cluster | Self::Listener)
    }
}

/// The type URL of a message.
pub fn type_url(message: &str) -> String {
    format!("type.googleapis.com/{message}")
}

/// The name of an existing resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Name<'a> {
    authority: Option<&'a str>,
    id: &'a str,
}

impl<'a> Name<'a> {
    /// A name without an authority.
    pub fn plain(id: &'a str) -> Self {
        Self { authority: None, id }
    }

    /// Parses a client's name for a resource of this type. Returns `None` if there is no such
    /// resource.
    pub fn parse(text: &'a str, kind: ResourceType, fleet: &str) -> Option<Self> {
        let (authority, id) = match text.strip_prefix(SCHEME) {
            None => (None, text),
            Some(rest) => {
                let (authority, rest) = rest.split_once('/')?;
                let id = rest.strip_prefix(kind.message())?.strip_prefix('/')?;
                (Some(authority), id)
            }
        };
        let rest = id.strip_prefix(fleet)?;
        let port = |text: &str| text.parse::<u16>().is_ok() && !text.starts_with('+');
        let ours = rest.is_empty() || rest.strip_prefix(':').is_some_and(port);
        ours.then_some(Self { authority, id })
    }

    /// The corresponding resource name for another type.
    pub fn of(self, kind: ResourceType) -> String {
        match self.authority {
            None => self.id.to_owned(),
            Some(authority) => format!("{SCHEME}{authority}/{}/{}", kind.message(), self.id),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_the_fleets_with_or_without_port_and_authority() {
        use ResourceType::{Cluster, Listener, Route};
        let parse = |text| Name::parse(text, Listener, "beegate");
        for good in ["beegate", "beegate:26500", "beegate:0"] {
            assert_eq!(parse(good).map(|name| name.of(Cluster)).as_deref(), Some(good));
        }
        let full = "xdstp://any.example/envoy.config.listener.v3.Listener/beegate:1";
        let name = parse(full).expect("ours");
        assert_eq!(name.of(Listener), full);
        let route = "xdstp://any.example/envoy.config.route.v3.RouteConfiguration/beegate:1";
        assert_eq!(name.of(Route), route);
        assert!(parse("xdstp:///envoy.config.listener.v3.Listener/beegate").is_some());
        for bad in [
            "",
            "bee",
            "beegate:",
            "beegate:65536",
            "beegate:+1",
            "beegate2",
            "beegate/1",
            route,
            "xdstp://a",
            "xdstp://a/envoy.config.listener.v3.Listener/other",
            "xdstp://a/envoy.config.listener.v3.Listener/beegate?a=b",
        ] {
            assert_eq!(parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn types_are_known_by_their_urls() {
        for kind in ResourceType::ALL {
            assert_eq!(ResourceType::of_url(&kind.url()), Some(kind));
        }
        for bad in ["", "type.googleapis.com/", "envoy.config.cluster.v3.Cluster", "a/b"] {
            assert_eq!(ResourceType::of_url(bad), None, "{bad}");
        }
    }
}
