//! The resources of a fleet as messages of the Envoy API.

use prost::Message;
use prost_types::Any;

use super::resource::{Name, ResourceType, type_url};
use super::targets::{Endpoint, Group, groups};
use beegate_proto::xds::envoy::config::cluster::v3 as cds;
use beegate_proto::xds::envoy::config::core::v3 as core;
use beegate_proto::xds::envoy::config::endpoint::v3 as eds;
use beegate_proto::xds::envoy::config::listener::v3 as lds;
use beegate_proto::xds::envoy::config::route::v3 as rds;
use beegate_proto::xds::envoy::extensions::filters::http::router::v3::Router;
use beegate_proto::xds::envoy::extensions::filters::network::http_connection_manager::v3 as hcm;

const ROUTER: &str = "envoy.extensions.filters.http.router.v3.Router";
const MANAGER: &str =
    "envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager";

/// Builds the resource of this type and name for a client in this rack.
pub fn resource(
    kind: ResourceType,
    name: Name<'_>,
    endpoints: &[Endpoint],
    rack: Option<&str>,
) -> Any {
    let value = match kind {
        ResourceType::Cluster => cluster(name).encode_to_vec(),
        ResourceType::Endpoints => assignment(name, &groups(endpoints, rack)).encode_to_vec(),
        ResourceType::Listener => listener(name).encode_to_vec(),
        ResourceType::Route => route(name).encode_to_vec(),
    };
    Any { type_url: kind.url(), value }
}

fn packed(name: &str, message: &impl Message) -> Any {
    Any { type_url: type_url(name), value: message.encode_to_vec() }
}

/// A config source that refers to the current ADS stream.
fn ads_source() -> core::ConfigSource {
    use core::config_source::ConfigSourceSpecifier::Ads;
    let specifier = Ads(core::AggregatedConfigSource {});
    core::ConfigSource { config_source_specifier: Some(specifier) }
}

fn listener(name: Name<'_>) -> lds::Listener {
    let router = hcm::HttpFilter {
        name: "router".to_owned(),
        config_type: Some(hcm::http_filter::ConfigType::TypedConfig(packed(ROUTER, &Router {}))),
    };
    let routes = hcm::Rds {
        config_source: Some(ads_source()),
        route_config_name: name.of(ResourceType::Route),
    };
    let manager = hcm::HttpConnectionManager {
        route_specifier: Some(hcm::http_connection_manager::RouteSpecifier::Rds(routes)),
        http_filters: vec![router],
    };
    lds::Listener {
        name: name.of(ResourceType::Listener),
        api_listener: Some(lds::ApiListener { api_listener: Some(packed(MANAGER, &manager)) }),
    }
}

/// Routes every call to the cluster. It sets no retries, because a command must not run twice, and
/// no timeout, because job streams are unbounded.
fn route(name: Name<'_>) -> rds::RouteConfiguration {
    use rds::route::Action;
    use rds::route_action::ClusterSpecifier;
    use rds::route_match::PathSpecifier;
    let cluster = ClusterSpecifier::Cluster(name.of(ResourceType::Cluster));
    let all = rds::Route {
        r#match: Some(rds::RouteMatch {
            path_specifier: Some(PathSpecifier::Prefix(String::new())),
        }),
        action: Some(Action::Route(rds::RouteAction { cluster_specifier: Some(cluster) })),
    };
    let host = rds::VirtualHost {
        name: "all".to_owned(),
        domains: vec!["*".to_owned()],
        routes: vec![all],
    };
    rds::RouteConfiguration { name: name.of(ResourceType::Route), virtual_hosts: vec![host] }
}

/// Round robin over the assigned endpoints. It lifts the clients' default limit of 1024 concurrent
/// calls (gRPC proposal A32), which a process with many workers would reach.
fn cluster(name: Name<'_>) -> cds::Cluster {
    use cds::cluster::{ClusterDiscoveryType, DiscoveryType, EdsClusterConfig, LbPolicy};
    let unlimited = cds::circuit_breakers::Thresholds { max_requests: Some(u32::MAX) };
    cds::Cluster {
        name: name.of(ResourceType::Cluster),
        cluster_discovery_type: Some(ClusterDiscoveryType::Type(DiscoveryType::Eds.into())),
        eds_cluster_config: Some(EdsClusterConfig {
            eds_config: Some(ads_source()),
            service_name: name.of(ResourceType::Endpoints),
        }),
        lb_policy: LbPolicy::RoundRobin.into(),
        circuit_breakers: Some(cds::CircuitBreakers { thresholds: vec![unlimited] }),
    }
}

fn assignment(name: Name<'_>, groups: &[Group<'_>]) -> eds::ClusterLoadAssignment {
    eds::ClusterLoadAssignment {
        cluster_name: name.of(ResourceType::Endpoints),
        endpoints: groups.iter().map(locality).collect(),
    }
}

/// A locality's weight is its number of gateways, so that all gateways of one priority get an equal
/// share. Weights ignore load, because clients would otherwise oscillate between gateways.
fn locality(group: &Group<'_>) -> eds::LocalityLbEndpoints {
    let zone = group.rack.to_owned();
    eds::LocalityLbEndpoints {
        locality: Some(core::Locality { zone, ..core::Locality::default() }),
        lb_endpoints: group.endpoints.iter().map(|endpoint| gateway(endpoint)).collect(),
        load_balancing_weight: Some(u32::try_from(group.endpoints.len()).unwrap_or(u32::MAX)),
        priority: group.priority,
    }
}

fn gateway(endpoint: &Endpoint) -> eds::LbEndpoint {
    use core::socket_address::PortSpecifier;
    let socket = core::SocketAddress {
        address: endpoint.address.to_string(),
        port_specifier: Some(PortSpecifier::PortValue(u32::from(endpoint.port))),
    };
    let address = core::Address { address: Some(core::address::Address::SocketAddress(socket)) };
    let endpoint = eds::Endpoint { address: Some(address) };
    eds::LbEndpoint {
        host_identifier: Some(eds::lb_endpoint::HostIdentifier::Endpoint(endpoint)),
        health_status: core::HealthStatus::Healthy.into(),
        load_balancing_weight: Some(1),
    }
}
