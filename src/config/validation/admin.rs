//! Validation of `[admin]`: a port that is reachable from the network needs credentials.

use crate::config::Config;
use crate::sections::admin::Admin;
use crate::sections::tls::ClientCertificates;

impl Config {
    pub(super) fn validate_admin(&self, errors: &mut Vec<String>) {
        let admin = &self.admin;
        for (key, token) in [("token", &admin.token), ("read_token", &admin.read_token)] {
            let length = token.chars().count();
            if length > 0 && length < Admin::TOKEN_MIN {
                errors.push(format!(
                    "`admin.{key}` has {length} characters; it needs at least {}",
                    Admin::TOKEN_MIN
                ));
            }
            if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
                errors.push(format!("`admin.{key}` must consist of visible ASCII characters"));
            }
        }
        let certificates =
            admin.tls.enabled && admin.tls.client_certificates == ClientCertificates::Required;
        let is_open = admin.token.is_empty() && !certificates;
        if !admin.read_token.is_empty() && is_open {
            errors.push(
                "`admin.read_token` restricts nobody while a request without it may do everything: \
                 set `admin.token`, or `admin.tls` with client_certificates = \"required\""
                    .to_owned(),
            );
        }
        if !admin.read_token.is_empty() && admin.read_token == admin.token {
            errors.push("`admin.read_token` must differ from `admin.token`".to_owned());
        }
        if admin.enabled && is_open && !admin.is_local() {
            errors.push(format!(
                "`admin.host` is `{}`, which exposes the admin port, and with it control of the cluster, to the network: set `admin.token`, or `admin.tls` with client_certificates = \
                 \"required\", or `admin.host` to 127.0.0.1",
                admin.host
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_token_needs_other_credentials_for_changes() {
        let errors = |token: &str, read_token: &str, has_certificates| {
            let mut config = Config::defaults();
            (config.admin.token, config.admin.read_token) = (token.into(), read_token.into());
            config.admin.tls.enabled = has_certificates;
            config.admin.tls.client_certificates = ClientCertificates::Required;
            let mut errors = Vec::new();
            config.validate_admin(&mut errors);
            errors.join(" ")
        };
        let full = "0123456789abcdef";
        let read = "fedcba9876543210";
        assert_eq!([errors(full, read, false), errors("", read, true)], ["", ""]);
        assert!(errors("", read, false).starts_with("`admin.read_token` restricts nobody"));
        assert!(errors(full, full, false).contains("must differ"));
        assert!(errors(full, "short", false).starts_with("`admin.read_token` has 5 characters"));
    }

    #[test]
    fn a_token_is_required_beyond_loopback() {
        let errors = |host: &str, token: &str| {
            let mut config = Config::defaults();
            (config.admin.host, config.admin.token) = (host.to_owned(), token.to_owned());
            config.validate().err().map(|lines| lines.join(" "))
        };
        for local in ["127.0.0.1", "127.1.2.3", "::1", "localhost"] {
            assert_eq!(errors(local, ""), None, "{local}");
        }
        for remote in ["0.0.0.0", "::", "10.0.0.1", "gate.example"] {
            let message = errors(remote, "").expect("refused");
            assert!(message.contains("set `admin.token`"), "{message}");
            assert_eq!(errors(remote, "0123456789abcdef"), None, "{remote}");
        }
        let mut certificates = Config::defaults();
        certificates.admin.host = "0.0.0.0".to_owned();
        certificates.admin.tls.client_certificates = ClientCertificates::Required;
        let validated = |config: &Config| {
            let mut errors = Vec::new();
            config.validate_admin(&mut errors);
            errors.len()
        };
        assert_eq!(validated(&certificates), 1, "client certificates need TLS");
        certificates.admin.tls.enabled = true;
        assert_eq!(validated(&certificates), 0);
        let short = errors("127.0.0.1", "0123456789abcde").expect("refused");
        assert!(short.contains("at least 16"), "{short}");
        assert!(errors("127.0.0.1", "0123456789 abcdef").is_some());
    }
}
