//! The rule for a gateway without `authentication.mode`: nobody without credentials reaches it from
//! another machine, unless a setting says so. The settings alone decide, once, at the start.

use crate::config::Config;
use crate::host::is_loopback;
use crate::sections::authentication::{AuthenticationMode, ImpliedBy};

/// The host of a listener that has none, and may serve other machines.
pub(crate) const WILDCARD: &str = "0.0.0.0";

impl Config {
    /// Sets the mode that no setting has named. `has_old_points` says whether the contact points
    /// have one of Camunda's names from before 8.8.
    pub(crate) fn imply_mode(&mut self, is_dev: bool, has_old_points: bool) {
        if self.enforces_authorizations() {
            self.authentication.mode = AuthenticationMode::Cluster;
            return;
        }
        let has_api = !self.rest.reads_from.is_empty();
        if self.brokers().is_embedded() && !has_api {
            // The name covers ::1 too, which some clients reach by default.
            self.default_hosts("localhost");
        }
        let reason = if has_api {
            ImpliedBy::ReadsFrom
        } else if is_dev {
            ImpliedBy::Development
        } else if has_old_points && !self.brokers().is_embedded() && self.open_listener().is_some()
        {
            ImpliedBy::OldGateway
        } else {
            ImpliedBy::Loopback
        };
        self.authentication.mode = reason.mode();
        self.authentication.implied_by = Some(reason);
    }

    /// Gives gRPC, REST and monitoring this host, unless they have one.
    pub(crate) fn default_hosts(&mut self, default: &str) {
        for host in [&mut self.grpc.host, &mut self.rest.host, &mut self.monitoring.host] {
            if host.is_empty() {
                default.clone_into(host);
            }
        }
    }

    /// Checks that a gateway may start in its mode.
    ///
    /// # Errors
    /// Other machines could call without credentials, and no setting says that they may.
    pub fn check_mode(&self) -> Result<(), String> {
        if self.authentication.implied() != Some(ImpliedBy::Loopback) {
            return Ok(());
        }
        let Some((key, host)) = self.open_listener() else { return Ok(()) };
        Err(format!(
            "no `authentication.mode` is set, and `{key}` is {host}, so other machines could call \
             without credentials. For a secured cluster, set `rest.reads_from` to its REST API, \
             which implies the mode `cluster`. To accept everybody, set `authentication.mode` to \
             `none`. For development, run `beegate dev`, or in a container `beegate dev --ip \
             0.0.0.0`"
        ))
    }

    /// The key and the host of a listener for clients that other machines can reach.
    pub(crate) fn open_listener(&self) -> Option<(&'static str, &str)> {
        if !is_loopback(&self.grpc.host) {
            return Some(("grpc.host", &self.grpc.host));
        }
        if self.rest.enabled && !is_loopback(&self.rest.host) {
            return Some(("rest.host", &self.rest.host));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{DEFAULTS, Layers, Loaded};

    const POINTS: &str = "BEEGATE_CLUSTER_INITIAL_CONTACT_POINTS=a:26502";
    const OLD_POINTS: &str = "ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINTS=a:26502";
    const API: &str = "BEEGATE_REST_READS_FROM=http://a:8080";
    const LOCAL_GRPC: &str = "BEEGATE_GRPC_HOST=127.0.0.1";
    const LOCAL_REST: &str = "BEEGATE_REST_HOST=::1";
    const NONE: &str = "BEEGATE_AUTHENTICATION_MODE=none";
    const OLD_NONE: &str = "ZEEBE_GATEWAY_SECURITY_AUTHENTICATION_MODE=none";

    fn load(file: &str, variables: &[&str]) -> Loaded {
        let pairs = variables.iter().map(|pair| pair.split_once('=').expect("NAME=value"));
        let environment = pairs.map(|(name, text)| (name.to_owned(), text.to_owned())).collect();
        let file = Some(("gate.toml".to_owned(), file.to_owned()));
        Layers { file, environment, ..Layers::default() }.load().expect("loads")
    }

    #[test]
    fn the_first_row_that_applies_decides() {
        use AuthenticationMode::Cluster;
        use ImpliedBy::{Loopback, OldGateway, ReadsFrom};
        let open = AuthenticationMode::None;
        let rows: &[(&[&str], _, _, &str)] = &[
            (&[], open, Some(Loopback), "localhost"),
            (&[NONE], open, None, WILDCARD),
            (&["BEEGATE_BROKER_AUTHORIZATIONS=true"], Cluster, None, WILDCARD),
            (&[API], Cluster, Some(ReadsFrom), WILDCARD),
            (&[POINTS, API], Cluster, Some(ReadsFrom), WILDCARD),
            (&[OLD_POINTS, API], Cluster, Some(ReadsFrom), WILDCARD),
            (&[POINTS, API, LOCAL_GRPC, LOCAL_REST], Cluster, Some(ReadsFrom), "127.0.0.1"),
            (&[POINTS, API, NONE], open, None, WILDCARD),
            (&[POINTS, LOCAL_GRPC, LOCAL_REST], open, Some(Loopback), "127.0.0.1"),
            (&[POINTS, LOCAL_GRPC, "BEEGATE_REST_ENABLED=no"], open, Some(Loopback), "127.0.0.1"),
            (&[OLD_POINTS, LOCAL_GRPC, LOCAL_REST], open, Some(Loopback), "127.0.0.1"),
            (&[OLD_POINTS], open, Some(OldGateway), WILDCARD),
            (&["ZEEBE_BROKER_CLUSTER_INITIALCONTACTPOINTS=a:1"], open, Some(OldGateway), WILDCARD),
            (&[OLD_POINTS, NONE], open, None, WILDCARD),
        ];
        // The output of `--print-defaults` has every key, but chooses nothing.
        for file in ["", DEFAULTS] {
            for (variables, mode, reason, host) in rows {
                let config = load(file, variables).config;
                let settings = &config.authentication;
                assert_eq!((settings.mode, settings.implied()), (*mode, *reason), "{variables:?}");
                assert_eq!(config.grpc.host, *host, "{variables:?}");
                assert_eq!(config.check_mode(), Ok(()), "{variables:?}");
            }
        }
    }

    #[test]
    fn monitoring_is_local_only_with_an_embedded_broker_that_is() {
        let rows: &[(&[&str], &str)] = &[
            (&[], "localhost"),
            (&["BEEGATE_MONITORING_HOST=0.0.0.0"], WILDCARD),
            (&[NONE], WILDCARD),
            (&[POINTS, API], WILDCARD),
            (&[POINTS, LOCAL_GRPC, LOCAL_REST], WILDCARD),
        ];
        for file in ["", DEFAULTS, include_str!("../../config.toml")] {
            for (variables, host) in rows {
                assert_eq!(load(file, variables).config.monitoring.host, *host, "{variables:?}");
            }
        }
    }

    #[test]
    fn a_none_from_before_8_8_opens_only_old_brokers() {
        let unprotected = "CAMUNDA_SECURITY_AUTHENTICATION_UNPROTECTEDAPI=true";
        let identity = "CAMUNDA_IDENTITY_ISSUERBACKENDURL=http://keycloak";
        let rows: &[(&[&str], bool)] = &[
            (&[OLD_POINTS], true),
            (&[OLD_POINTS, OLD_NONE], true),
            (&[OLD_POINTS, OLD_NONE, API], true),
            (&[OLD_POINTS, OLD_NONE, identity, "SPRING_PROFILES_ACTIVE=identity-auth"], true),
            (&[POINTS, "ZEEBE_BROKER_GATEWAY_SECURITY_AUTHENTICATION_MODE=none"], true),
            (&[OLD_POINTS, OLD_NONE, NONE], false),
            (&[OLD_POINTS, OLD_NONE, unprotected], false),
            (&[OLD_POINTS, OLD_NONE, LOCAL_GRPC, LOCAL_REST], false),
            (&[OLD_NONE], false),
        ];
        for (variables, is_limited) in rows {
            let config = load("", variables).config;
            let settings = &config.authentication;
            assert_eq!(settings.mode, AuthenticationMode::None, "{variables:?}");
            assert_eq!(settings.is_open_only_to_old_brokers(), *is_limited, "{variables:?}");
            assert_eq!((config.check_mode(), config.validate()), (Ok(()), Ok(())), "{variables:?}");
        }
    }

    #[test]
    fn a_listener_beyond_loopback_needs_a_mode() {
        let rows: &[(&[&str], &str)] = &[
            (&[POINTS], "`grpc.host` is 0.0.0.0"),
            (&[POINTS, LOCAL_GRPC], "`rest.host` is 0.0.0.0"),
            (&[POINTS, OLD_POINTS], "`grpc.host` is 0.0.0.0"),
            (&["BEEGATE_GRPC_HOST=::"], "`grpc.host` is ::"),
            (&["SERVER_ADDRESS=gate.example"], "`rest.host` is gate.example"),
        ];
        for (variables, listener) in rows {
            let error = load("", variables).config.check_mode().expect_err(listener);
            for part in [listener, "`beegate dev`", "`cluster`", "`none`"] {
                assert!(error.contains(part), "{variables:?}: {error}");
            }
        }
    }

    #[test]
    fn the_rule_also_holds_for_a_configuration_that_is_built_in_code() {
        let mut config = Config::defaults();
        assert_eq!(config.check_mode(), Ok(()));
        config.grpc.host = WILDCARD.to_owned();
        assert!(config.check_mode().is_err());
        config.authentication.mode = AuthenticationMode::Basic;
        assert_eq!(config.check_mode(), Ok(()));
    }

    #[test]
    fn a_printed_configuration_is_no_more_open_than_its_source() {
        for variables in [&[POINTS][..], &[OLD_POINTS], &[OLD_POINTS, OLD_NONE]] {
            let printed = load("", variables).to_commented_toml();
            assert!(load(&printed, &[]).config.check_mode().is_err(), "{variables:?}");
        }
    }
}
