//! `/actuator/configprops`: the configuration in force under the names of the JVM gateway's options
//! (monitoring §5.8), as Spring Boot shows it: values, and where those came from that are no defaults.
//!
//! Only options that have a meaning here are shown, and no secret is among them: names of users and
//! passwords in addresses are masked.

use actix_web::HttpRequest;
use actix_web::http::header::{CONTENT_DISPOSITION, HeaderValue};
use actix_web::{HttpResponse, http::StatusCode};
use serde_json::{Map, Value, json};

use super::answers::{actuator, path};
use beegate_config::{Config, LiveConfig};
use beegate_runtime::clock::iso_duration;

/// An option: its name below the prefix, the key that sets it, if one does, and its value; null is
/// not shown.
type Row = (&'static str, Option<&'static str>, fn(&Config) -> Value);

/// Prefix and class of the options that the JVM gateway keeps together.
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
            ("servlet.contextPath", Some("rest.base_path"), |c| given(c.rest.base_path.as_ref())),
        ],
    ),
    (
        "management.server",
        "org.springframework.boot.actuate.autoconfigure.web.server.ManagementServerProperties",
        &[
            ("address", Some("monitoring.host"), |c| json!(c.monitoring.host)),
            ("port", Some("monitoring.port"), |c| json!(c.monitoring.port)),
            ("basePath", Some("monitoring.base_path"), |c| given(c.monitoring.base_path.as_ref())),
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
            ("issuer", Some("authentication.issuer"), |c| given(&c.authentication.issuer)),
            ("issuerBackendUrl", Some("authentication.issuer_backend_url"), |c| {
                given(&c.authentication.issuer_backend_url)
            }),
            ("baseUrl", Some("authentication.identity_base_url"), |c| {
                given(&c.authentication.identity_base_url)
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
    ("cluster.memberId", Some("cluster.member_id"), |c| given(&c.cluster.member_id)),
    ("cluster.host", Some("cluster.host"), |c| json!(c.cluster.host)),
    ("cluster.advertisedHost", Some("cluster.advertised_host"), |c| {
        let own = c.cluster.advertised_host.is_empty();
        json!(if own { &c.cluster.host } else { &c.cluster.advertised_host })
    }),
    ("cluster.port", Some("cluster.port"), |c| json!(c.cluster.port)),
    ("cluster.advertisedPort", Some("cluster.advertised_port"), |c| {
        let own = c.cluster.advertised_port == 0;
        json!(if own { c.cluster.port } else { c.cluster.advertised_port })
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
        given(&c.cluster.tls.certificate_chain_file)
    }),
    ("cluster.security.privateKeyPath", Some("cluster.tls.private_key_file"), |c| {
        given(&c.cluster.tls.private_key_file)
    }),
    ("cluster.security.keyStore", None, |_| json!({})),
    ("cluster.messageCompression", None, |_| json!("NONE")),
    ("security.enabled", Some("grpc.tls.enabled"), |c| json!(c.grpc.tls.enabled)),
    ("security.certificateChainPath", Some("grpc.tls.certificate_chain_file"), |c| {
        given(&c.grpc.tls.certificate_chain_file)
    }),
    ("security.privateKeyPath", Some("grpc.tls.private_key_file"), |c| {
        given(&c.grpc.tls.private_key_file)
    }),
    ("security.authentication.mode", Some("authentication.mode"), |c| {
        match c.authentication.mode {
            // The JVM gateway's name for the default.
            beegate_config::AuthenticationMode::Auto => json!("NONE"),
            mode => capitals(&json!(mode)),
        }
    }),
    ("security.authentication.identity.audience", Some("authentication.audience"), |c| {
        given(&c.authentication.audience.join(","))
    }),
    ("security.authentication.identity.type", Some("authentication.provider"), provider),
    ("security.keyStore", None, |_| json!({})),
    ("longPolling.enabled", Some("long_polling.enabled"), |c| json!(c.long_polling.enabled)),
    ("longPolling.timeout", Some("long_polling.timeout"), |c| millis(c.long_polling.timeout)),
    ("longPolling.probeTimeout", Some("long_polling.probe_timeout"), |c| {
        millis(c.long_polling.probe_timeout)
    }),
    ("longPolling.minEmptyResponses", Some("long_polling.min_empty_responses"), |c| {
        json!(c.long_polling.min_empty_responses)
    }),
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

fn given(text: &str) -> Value {
    if text.is_empty() { Value::Null } else { json!(text) }
}

fn bytes(size: usize) -> Value {
    json!(format!("{size}B"))
}

fn millis(duration: std::time::Duration) -> Value {
    json!(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX))
}

fn provider(config: &Config) -> Value {
    capitals(&json!(config.authentication.provider))
}

fn capitals(name: &Value) -> Value {
    name.as_str().map_or(Value::Null, |name| json!(name.to_ascii_uppercase()))
}

/// Puts a value below a dotted name.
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

/// Where a value is from, as Spring Boot tells it; an empty object for a default.
fn input(key: Option<&str>, value: &Value, told: &Value) -> Value {
    let origin = key.and_then(|key| told[key]["source"].as_str()).unwrap_or("default");
    let origin = match origin.strip_prefix("environment variable ") {
        _ if origin == "default" => None,
        Some(name) => Some(format!("System Environment Property \"{name}\"")),
        None => Some(origin.to_owned()),
    };
    let one = |value: &Value| match &origin {
        None => json!({}),
        Some(origin) => {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            json!({ "value": text, "origin": origin })
        }
    };
    match value {
        Value::Array(items) => items.iter().map(one).collect(),
        Value::Object(_) => json!({}),
        value => one(value),
    }
}

fn bean((prefix, _, rows): &Bean, config: &Config, told: &Value) -> Value {
    let (mut properties, mut inputs) = (Map::new(), Map::new());
    for (name, key, value) in *rows {
        let mut value = value(config);
        if value.is_null() {
            continue;
        }
        // An address may have a password in it, which is masked where all keys are told.
        if value.as_str().is_some_and(|text| text.contains("://")) {
            value = key.map_or(Value::Null, |key| told[key]["value"].clone());
        }
        put(&mut inputs, name, input(*key, &value, told));
        put(&mut properties, name, value);
    }
    json!({ "prefix": prefix, "properties": properties, "inputs": inputs })
}

/// The beans whose prefix begins so.
fn shown(force: &LiveConfig, start: &str) -> Value {
    let (config, told) = (force.config(), force.snapshot());
    let chosen = BEANS.iter().filter(|(prefix, ..)| prefix.starts_with(start));
    let beans: Map<String, Value> = chosen
        .map(|one| (format!("{}-{}", one.0, one.1), bean(one, &config, &told["keys"])))
        .collect();
    json!({ "contexts": { "application": { "beans": beans } } })
}

/// Answers for `/actuator/configprops` and a prefix below it; `None` for any other path.
pub(super) fn answer(request: &HttpRequest, force: &LiveConfig) -> Option<HttpResponse> {
    let rest = path(request)?.strip_prefix("/actuator/configprops")?;
    let prefix = match rest {
        "" => "",
        rest => rest.strip_prefix('/').filter(|prefix| !prefix.contains('/'))?,
    };
    let body = shown(force, prefix);
    if body["contexts"]["application"]["beans"].as_object().is_none_or(Map::is_empty) {
        return Some(HttpResponse::NotFound().finish());
    }
    let mut response = actuator(request, StatusCode::OK, body.to_string());
    // Spring Boot's, for paths that look as if they had the ending of a file.
    if prefix.contains('.') {
        let inline = HeaderValue::from_static("inline;filename=f.txt");
        response.headers_mut().insert(CONTENT_DISPOSITION, inline);
    }
    Some(response)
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
    fn values_are_those_in_force_and_say_where_they_are_from() {
        let force = LiveConfig::new(
            loaded(&[
                ("ZEEBE_GATEWAY_NETWORK_PORT", "27000"),
                ("ZEEBE_GATEWAY_CLUSTER_MEMBERSHIP_PROBETIMEOUT", "250ms"),
                ("CAMUNDA_IDENTITY_ISSUER", "https://me:pw@idp/realm"),
            ]),
            None,
        );
        let all = shown(&force, "");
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
        let some = shown(&force, "management.health");
        assert_eq!(some["contexts"]["application"]["beans"].as_object().map(Map::len), Some(3));
    }

    #[test]
    fn keys_are_those_of_the_configuration() {
        let told = LiveConfig::new(loaded(&[]), None).snapshot();
        for (name, key, _) in BEANS.iter().flat_map(|(_, _, rows)| *rows) {
            let known = key.is_none_or(|key| told["keys"][key].is_object());
            assert!(known, "{name}: {key:?}");
        }
    }
}
