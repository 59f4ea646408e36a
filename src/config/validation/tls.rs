//! Validation of the TLS sections.

use crate::config::Config;
use crate::sections::tls::ClientCertificates;

impl Config {
    /// Options that contradict each other. What is in the files is checked where they are read.
    pub(super) fn validate_tls(&self, wrong: &mut Vec<String>) {
        for (table, tls) in self.server_tls() {
            if !tls.enabled {
                continue;
            }
            files(table, &tls.certificate_chain_file, &tls.private_key_file, wrong);
            if tls.client_certificates == ClientCertificates::None
                && !tls.client_crl_file.is_empty()
            {
                wrong.push(format!(
                    "`{table}.client_crl_file` is set, but `{table}.client_certificates` is none: \
                     nobody would be asked for a certificate"
                ));
            }
            match (tls.client_certificates, tls.client_ca_file.is_empty()) {
                (ClientCertificates::None, true) => {}
                (ClientCertificates::None, false) => wrong.push(format!(
                    "`{table}.client_ca_file` is set, but `{table}.client_certificates` is none: \
                     nobody would be asked for a certificate"
                )),
                (_, false) => {}
                (_, true) => wrong.push(format!(
                    "`{table}.client_certificates` asks for certificates, but \
                     `{table}.client_ca_file` does not say whose"
                )),
            }
        }
        let tls = &self.cluster.tls;
        if tls.enabled {
            files("cluster.tls", &tls.certificate_chain_file, &tls.private_key_file, wrong);
        }
    }
}

fn files(table: &str, chain: &str, key: &str, wrong: &mut Vec<String>) {
    for (name, value) in [("certificate_chain_file", chain), ("private_key_file", key)] {
        if value.is_empty() {
            wrong.push(format!("`{table}.enabled` is true, but `{table}.{name}` is empty"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wrong(change: impl Fn(&mut Config)) -> String {
        let mut config = Config::defaults();
        change(&mut config);
        config.validate().err().unwrap_or_default().join("\n")
    }

    #[test]
    fn options_must_fit_each_other() {
        let both = wrong(|config| {
            config.grpc.tls.enabled = true;
            config.cluster.tls.enabled = true;
            config.cluster.tls.private_key_file = "key.pem".to_owned();
        });
        insta::assert_snapshot!(both, @r#"
    `grpc.tls.enabled` is true, but `grpc.tls.certificate_chain_file` is empty
    `grpc.tls.enabled` is true, but `grpc.tls.private_key_file` is empty
    `cluster.tls.enabled` is true, but `cluster.tls.certificate_chain_file` is empty
    "#);
        let clients = |asked, file: &'static str| {
            wrong(move |config| {
                let tls = &mut config.rest.tls;
                tls.enabled = true;
                tls.certificate_chain_file = "chain.pem".to_owned();
                tls.private_key_file = "key.pem".to_owned();
                tls.client_certificates = asked;
                tls.client_ca_file = file.to_owned();
            })
        };
        insta::assert_snapshot!(clients(ClientCertificates::Required, ""), @"`rest.tls.client_certificates` asks for certificates, but `rest.tls.client_ca_file` does not say whose");
        insta::assert_snapshot!(clients(ClientCertificates::None, "ca.pem"), @"`rest.tls.client_ca_file` is set, but `rest.tls.client_certificates` is none: nobody would be asked for a certificate");
        assert_eq!(clients(ClientCertificates::Optional, "ca.pem"), "");
    }
}
