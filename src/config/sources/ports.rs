//! Ports: all moved at once, and what to do when one is taken.

use std::io::{Error, ErrorKind};

use toml::Value;

use super::merge::{Merge, slot};
use crate::error::{ConfigError, Source};

/// By how much an offset of 1 moves a port, as of Zeebe's brokers.
const STEP: i64 = 10;
/// What an offset moves. Ports that others are told stand for something in between, so they stay.
const PORTS: [&str; 7] = [
    "admin.port",
    "broker.command_port",
    "broker.internal_port",
    "cluster.port",
    "grpc.port",
    "monitoring.port",
    "rest.port",
];

impl Merge {
    /// Moves all ports by `port_offset`, which is none any more after that: what is in force, and printed,
    /// are the ports that are listened on.
    pub(super) fn move_ports(&mut self) -> Result<(), ConfigError> {
        let offset = self.value("port_offset").and_then(Value::as_integer).unwrap_or_default();
        if offset == 0 {
            return Ok(());
        }
        let at = self.sources.get("port_offset").cloned().unwrap_or(Source::Default);
        for key in PORTS {
            let Some(Value::Integer(port)) = slot(self.table(), key) else { continue };
            // 0 takes a free one.
            let moved =
                if *port == 0 { 0 } else { port.saturating_add(offset.saturating_mul(STEP)) };
            if u16::try_from(moved).is_err() {
                let cause = format!("= {offset} would move `{key}` to {moved}, which is no port");
                return Err(ConfigError::BadValue { at, key: "port_offset".to_owned(), cause });
            }
            *port = moved;
        }
        if let Some(offset) = slot(self.table(), "port_offset") {
            *offset = Value::Integer(0);
        }
        Ok(())
    }
}

/// Says why a port cannot be listened on, and how to have another one. Its key is `name` in `table`.
#[must_use]
pub fn not_bound(table: &str, name: &str, cause: &Error) -> String {
    let help = match cause.kind() {
        ErrorKind::AddrInUse => format!(
            "; another program has the port: --set {table}.{name}=N takes port N, --set port_offset=1 \
             moves all ports by {STEP}"
        ),
        ErrorKind::PermissionDenied => {
            format!("; ports below 1024 need a privilege: --set {table}.{name}=8080 takes another")
        }
        _ => String::new(),
    };
    format!("{cause}{help}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, Layers, Loaded};

    fn load(pairs: &[(&str, &str)]) -> Result<Loaded, ConfigError> {
        let command_line = pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        Layers { command_line, ..Layers::default() }.load()
    }

    #[test]
    fn an_offset_moves_every_port_that_is_listened_on() {
        let config = load(&[("port_offset", "2"), ("rest.port", "0"), ("grpc.port", "1000")]);
        let config = config.expect("valid").config;
        let ports = [config.monitoring.port, config.admin.port, config.cluster.port];
        assert_eq!(ports, [9620, 9621, 26522]);
        assert_eq!((config.broker.command_port, config.broker.internal_port), (26521, 26522));
        assert_eq!((config.grpc.port, config.rest.port), (1020, 0));
        assert_eq!(config.port_offset, 0, "what is printed can be loaded again");
        let error = load(&[("port_offset", "9000")]).expect_err("too far").to_string();
        assert!(
            error.starts_with("--set: `port_offset` = 9000 would move `admin.port`"),
            "{error}"
        );
    }

    #[test]
    fn every_key_of_a_port_is_moved_or_told_to_others() {
        let named = crate::reload::values(&Config::defaults());
        for key in named.keys().filter(|key| key.ends_with("port")) {
            assert!(PORTS.contains(&key.as_str()) || key.contains("advertised"), "{key}");
        }
    }

    #[test]
    fn a_taken_port_comes_with_ways_out() {
        let told = not_bound("grpc", "port", &ErrorKind::AddrInUse.into());
        assert!(told.contains("--set grpc.port=N") && told.contains("port_offset=1"), "{told}");
        assert!(!told.contains('\n'));
        assert_eq!(not_bound("a", "b", &ErrorKind::TimedOut.into()), "timed out");
    }
}
