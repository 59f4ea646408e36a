//! Who can reach the admin port, and what that demands.

use crate::config::Config;
use crate::sections::admin::Admin;
use crate::sections::tls::ClientCertificates;

impl Config {
    pub(super) fn validate_admin(&self, wrong: &mut Vec<String>) {
        let admin = &self.admin;
        let length = admin.token.chars().count();
        if length > 0 && length < Admin::TOKEN_MIN {
            wrong.push(format!(
                "`admin.token` has {length} characters; it needs at least {}",
                Admin::TOKEN_MIN
            ));
        }
        if !admin.token.bytes().all(|byte| byte.is_ascii_graphic()) {
            wrong.push("`admin.token` must consist of visible ASCII characters".to_owned());
        }
        let certificates =
            admin.tls.enabled && admin.tls.client_certificates == ClientCertificates::Required;
        if admin.enabled && length == 0 && !certificates && !admin.is_local() {
            wrong.push(format!(
                "`admin.host` is `{}`, which others can reach, and whoever reaches the admin port \
                 controls the cluster: set `admin.token`, or `admin.tls` with client_certificates = \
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
    fn beyond_loopback_a_token_is_demanded() {
        let wrong = |host: &str, token: &str| {
            let mut config = Config::defaults();
            (config.admin.host, config.admin.token) = (host.to_owned(), token.to_owned());
            config.validate().err().map(|lines| lines.join(" "))
        };
        for ours in ["127.0.0.1", "127.1.2.3", "::1", "localhost"] {
            assert_eq!(wrong(ours, ""), None, "{ours}");
        }
        for others in ["0.0.0.0", "::", "10.0.0.1", "gate.example"] {
            let why = wrong(others, "").expect("refused");
            assert!(why.contains("set `admin.token`"), "{why}");
            assert_eq!(wrong(others, "0123456789abcdef"), None, "{others}");
        }
        let mut certificates = Config::defaults();
        certificates.admin.host = "0.0.0.0".to_owned();
        certificates.admin.tls.client_certificates = ClientCertificates::Required;
        let validated = |config: &Config| {
            let mut wrong = Vec::new();
            config.validate_admin(&mut wrong);
            wrong.len()
        };
        assert_eq!(validated(&certificates), 1, "without TLS nobody is asked for one");
        certificates.admin.tls.enabled = true;
        assert_eq!(validated(&certificates), 0);
        let short = wrong("127.0.0.1", "0123456789abcde").expect("refused");
        assert!(short.contains("at least 16"), "{short}");
        assert!(wrong("127.0.0.1", "0123456789 abcdef").is_some());
    }
}
