//! Validation of `[rest]`.

use crate::config::Config;
use crate::secret::SecretUrl;

impl Config {
    pub(super) fn validate_origins(&self, errors: &mut Vec<String>) {
        let is_origin = |origin: &str| {
            let authority =
                origin.strip_prefix("https://").or_else(|| origin.strip_prefix("http://"));
            authority.is_some_and(|rest| !rest.is_empty() && !rest.contains(['/', '@', '*', ' ']))
        };
        for origin in self.rest.allowed_origins.iter().filter(|origin| !is_origin(origin)) {
            let origin = SecretUrl::from(origin);
            errors.push(format!(
                "`rest.allowed_origins` has `{origin}`, which is not an origin like \
                 https://ops.example.com"
            ));
        }
    }

    /// A warning for each address that already has the path which requests add to it.
    pub(super) fn doubled_api_paths(&self) -> impl Iterator<Item = String> {
        self.rest.reads_from.iter().filter_map(|address| {
            let uri = address.uri()?;
            let version = uri.path().split('/').find(|part| matches!(*part, "v1" | "v2"))?;
            let path = uri.path().trim_end_matches('/');
            Some(format!(
                "rest.reads_from has `{uri}`, so searches go to {path}/v2/…: end the address \
                 before /{version}"
            ))
        })
    }

    pub(super) fn validate_reads(&self, errors: &mut Vec<String>) {
        let rest = &self.rest;
        if !rest.reads_from.is_empty() && self.compatibility.exact {
            errors.push(
                "`rest.reads_from` is set, but with `compatibility.exact` there are no searches and \
                 lookups, as in 8.6"
                    .to_owned(),
            );
        }
        for prefix in rest.forward_paths.iter().map(AsRef::as_ref).filter(|it| !is_extra_prefix(it))
        {
            errors.push(format!(
                "`rest.forward_paths` has `{prefix}/`: expected a prefix like /operate, outside \
                 /v2, /cluster, /mcp and /physical-tenants, which have their own rules"
            ));
        }
        if !rest.forward_paths.is_empty() && rest.reads_from.is_empty() {
            errors.push(
                "`rest.forward_paths` is set, but `rest.reads_from` is empty. Setting that implies \
                 the mode `cluster`, unless `authentication.mode` is set"
                    .to_owned(),
            );
        }
        if rest.reads_timeout.is_zero() {
            errors.push("`rest.reads_timeout` must be greater than 0".to_owned());
        }
    }
}

fn is_extra_prefix(prefix: &str) -> bool {
    let first = prefix.split('/').nth(1).unwrap_or_default();
    !["", "v2", "cluster", "mcp", "physical-tenants"].contains(&first)
        && !prefix.split('/').any(|segment| matches!(segment, "." | ".."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins_are_schemes_and_hosts() {
        let mut config = Config::defaults();
        config.rest.allowed_origins = vec!["https://a.example:8443".to_owned()];
        assert_eq!(config.validate(), Ok(()));
        for invalid in ["*", "a.example", "https://a.example/", "https://", "https://*.example"] {
            config.rest.allowed_origins = vec![invalid.to_owned()];
            assert!(config.validate().expect_err(invalid)[0].contains(invalid));
        }
    }

    #[test]
    fn upstreams_are_base_urls() {
        let mut config = Config::defaults();
        let fine = ["http://a:8080", "https://a.example/zeebe/", "http://[::1]:8080"];
        config.rest.reads_from = fine.map(Into::into).into();
        assert_eq!(config.validate(), Ok(()));
        for invalid in
            ["a:8080", "ftp://a", "http://", "http://me:secret@a", "http://a?x", "http://a/#b", ""]
        {
            config.rest.reads_from = vec![invalid.into()];
            let errors = config.validate().expect_err(invalid);
            assert!(errors[0].starts_with("`rest.reads_from` has `"), "{errors:?}");
        }
    }

    #[test]
    fn an_upstream_with_the_path_of_the_api_causes_a_warning() {
        let mut config = Config::defaults();
        for (address, warns) in [
            ("http://a:8080/v2", true),
            ("http://a/camunda/v2/", true),
            ("http://a/v2/topology", true),
            ("http://a/v1", true),
            ("http://v2/camunda-v2", false),
        ] {
            config.rest.reads_from = vec!["http://b".into(), address.into()];
            assert_eq!(config.cautions().concat().contains(address), warns, "{address}");
        }
    }

    #[test]
    fn forward_paths_need_an_upstream_and_cannot_cover_the_api() {
        let mut config = Config::defaults();
        let prefix = |path: &str| vec![path.to_owned().try_into().expect("a path")];
        config.rest.forward_paths = prefix("/operate/");
        assert!(config.validate().expect_err("no upstream")[0].contains("`rest.reads_from`"));
        config.rest.reads_from = vec!["http://a:8080".into()];
        assert_eq!(config.validate(), Ok(()));
        for invalid in ["/", "/v2/users", "/cluster", "/physical-tenants/a", "/a/../v2"] {
            config.rest.forward_paths = prefix(invalid);
            assert!(config.validate().expect_err(invalid)[0].contains("expected a prefix"));
        }
    }

    #[test]
    fn exact_compatibility_excludes_forwarding() {
        let mut config = Config::defaults();
        config.rest.reads_from = vec!["http://a:8080".into()];
        config.compatibility.exact = true;
        assert!(config.validate().expect_err("both")[0].contains("`compatibility.exact`"));
    }
}
