//! Validation of the TLS sections.

use crate::config::Config;
use crate::sections::tls::ClientCertificates;

impl Config {
    /// Checks for contradictory options. File contents are checked where they are read.
    pub(super) fn validate_tls(&self, errors: &mut Vec<String>) {
        for (table, tls) in self.server_tls() {
            if !tls.enabled {
                continue;
            }
            files(table, &tls.certificate_chain_file, &tls.private_key_file, errors);
            if tls.client_certificates == ClientCertificates::None
                && !tls.client_crl_file.is_empty()
            {
                errors.push(format!(
                    "`{table}.client_crl_file` is set, but `{table}.client_certificates` is none: \
                     no client certificate would be requested"
                ));
            }
            match (tls.client_certificates, tls.client_ca_file.is_empty()) {
                (ClientCertificates::None, true) => {}
                (ClientCertificates::None, false) => errors.push(format!(
                    "`{table}.client_ca_file` is set, but `{table}.client_certificates` is none: \
                     no client certificate would be requested"
                )),
                (_, false) => {}
                (_, true) => errors.push(format!(
                    "`{table}.client_certificates` requests certificates, but `{table}.client_ca_file` is empty"
                )),
            }
        }
        let tls = &self.cluster.tls;
        if tls.enabled {
            files("cluster.tls", &tls.certificate_chain_file, &tls.private_key_file, errors);
        }
    }
}

fn files(table: &str, chain: &str, key: &str, errors: &mut Vec<String>) {
    for (name, value) in [("certificate_chain_file", chain), ("private_key_file", key)] {
        if value.is_empty() {
            errors.push(format!("`{table}.enabled` is true, but `{table}.{name}` is empty"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn errors(change: impl Fn(&mut Config)) -> String {
        let mut config = Config::defaults();
        change(&mut config);
        config.validate().err().unwrap_or_default().join("\n")
    }

    #[test]
    fn contradictory_options_are_refused() {
        let both = errors(|config| {
            config.grpc.tls.enabled = true;
            config.cluster.tls.enabled = true;
            config.cluster.tls.private_key_file = "key.pem".to_owned();
        });
        insta::assert_snapshot!(both, @r#"
    `grpc.tls.enabled` is true, but `grpc.tls.certificate_chain_file` is empty
    `grpc.tls.enabled` is true, but `grpc.tls.private_key_file` is empty
    `cluster.tls.enabled` is true, but `cluster.tls.certificate_chain_file` is empty
    "#);
        let clients = |mode, file: &'static str| {
            errors(move |config| {
                let tls = &mut config.rest.tls;
                tls.enabled = true;
                tls.certificate_chain_file = "chain.pem".to_owned();
                tls.private_key_file = "key.pem".to_owned();
                tls.client_certificates = mode;
                tls.client_ca_file = file.to_owned();
            })
        };
        insta::assert_snapshot!(clients(ClientCertificates::Required, ""), @"`rest.tls.client_certificates` requests certificates, but `rest.tls.client_ca_file` is empty");
        insta::assert_snapshot!(clients(ClientCertificates::None, "ca.pem"), @"`rest.tls.client_ca_file` is set, but `rest.tls.client_certificates` is none: no client certificate would be requested");
        assert_eq!(clients(ClientCertificates::Optional, "ca.pem"), "");
    }
}
