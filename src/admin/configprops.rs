//! `/actuator/configprops`: the effective configuration under the JVM gateway's option names
//! (monitoring §5.8), in Spring Boot's format, with the source of each non-default value.
//!
//! Only options that beegate supports are listed. None is a secret, and credentials in URLs are
//! masked.

use actix_web::HttpRequest;
use actix_web::http::header::{CONTENT_DISPOSITION, HeaderValue};
use actix_web::{HttpResponse, http::StatusCode};
use serde_json::{Map, Value, json};

use super::responses::actuator;
use beegate_config::{Config, LiveConfig};
use beegate_runtime::clock::iso_duration;

/// An option: its name below the prefix, the key that sets it, if any, and its value. Null values
/// are omitted.
type Row = (&'static str, Option<&'static str>, fn(&Config) -> Value);

/// A group of the JVM gateway's options: prefix, class and options.
type Bean = (&'static str, &'static str, &'static [Row]);

const BEANS: &[Bean] = &[
    (
        "zeebe.gateway",
        "io.camunda.application.commons.configuration.GatewayBasedConfiguration\
         $GatewayBasedProperties",
        GATEWAY,
    ),
    (
        "server",
        "org.springframework.boot.autoconfigure.web.ServerProperties",
        &[
            ("address", Some("rest.host"), |c| json!(c.rest.host)),
            ("port", Some("rest.port"), |c| json!(c.rest.port)),
            ("servlet.contextPath", Some("rest.base_path"), |c| {
                non_empty(c.rest.base_path.as_ref())
            }),
        ],
    ),
    (
        "management.server",
        "org.springframework.boot.actuate.autoconfigure.web.server.ManagementServerProperties",
        &[
            ("address", Some("monitoring.host"), |c| json!(c.monitoring.host)),
            ("port", Some("monitoring.port"), |c| json!(c.monitoring.port)),
            ("basePath", Some("monitoring.base_path"), |c| {
                non_empty(c.monitoring.base_path.as_ref())
            }),
            ("ssl.enabled", Some("monitoring.tls.enabled"), |c| json!(c.monitoring.tls.enabled)),
        ],
    ),
    (
        "management.health.liveness.gateway-clusterawareness",
        "io.camunda.zeebe.gateway.impl.probes.liveness\
         .LivenessClusterAwarenessHealthIndicatorProperties",
        &[("maxDowntime", Some("monitoring.brokers_max_downtime"), |c| {
            json!(iso_duration(c.monitoring.brokers_max_downtime))
        })],
    ),
    (
        "management.health.liveness.gateway-partitionleaderawareness",
        "io.camunda.zeebe.gateway.impl.probes.liveness\
         .LivenessPartitionLeaderAwarenessHealthIndicatorProperties",
        &[("maxDowntime", Some("monitoring.leaders_max_downtime"), |c| {
            json!(iso_duration(c.monitoring.leaders_max_downtime))
        })],
    ),
    (
        "management.health.liveness.memory",
        "io.camunda.zeebe.util.liveness.LivenessMemoryHealthIndicatorProperties",
        &[("threshold", Some("monitoring.memory_threshold"), |c| {
            json!(c.monitoring.memory_threshold)
        })],
    ),
    (
        "spring.lifecycle",
        "org.springframework.boot.autoconfigure.context.LifecycleProperties",
        &[("timeoutPerShutdownPhase", Some("drain.timeout"), |c| {
            json!(iso_duration(c.drain.timeout))
        })],
    ),
    (
        "spring.servlet.multipart",
        "org.springframework.boot.autoconfigure.web.servlet.MultipartProperties",
        &[
            ("maxFileSize", Some("documents.max_document_size"), |c| {
                bytes(c.documents.max_document_size)
            }),
            ("maxRequestSize", Some("rest.max_body_size"), |c| bytes(c.rest.max_body_size)),
        ],
    ),
    (
        "camunda.identity",
        "io.camunda.identity.autoconfigure.IdentityProperties",
        &[
            ("type", Some("authentication.provider"), provider),
            ("issuer", Some("authentication.issuer"), |c| non_empty(&c.authentication.issuer)),
            ("issuerBackendUrl", Some("authentication.issuer_backend_url"), |c| {
                non_empty(&c.authentication.issuer_backend_url.to_string())
            }),
            ("baseUrl", Some("authentication.identity_base_url"), |c| {
                non_empty(&c.authentication.identity_base_url.to_string())
            }),
        ],
    ),
];

const GATEWAY: &[Row] = &[
    ("cluster.initialContactPoints", Some("cluster.initial_contact_points"), |c| {
        json!(c.cluster.initial_contact_points)
    }),
    ("cluster.requestTimeout", Some("cluster.request_timeout"), |c| {
        json!(iso_duration(c.cluster.request_timeout))
    }),
    ("cluster.clusterName", Some("cluster.name"), |c| json!(c.cluster.name)),
    ("cluster.memberId", Some("cluster.member_id"), |c| non_empty(&c.cluster.member_id)),
    ("cluster.host", Some("cluster.host"), |c| json!(c.cluster.host)),
    ("cluster.advertisedHost", Some("cluster.advertised_host"), |c| {
        let unset = c.cluster.advertised_host.is_empty();
        json!(if unset { &c.cluster.host } else { &c.cluster.advertised_host })
    }),
    ("cluster.port", Some("cluster.port"), |c| json!(c.cluster.port)),
    ("cluster.advertisedPort", Some("cluster.advertised_port"), |c| {
        let unset = c.cluster.advertised_port == 0;
        json!(if unset { c.cluster.port } else { c.cluster.advertised_port })
    }),
    ("cluster.membership.broadcastUpdates", Some("cluster.membership.broadcast_updates"), |c| {
        json!(c.cluster.membership.broadcast_updates)
    }),
    ("cluster.membership.broadcastDisputes", Some("cluster.membership.broadcast_disputes"), |c| {
        json!(c.cluster.membership.broadcast_disputes)
    }),
    ("cluster.membership.notifySuspect", Some("cluster.membership.notify_suspect"), |c| {
        json!(c.cluster.membership.notify_suspect)
    }),
    ("cluster.membership.gossipInterval", Some("cluster.membership.gossip_interval"), |c| {
        json!(iso_duration(c.cluster.membership.gossip_interval))
    }),
    ("cluster.membership.gossipFanout", Some("cluster.membership.gossip_fanout"), |c| {
        json!(c.cluster.membership.gossip_fanout)
    }),
    ("cluster.membership.probeInterval", Some("cluster.membership.probe_interval"), |c| {
        json!(iso_duration(c.cluster.membership.probe_interval))
    }),
    ("cluster.membership.probeTimeout", Some("cluster.membership.probe_timeout"), |c| {
        json!(iso_duration(c.cluster.membership.probe_timeout))
    }),
    ("cluster.membership.suspectProbes", Some("cluster.membership.suspect_probes"), |c| {
        json!(c.cluster.membership.suspect_probes)
    }),
    ("cluster.membership.failureTimeout", Some("cluster.membership.failure_timeout"), |c| {
        json!(iso_duration(c.cluster.membership.failure_timeout))
    }),
    ("cluster.membership.syncInterval", Some("cluster.membership.sync_interval"), |c| {
        json!(iso_duration(c.cluster.membership.sync_interval))
    }),
    ("cluster.security.enabled", Some("cluster.tls.enabled"), |c| json!(c.cluster.tls.enabled)),
    ("cluster.security.certificateChainPath", Some("cluster.tls.certificate_chain_file"), |c| {
        non_empty(&c.cluster.tls.certificate_chain_file)
    }),
    ("cluster.security.privateKeyPath", Some("cluster.tls.private_key_file"), |c| {
        non_empty(&c.cluster.tls.private_key_file)
    }),
    ("cluster.security.keyStore", None, |_| json!({})),
    ("cluster.messageCompression", None, |_| json!("NONE")),
    ("security.enabled", Some("grpc.tls.enabled"), |c| json!(c.grpc.tls.enabled)),
    ("security.certificateChainPath", Some("grpc.tls.certificate_chain_file"), |c| {
        non_empty(&c.grpc.tls.certificate_chain_file)
    }),
    ("security.privateKeyPath", Some("grpc.tls.private_key_file"), |c| {
        non_empty(&c.grpc.tls.private_key_file)
    }),
    ("security.authentication.mode", Some("authentication.mode"), |c| {
        upper_case(&json!(c.authentication.mode))
    }),
    ("security.authentication.identity.audience", Some("authentication.audience"), |c| {
        non_empty(&c.authentication.audience.join(","))
    }),
    ("security.authentication.identity.type", Some("authentication.provider"), provider),
    ("security.keyStore", None, |_| json!({})),
    ("longPolling.enabled", Some("long_polling.enabled"), |c| json!(c.long_polling.enabled)),
    ("longPolling.timeout", Some("long_polling.timeout"), |c| millis(c.long_polling.timeout)),
    ("longPolling.probeTimeout", Some("long_polling.probe_timeout"), |c| {
        millis(c.long_polling.probe_timeout)
    }),
    ("longPolling.minEmptyResponses", None, |_| json!(3)),
    ("multiTenancy.enabled", Some("multi_tenancy.enabled"), |c| json!(c.multi_tenancy.enabled)),
    ("filters", None, |_| json!([])),
    ("network.host", Some("grpc.host"), |c| json!(c.grpc.host)),
    ("network.port", Some("grpc.port"), |c| json!(c.grpc.port)),
    ("network.minKeepAliveInterval", Some("grpc.min_keep_alive_interval"), |c| {
        json!(iso_duration(c.grpc.min_keep_alive_interval))
    }),
    ("network.maxMessageSize", Some("grpc.max_message_size"), |c| bytes(c.grpc.max_message_size)),
    ("interceptors", None, |_| json!([])),
];

fn non_empty(string: &str) -> Value {
    if string.is_empty() { Value::Null } else { json!(string) }
}

fn bytes(size: usize) -> Value {
    json!(format!("{size}B"))
}

fn millis(duration: std::time::Duration) -> Value {
    json!(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX))
}

fn provider(config: &Config) -> Value {
    upper_case(&json!(config.authentication.provider))
}

fn upper_case(name: &Value) -> Value {
    name.as_str().map_or(Value::Null, |name| json!(name.to_ascii_uppercase()))
}

/// Inserts a value at a dotted path.
fn put(into: &mut Map<String, Value>, name: &str, value: Value) {
    match name.split_once('.') {
        None => drop(into.insert(name.to_owned(), value)),
        Some((first, rest)) => {
            let inner = into.entry(first).or_insert_with(|| json!({}));
            if let Value::Object(inner) = inner {
                put(inner, rest, value);
            }
        }
    }
}

/// A value's origin in Spring Boot's format; an empty object for a default.
fn input(key: Option<&str>, value: &Value, snapshot: &Value) -> Value {
    let origin = key.and_then(|key| snapshot[key]["source"].as_str()).unwrap_or("default");
    let origin = match origin.strip_prefix("environment variable ") {
        _ if origin == "default" => None,
        Some(name) => Some(format!("System Environment Property \"{name}\"")),
        None => Some(origin.to_owned()),
    };
    let one = |value: &Value| match &origin {
        None => json!({}),
        Some(origin) => {
            let string = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            json!({ "value": string, "origin": origin })
        }
    };
    match value {
        Value::Array(items) => items.iter().map(one).collect(),
        Value::Object(_) => json!({}),
        value => one(value),
    }
}

fn bean((prefix, _, rows): &Bean, config: &Config, snapshot: &Value) -> Value {
    let mut properties = Map::new();
    let mut inputs = Map::new();
    for (name, key, value) in *rows {
        let mut value = value(config);
        if value.is_null() {
            continue;
        }
        // A URL may contain a password; the snapshot has it masked.
        if value.as_str().is_some_and(|string| string.contains("://")) {
            value = key.map_or(Value::Null, |key| snapshot[key]["value"].clone());
        }
        put(&mut inputs, name, input(*key, &value, snapshot));
        put(&mut properties, name, value);
    }
    json!({ "prefix": prefix, "properties": properties, "inputs": inputs })
}

/// The beans whose prefix starts with `start`.
fn properties_of(live: &LiveConfig, start: &str) -> Value {
    let config = live.config();
    let snapshot = live.snapshot();
    let chosen = BEANS.iter().filter(|(prefix, ..)| prefix.starts_with(start));
    let beans: Map<String, Value> = chosen
        .map(|one| (format!("{}-{}", one.0, one.1), bean(one, &config, &snapshot["keys"])))
        .collect();
    json!({ "contexts": { "application": { "beans": beans } } })
}

/// The options whose prefix begins with `prefix`.
pub(super) fn respond(request: &HttpRequest, live: &LiveConfig, prefix: &str) -> HttpResponse {
    let body = properties_of(live, prefix);
    if body["contexts"]["application"]["beans"].as_object().is_none_or(Map::is_empty) {
        return HttpResponse::NotFound().finish();
    }
    let mut response = actuator(request, StatusCode::OK, body.to_string());
    // Spring Boot adds this header when the path seems to have a file extension.
    if prefix.contains('.') {
        let inline = HeaderValue::from_static("inline;filename=f.txt");
        response.headers_mut().insert(CONTENT_DISPOSITION, inline);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_config::{Layers, Loaded};

    fn loaded(set: &[(&str, &str)]) -> Loaded {
        let environment = set.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
        Layers { environment, ..Layers::default() }.load().expect("loads")
    }

    #[test]
    fn values_are_the_effective_ones_and_have_an_origin() {
        let live = LiveConfig::new(
            loaded(&[
                ("ZEEBE_GATEWAY_NETWORK_PORT", "27000"),
                ("ZEEBE_GATEWAY_CLUSTER_MEMBERSHIP_PROBETIMEOUT", "250ms"),
                ("CAMUNDA_IDENTITY_ISSUER", "https://me:pw@idp/realm"),
            ]),
            None,
        );
        let all = properties_of(&live, "");
        let beans = &all["contexts"]["application"]["beans"];
        assert_eq!(beans.as_object().map(Map::len), Some(BEANS.len()));
        let of = |prefix: &str| {
            let beans = beans.as_object().expect("beans");
            beans.values().find(|bean| bean["prefix"] == prefix).expect(prefix)
        };
        let gateway = of("zeebe.gateway");
        assert_eq!(gateway["properties"]["network"]["port"], 27000);
        let expected = json!({
            "value": "27000",
            "origin": "System Environment Property \"ZEEBE_GATEWAY_NETWORK_PORT\"",
        });
        assert_eq!(gateway["inputs"]["network"]["port"], expected);
        assert_eq!(gateway["inputs"]["network"]["host"], json!({}));
        assert_eq!(gateway["properties"]["cluster"]["membership"]["probeTimeout"], "PT0.25S");
        assert_eq!(of("camunda.identity")["properties"]["issuer"], "https://******@idp/realm");
        assert!(!all.to_string().contains("me:pw"), "{all}");
        let some = properties_of(&live, "management.health");
        assert_eq!(some["contexts"]["application"]["beans"].as_object().map(Map::len), Some(3));
    }

    #[test]
    fn keys_are_those_of_the_configuration() {
        let snapshot = LiveConfig::new(loaded(&[]), None).snapshot();
        for (name, key, _) in BEANS.iter().flat_map(|(_, _, rows)| *rows) {
            let known = key.is_none_or(|key| snapshot["keys"][key].is_object());
            assert!(known, "{name}: {key:?}");
        }
    }
}
