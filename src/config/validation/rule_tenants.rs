//! Which tenants a job rule can name.

use crate::config::Config;
use crate::sections::authentication::AuthenticationMode;
use beegate_model::DEFAULT_TENANT;

impl Config {
    /// Checks that a worker could get jobs of the tenant that a job rule names.
    ///
    /// # Errors
    /// A message that says why none could.
    pub fn check_rule_tenant(&self, tenant: &str) -> Result<(), String> {
        let is_legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-');
        // In that mode, the cluster decides which tenants exist.
        if tenant == DEFAULT_TENANT || self.authentication.mode == AuthenticationMode::Cluster {
            return Ok(());
        }
        let obstacle = if !self.multi_tenancy.enabled {
            "multi_tenancy.enabled is false"
        } else if tenant.len() > 31 || !tenant.chars().all(is_legal) {
            "a tenant's ID has up to 31 letters, digits, `_`, `.` and `-`"
        } else {
            return Ok(());
        };
        Err(format!(
            "no job has the tenant `{tenant}`, because {obstacle}; omit the tenant to cover all"
        ))
    }

    /// Warnings about configured job rules that cover no job.
    pub(crate) fn rule_tenant_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for rule in self.workers.rules() {
            if let Some(tenant) = &rule.tenant
                && let Err(cause) = self.check_rule_tenant(tenant)
            {
                warnings.push(format!("a rule for `{}` has no effect: {cause}", rule.job_type));
            }
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Layers;

    #[test]
    fn a_rule_may_name_only_a_tenant_that_can_exist() {
        let command_line = vec![("workers.paused".to_owned(), "pay tenant=all, mail".to_owned())];
        let layers = Layers { command_line, ..Layers::default() };
        let mut config = layers.load().expect("valid").config;
        let warnings = config.cautions().concat();
        assert!(
            warnings.contains("`pay` has no effect") && !warnings.contains("mail"),
            "{warnings}"
        );
        assert_eq!(config.check_rule_tenant("<default>"), Ok(()));

        config.multi_tenancy.enabled = true;
        assert_eq!(config.rule_tenant_warnings(), [""; 0]);
        assert_eq!(config.check_rule_tenant(&"t".repeat(31)), Ok(()));
        for tenant in ["all tenants", "a,b", &"t".repeat(32)] {
            assert!(config.check_rule_tenant(tenant).is_err(), "{tenant}");
        }

        config.multi_tenancy.enabled = false;
        config.authentication.mode = AuthenticationMode::Cluster;
        assert_eq!(config.check_rule_tenant("all"), Ok(()));
    }
}
