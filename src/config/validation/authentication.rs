//! Validation of `[authentication]`.

use crate::config::Config;
use crate::sections::authentication::AuthenticationMode;
use crate::sections::tls::{ClientCertificates, ServerTls};

impl Config {
    pub(super) fn validate_authentication(&self, wrong: &mut Vec<String>) {
        self.validate_callers(wrong);
        match self.authentication.mode {
            AuthenticationMode::None => {}
            AuthenticationMode::Identity | AuthenticationMode::Oidc => {
                self.validate_tokens(wrong);
                self.validate_common(wrong);
            }
            AuthenticationMode::Basic | AuthenticationMode::Certificate => {
                self.validate_common(wrong);
            }
        }
    }

    /// Users and rules that contradict themselves or each other.
    fn validate_callers(&self, wrong: &mut Vec<String>) {
        let settings = &self.authentication;
        for (index, user) in settings.users.iter().enumerate() {
            let name = &user.name;
            if name.is_empty() || name.contains(':') || name.chars().any(char::is_control) {
                wrong.push(format!(
                    "`authentication.users`: `{name}` is no name for a user: it must not be \
                     empty and hold no colon"
                ));
            }
            if settings.users.iter().take(index).any(|other| other.name == *name) {
                wrong.push(format!("`authentication.users` has two users `{name}`"));
            }
        }
        for (index, rule) in settings.tenant_mapping.iter().enumerate() {
            if let Some(fault) = rule.fault() {
                let number = index + 1;
                wrong.push(format!("`authentication.tenant_mapping`: rule {number} {fault}"));
            }
        }
        if settings.mode == AuthenticationMode::Basic && settings.users.is_empty() {
            wrong.push(
                "`authentication.mode` is basic, but `authentication.users` names nobody who may \
                 call"
                    .to_owned(),
            );
        }
        self.validate_certificates(wrong);
    }

    fn validate_certificates(&self, wrong: &mut Vec<String>) {
        let only = self.authentication.mode == AuthenticationMode::Certificate;
        let asks =
            |tls: &ServerTls| tls.enabled && tls.client_certificates != ClientCertificates::None;
        let (grpc, rest) = (asks(&self.grpc.tls), asks(&self.rest.tls));
        if only && !(grpc && (rest || !self.rest.enabled)) {
            wrong.push(
                "`authentication.mode` is certificate, so `grpc.tls` and `rest.tls` must ask for \
                 certificates: `client_certificates` is none, or TLS is off (or set `rest.enabled` \
                 to false)"
                    .to_owned(),
            );
        }
        if self.authentication.accept_certificates && !only && !grpc && !rest {
            wrong.push(
                "`authentication.accept_certificates` is true, but neither `grpc.tls` nor \
                 `rest.tls` asks for certificates"
                    .to_owned(),
            );
        }
    }

    /// Addresses themselves are checked where they are used.
    fn validate_tokens(&self, wrong: &mut Vec<String>) {
        let settings = &self.authentication;
        let oidc = settings.mode == AuthenticationMode::Oidc;
        let keys_nowhere = settings.jwks_url.is_empty() && settings.issuer_backend_url.is_empty();
        if settings.audience.is_empty() {
            wrong.push("`authentication.audience` must not be empty".to_owned());
        }
        if oidc && settings.issuer.is_empty() {
            let why = "`authentication.mode` is oidc, which checks the issuer, but \
                       `authentication.issuer` is empty";
            wrong.push(why.to_owned());
        }
        if !oidc && keys_nowhere {
            let why = "`authentication.mode` is identity, but neither \
                       `authentication.issuer_backend_url` nor `authentication.jwks_url` says \
                       where the keys are";
            wrong.push(why.to_owned());
        }
        if !oidc && !settings.tenants_claim.is_empty() {
            let why = "`authentication.tenants_claim` is for `authentication.mode` oidc; in mode \
                       identity the tenants come from Identity or `authentication.tenant_mapping`";
            wrong.push(why.to_owned());
        }
    }

    /// What all modes have in common.
    fn validate_common(&self, wrong: &mut Vec<String>) {
        let settings = &self.authentication;
        let (somewhere, places) = match settings.mode {
            AuthenticationMode::Oidc => (
                !settings.identity_base_url.is_empty() || !settings.tenants_claim.is_empty(),
                "`authentication.identity_base_url`, `authentication.tenants_claim` or ",
            ),
            AuthenticationMode::Identity => {
                (!settings.identity_base_url.is_empty(), "`authentication.identity_base_url` or ")
            }
            AuthenticationMode::Basic => (
                settings.users.iter().any(|user| !user.tenants.is_empty()),
                "`tenants` of `authentication.users` or ",
            ),
            AuthenticationMode::Certificate | AuthenticationMode::None => (false, ""),
        };
        if self.multi_tenancy.enabled && !somewhere && settings.tenant_mapping.is_empty() {
            wrong.push(format!(
                "`multi_tenancy.enabled` is true, so callers need tenants: set \
                 {places}`authentication.tenant_mapping`"
            ));
        }
        for (key, zero) in [
            ("keys_refresh", settings.keys_refresh.is_zero()),
            ("keys_cooldown", settings.keys_cooldown.is_zero()),
            ("timeout", settings.timeout.is_zero()),
            ("token_cache", settings.token_cache == 0),
        ] {
            if zero {
                wrong.push(format!("`authentication.{key}` must be greater than 0"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CertificateSource, Layers};

    const HASH: &str = "$pbkdf2-sha256$i=10000$c2FsdHNhbHRzYWx0c2FsdA$\
                        YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE";

    fn loaded(text: &str) -> Result<Config, String> {
        let file = Some(("gate.toml".to_owned(), text.to_owned()));
        let loaded = Layers { file, ..Layers::default() }.load().map_err(|e| e.to_string())?;
        loaded.config.validate().map_err(|wrong| wrong.join("\n"))?;
        Ok(loaded.config)
    }

    fn wrong(text: &str) -> String {
        loaded(text).expect_err("refused")
    }

    #[test]
    fn users_and_rules_are_read_from_a_file() {
        let config = loaded(&format!(
            "[authentication]\nmode = \"basic\"\n[[authentication.users]]\nname = \"demo\"\n\
             password_hash = \"{HASH}\"\ntenants = [\"t1\"]\n\
             [[authentication.tenant_mapping]]\nuser = \"demo\"\ntenants = [\"t2\"]\n\
             [[authentication.tenant_mapping]]\ncertificate = \"spiffe://a/b\"\n\
             tenants = [\"t3\"]\n"
        ));
        let settings = config.expect("valid").authentication;
        let [user] = settings.users.as_slice() else { panic!("{:?}", settings.users) };
        assert_eq!((user.name.as_str(), user.tenants.as_slice()), ("demo", &["t1".to_owned()][..]));
        assert_eq!(settings.tenant_mapping[0].user, "demo");
        assert_eq!(settings.tenant_mapping[1].source(), Some(CertificateSource::Uri));
    }

    #[test]
    fn a_mistake_is_told_with_its_place() {
        let user = |name: &str, hash: &str| {
            format!("[[authentication.users]]\nname = \"{name}\"\npassword_hash = \"{hash}\"\n")
        };
        let told = wrong(&user("demo", "secret"));
        assert!(told.starts_with("gate.toml:1: `authentication.users`"), "{told}");
        let twice = user("demo", HASH) + &user("demo", HASH);
        assert_eq!(wrong(&twice), "`authentication.users` has two users `demo`");
        assert!(wrong(&user("a:b", HASH)).contains("`a:b` is no name"));
        let nobody = "[authentication]\nmode = \"basic\"\n";
        assert!(wrong(nobody).contains("names nobody who may call"));
        let rule = |keys: &str| wrong(&format!("[[authentication.tenant_mapping]]\n{keys}\n"));
        for (keys, fault) in [
            ("tenants = [\"t\"]", "rule 1 needs one of `claim`, `user` and `certificate`"),
            ("user = \"a\"\nclaim = \"b\"\nvalue = \"c\"\ntenants = [\"t\"]", "needs one of"),
            ("claim = \"b\"\ntenants = [\"t\"]", "needs `value`"),
            ("certificate = \"b\"\ntenants = [\"t\"]", "needs `certificate_source`"),
            ("user = \"b\"\ncertificate_source = \"dns\"\ntenants = [\"t\"]", "without"),
            ("user = \"b\"", "names no `tenants`"),
            ("usr = \"b\"", "unknown field"),
        ] {
            let told = rule(keys);
            assert!(told.contains(fault), "{keys}: {told}");
        }
    }

    #[test]
    fn certificates_count_only_where_they_are_asked_for() {
        let told = wrong("[authentication]\nmode = \"certificate\"\n");
        assert!(told.contains("`grpc.tls` and `rest.tls` must ask"), "{told}");
        let tls = "[grpc.tls]\nenabled = true\ncertificate_chain_file = \"a\"\n\
                   private_key_file = \"b\"\nclient_ca_file = \"c\"\n\
                   client_certificates = \"optional\"\n";
        let only = "[rest]\nenabled = false\n[authentication]\nmode = \"certificate\"\n";
        loaded(&format!("{only}{tls}")).expect("valid");
        let told = wrong(&format!("[authentication]\nmode = \"certificate\"\n{tls}"));
        assert!(told.contains("`rest.tls`"), "{told}");
    }
}
