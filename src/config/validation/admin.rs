//! Validation of `[admin]`: a port that is reachable from the network needs credentials.

use crate::config::Config;
use crate::sections::admin::Admin;
use crate::sections::tls::ClientCertificates;

impl Config {
    pub(super) fn validate_admin(&self, errors: &mut Vec<String>) {
        let admin = &self.admin;
        let length = admin.token.chars().count();
        if length > 0 && length < Admin::TOKEN_MIN {
            errors.push(format!(
                "`admin.token` has {length} characters; it needs at least {}",
                Admin::TOKEN_MIN
            ));
        }
        if !admin.token.bytes().all(|byte| byte.is_ascii_graphic()) {
            errors.push("`admin.token` must consist of visible ASCII characters".to_owned());
        }
        let certificates =
            admin.tls.enabled && admin.tls.client_certificates == ClientCertificates::Required;
        if admin.enabled && length == 0 && !certificates && !admin.is_local() {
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
