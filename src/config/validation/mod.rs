//! Validation of value ranges and of rules that involve several keys.

mod admin;
mod authentication;
mod rest;
mod tls;
mod warnings;

use std::net::{IpAddr, ToSocketAddrs};

use crate::config::Config;
use crate::sections::documents::DocumentStore;
use crate::sections::proxies::ProxyProtocol;

impl Config {
    /// Checks the rules between keys.
    ///
    /// # Errors
    /// A line per violated rule, each naming the key.
    pub fn validate(&self) -> Result<(), Vec<String>> {
        let mut wrong = Vec::new();
        self.validate_broker(&mut wrong);
        self.validate_cluster(&mut wrong);
        self.validate_limits(&mut wrong);
        wrong.extend(self.quotas.of_clients().err());
        wrong.extend(self.quotas.of_tenants().err());
        self.validate_documents(&mut wrong);
        self.validate_logs(&mut wrong);
        self.validate_tls(&mut wrong);
        self.validate_monitoring(&mut wrong);
        self.validate_ports(&mut wrong);
        self.validate_admin(&mut wrong);
        self.validate_proxies(&mut wrong);
        self.validate_origins(&mut wrong);
        self.validate_reads(&mut wrong);
        self.fleet.validate(&mut wrong);
        self.validate_authentication(&mut wrong);
        if wrong.is_empty() { Ok(()) } else { Err(wrong) }
    }

    fn validate_broker(&self, wrong: &mut Vec<String>) {
        if !self.broker.enabled && self.cluster.initial_contact_points.is_empty() {
            wrong.push(
                "`cluster.initial_contact_points` is empty and `broker.enabled` is false: there is \
                 no broker to talk to"
                    .to_owned(),
            );
        }
        if !self.embedded_broker() {
            return;
        }
        // BrokerInfo counts partitions in one byte (cluster-protocol §4).
        if !(1..=254).contains(&self.broker.partitions) {
            wrong.push("`broker.partitions` must be between 1 and 254".to_owned());
        }
        self.validate_siblings(wrong);
        if self.broker.command_port != 0 && self.broker.command_port == self.broker.internal_port {
            wrong.push("`broker.command_port` and `broker.internal_port` must differ".to_owned());
        }
        match self.broker.host.parse::<IpAddr>() {
            Ok(ip) if ip.is_unspecified() => wrong.push(
                "`broker.host` is a wildcard; members need an address they can reach".to_owned(),
            ),
            _ => {}
        }
    }

    fn validate_siblings(&self, wrong: &mut Vec<String>) {
        let size = self.broker.cluster_size;
        match size {
            0 => wrong.push("`broker.cluster_size` must be at least 1".to_owned()),
            1 => {}
            _ => {
                if !(0..i32::from(size)).contains(&self.broker.node_id) {
                    wrong.push(format!("`broker.node_id` must be from 0 to {}", size - 1));
                }
                if self.broker.contact_points.is_empty() || self.broker.data.is_empty() {
                    wrong.push(format!(
                        "`broker.cluster_size` is {size}: `broker.contact_points` must name the \
                         brokers and `broker.data` a folder that they share"
                    ));
                }
            }
        }
    }

    fn validate_cluster(&self, wrong: &mut Vec<String>) {
        for point in &self.cluster.initial_contact_points {
            let port = point.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
            if port.is_none_or(|port| port == 0) {
                wrong.push(format!(
                    "`cluster.initial_contact_points` has `{point}`, which is not host:port"
                ));
            }
        }
        let advertised = self.cluster.advertised_host.trim();
        if advertised.is_empty() {
            return;
        }
        if advertised.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()) {
            wrong.push(format!(
                "`cluster.advertised_host` is the wildcard `{advertised}`; brokers need an address \
                 they can reach"
            ));
        } else if (advertised, 1).to_socket_addrs().is_err() {
            wrong.push(format!(
                "`cluster.advertised_host` = `{advertised}` cannot be resolved on this machine"
            ));
        }
    }

    fn validate_logs(&self, wrong: &mut Vec<String>) {
        const LEVELS: [&str; 7] = ["off", "fatal", "error", "warn", "info", "debug", "trace"];
        let is_level = |text: &str| LEVELS.iter().any(|level| level.eq_ignore_ascii_case(text));
        if !is_level(&self.log.level) {
            wrong.push(format!("`log.level` = `{}` is no level", self.log.level));
        }
        for directive in &self.log.modules {
            if !directive.split_once('=').is_some_and(|(_, level)| is_level(level.trim())) {
                wrong.push(format!("`log.modules` has `{directive}`, which is not module=level"));
            }
        }
        self.tracing.validate(wrong);
        if !(0.0..=1.0).contains(&self.access_log.sample) {
            wrong.push("`access_log.sample` must be between 0.0 and 1.0".to_owned());
        }
    }

    fn validate_documents(&self, wrong: &mut Vec<String>) {
        let documents = &self.documents;
        if documents.store == DocumentStore::File && documents.directory.trim().is_empty() {
            wrong.push("`documents.directory` is empty, but the store is `file`".to_owned());
        }
    }

    /// Two listeners of one port: the second would only fail when it is started.
    fn validate_ports(&self, wrong: &mut Vec<String>) {
        let wildcard = |host: &str| host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified());
        let listeners = [
            ("grpc", &self.grpc.host, self.grpc.port, true),
            ("rest", &self.rest.host, self.rest.port, self.rest.enabled),
            ("monitoring", &self.monitoring.host, self.monitoring.port, true),
            ("admin", &self.admin.host, self.admin.port, self.admin.enabled),
            ("cluster", &self.cluster.host, self.cluster.port, !self.embedded_broker()),
        ];
        for (place, (one, host, port, on)) in listeners.iter().enumerate() {
            for (other, other_host, other_port, other_on) in listeners.iter().skip(place + 1) {
                let both = *on && *other_on && *port != 0 && port == other_port;
                if both && (host == other_host || wildcard(host) || wildcard(other_host)) {
                    wrong.push(format!("`{one}.port` and `{other}.port` are both {port}"));
                }
            }
        }
    }

    fn validate_proxies(&self, wrong: &mut Vec<String>) {
        if let Err(why) = self.proxies.networks() {
            wrong.push(why);
        }
        let listeners = [("grpc", self.grpc.proxy_protocol), ("rest", self.rest.proxy_protocol)];
        for (table, mode) in listeners {
            if mode != ProxyProtocol::Off && self.proxies.trusted.is_empty() {
                wrong.push(format!(
                    "`{table}.proxy_protocol` is on, but `proxies.trusted` is empty: nobody could \
                     send the header"
                ));
            }
        }
    }

    fn validate_monitoring(&self, wrong: &mut Vec<String>) {
        let threshold = self.monitoring.memory_threshold;
        if !(threshold > 0.0 && threshold < 1.0) {
            wrong.push("`monitoring.memory_threshold` must be between 0 and 1".to_owned());
        }
    }

    fn validate_limits(&self, wrong: &mut Vec<String>) {
        let limits = [
            ("limits.in_flight", self.limits.in_flight),
            ("limits.in_flight_per_session", self.limits.in_flight_per_session),
            ("limits.in_flight_per_partition", self.limits.in_flight_per_partition),
            ("limits.request_bytes", self.limits.request_bytes),
            ("limits.sessions", self.limits.sessions),
            ("limits.connections", self.limits.connections),
            ("limits.calls_per_connection", self.limits.calls_per_connection),
            ("limits.polls_per_job_type", self.limits.polls_per_job_type),
            ("limits.reads", self.limits.reads),
            ("limits.job_streams", self.limits.job_streams),
            ("limits.pushed_jobs", self.limits.pushed_jobs),
            ("limits.pushed_bytes", self.limits.pushed_bytes),
            ("limits.members", self.limits.members),
            ("grpc.max_message_size", self.grpc.max_message_size),
            ("rest.max_body_size", self.rest.max_body_size),
            ("documents.max_document_size", self.documents.max_document_size),
            ("documents.max_total_size", self.documents.max_total_size),
        ];
        for (key, value) in limits {
            if value == 0 {
                wrong.push(format!("`{key}` must be greater than 0"));
            }
        }
        if self.limits.frame_size < self.grpc.max_message_size {
            wrong.push(
                "`limits.frame_size` must not be smaller than `grpc.max_message_size`: a broker's \
                 answer may be as large as the largest request"
                    .to_owned(),
            );
        }
        if self.cluster.request_timeout.is_zero() {
            wrong.push("`cluster.request_timeout` must be greater than 0".to_owned());
        }
        if self.grpc.min_keep_alive_interval.is_zero() {
            wrong.push("`grpc.min_keep_alive_interval` must be greater than 0".to_owned());
        }
    }
}
