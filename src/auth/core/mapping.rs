//! Which tenants a caller may use by what the operator configured, instead of by what an identity
//! provider says.

use super::jwt::Claims;
use beegate_model::Principal;

/// Whom a rule is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Who {
    /// Bearers of a token with this claim: the text itself, or one of a list of texts.
    Claim {
        /// Its name; or names with dots between, for claims within claims.
        name: String,
        /// The text.
        value: String,
    },
    /// The user of this name, who showed a password.
    User(String),
    /// The client that showed a certificate with this name.
    Certificate(Principal),
}

/// A rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// Whom it is about.
    pub who: Who,
    /// The tenants they may use.
    pub tenants: Vec<String>,
}

/// All rules. They add up.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mapping {
    rules: Vec<Rule>,
}

impl Mapping {
    /// These rules.
    #[must_use]
    pub fn new(rules: Vec<Rule>) -> Self {
        Self { rules }
    }

    /// Whether there are no rules.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// The tenants of the bearer of a token with these claims.
    #[must_use]
    pub fn of_claims(&self, claims: &Claims) -> Vec<String> {
        self.tenants(|who| match who {
            Who::Claim { name, value } => claims.texts_at(name).contains(&value.as_str()),
            Who::User(_) | Who::Certificate(_) => false,
        })
    }

    /// The tenants of a user who showed a password.
    #[must_use]
    pub fn of_user(&self, name: &str) -> Vec<String> {
        self.tenants(|who| matches!(who, Who::User(user) if user == name))
    }

    /// The tenants of a client that showed a certificate.
    #[must_use]
    pub fn of_certificate(&self, shown: &Principal) -> Vec<String> {
        self.tenants(|who| matches!(who, Who::Certificate(principal) if principal == shown))
    }

    fn tenants(&self, is_meant: impl Fn(&Who) -> bool) -> Vec<String> {
        let mut found: Vec<String> = Vec::new();
        for tenant in self.rules.iter().filter(|rule| is_meant(&rule.who)).flat_map(|r| &r.tenants)
        {
            if !found.contains(tenant) {
                found.push(tenant.clone());
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_model::PrincipalSource;

    fn rule(who: Who, tenants: &[&str]) -> Rule {
        Rule { who, tenants: tenants.iter().map(|&tenant| tenant.to_owned()).collect() }
    }

    fn claim(name: &str, value: &str) -> Who {
        Who::Claim { name: name.to_owned(), value: value.to_owned() }
    }

    fn claims(text: &str) -> Claims {
        Claims::trusted(serde_json::from_str(text).expect("an object"))
    }

    #[test]
    fn rules_about_claims_add_up() {
        let mapping = Mapping::new(vec![
            rule(claim("groups", "billing"), &["t1", "t2"]),
            rule(claim("azp", "worker"), &["t2", "t3"]),
            rule(claim("realm_access.roles", "all"), &["t4"]),
            rule(claim("https://example.com/team", "a.b"), &["t5"]),
            rule(Who::User("worker".to_owned()), &["never"]),
        ]);
        let of = |text| mapping.of_claims(&claims(text));
        assert_eq!(of(r#"{"groups":["x","billing"],"azp":"worker"}"#), ["t1", "t2", "t3"]);
        assert_eq!(of(r#"{"groups":"billing"}"#), ["t1", "t2"]);
        assert_eq!(of(r#"{"realm_access":{"roles":["all"]}}"#), ["t4"]);
        assert_eq!(of(r#"{"https://example.com/team":"a.b"}"#), ["t5"]);
        for nobody in [
            r#"{}"#,
            r#"{"groups":"bill"}"#,
            r#"{"groups":["billing",1]}"#,
            r#"{"groups":{"billing":true}}"#,
            r#"{"realm_access":"roles"}"#,
            r#"{"sub":"worker","realm_access.roles":1}"#,
        ] {
            assert!(of(nobody).is_empty(), "{nobody}");
        }
    }

    #[test]
    fn users_and_certificates_are_not_mistaken_for_each_other() {
        let shown = |source| Principal { name: "worker".into(), source };
        let mapping = Mapping::new(vec![
            rule(Who::User("worker".to_owned()), &["user"]),
            rule(Who::Certificate(shown(PrincipalSource::Dns)), &["dns"]),
            rule(claim("sub", "worker"), &["claim"]),
        ]);
        assert_eq!(mapping.of_user("worker"), ["user"]);
        assert_eq!(mapping.of_certificate(&shown(PrincipalSource::Dns)), ["dns"]);
        assert!(mapping.of_certificate(&shown(PrincipalSource::CommonName)).is_empty());
        assert!(mapping.of_user("Worker").is_empty());
        assert_eq!(mapping.of_claims(&claims(r#"{"sub":"worker"}"#)), ["claim"]);
    }
}
