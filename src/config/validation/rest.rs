//! Validation of `[rest]`.

use http::Uri;

use crate::config::Config;

impl Config {
    pub(super) fn validate_origins(&self, wrong: &mut Vec<String>) {
        let is_origin = |text: &str| {
            let authority = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
            authority.is_some_and(|rest| !rest.is_empty() && !rest.contains(['/', '@', '*', ' ']))
        };
        for origin in self.rest.allowed_origins.iter().filter(|origin| !is_origin(origin)) {
            wrong.push(format!(
                "`rest.allowed_origins` has `{origin}`, which is not an origin like \
                 https://ops.example.com"
            ));
        }
    }

    pub(super) fn validate_reads(&self, wrong: &mut Vec<String>) {
        let rest = &self.rest;
        for address in rest.reads_from.iter().filter(|address| !is_base(address)) {
            wrong.push(format!(
                "`rest.reads_from` has `{address}`, which is not an address like \
                 http://orchestration-0:8080"
            ));
        }
        if !rest.reads_from.is_empty() && self.compatibility.exact {
            wrong.push(
                "`rest.reads_from` is set, but with `compatibility.exact` there are no searches and \
                 lookups, as in 8.6"
                    .to_owned(),
            );
        }
        if rest.reads_timeout.is_zero() {
            wrong.push("`rest.reads_timeout` must be greater than 0".to_owned());
        }
    }
}

/// Whether paths can be put behind it. The caller's credentials are sent along, so it has none itself.
fn is_base(address: &str) -> bool {
    address.parse::<Uri>().is_ok_and(|uri| {
        let web = matches!(uri.scheme_str(), Some("http" | "https"));
        let host = uri.authority().is_some_and(|one| !one.as_str().contains('@'));
        web && host && uri.query().is_none() && !address.contains('#')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins_are_schemes_and_hosts() {
        let mut config = Config::defaults();
        config.rest.allowed_origins = vec!["https://a.example:8443".to_owned()];
        assert_eq!(config.validate(), Ok(()));
        for wrong in ["*", "a.example", "https://a.example/", "https://", "https://*.example"] {
            config.rest.allowed_origins = vec![wrong.to_owned()];
            assert!(config.validate().expect_err(wrong)[0].contains(wrong));
        }
    }

    #[test]
    fn addresses_are_those_of_servers() {
        let mut config = Config::defaults();
        let fine = ["http://a:8080", "https://a.example/zeebe/", "http://[::1]:8080"];
        config.rest.reads_from = fine.map(str::to_owned).into();
        assert_eq!(config.validate(), Ok(()));
        for wrong in
            ["a:8080", "ftp://a", "http://", "http://me:secret@a", "http://a?x", "http://a/#b", ""]
        {
            config.rest.reads_from = vec![wrong.to_owned()];
            let told = config.validate().expect_err(wrong);
            assert!(told[0].starts_with("`rest.reads_from` has `"), "{told:?}");
        }
    }

    #[test]
    fn exactly_as_8_6_there_are_no_reads() {
        let mut config = Config::defaults();
        config.rest.reads_from = vec!["http://a:8080".to_owned()];
        config.compatibility.exact = true;
        assert!(config.validate().expect_err("both")[0].contains("`compatibility.exact`"));
    }
}
