//! Grants tenants by configured rules, in addition to those from an identity provider.

use super::jwt::Claims;
use beegate_config::ClaimPath;
use beegate_model::Principal;

/// The callers that a rule applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Matcher {
    /// Bearers of a token whose claim is, or contains, a value.
    Claim {
        /// The claim.
        path: ClaimPath,
        /// The value.
        value: String,
    },
    /// A user authenticated by password.
    User(String),
    /// A client authenticated by certificate.
    Certificate(Principal),
}

/// A rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// The callers that it applies to.
    pub matcher: Matcher,
    /// The tenants they may use.
    pub tenants: Vec<String>,
}

/// All rules. A caller gets the tenants of every matching one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mapping {
    rules: Vec<Rule>,
}

impl Mapping {
    /// A mapping with these rules.
    pub fn new(rules: Vec<Rule>) -> Self {
        Self { rules }
    }

    /// Whether there are no rules.
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// The tenants of the bearer of a token with these claims.
    pub fn for_claims(&self, claims: &Claims) -> Vec<String> {
        self.tenants(|matcher| match matcher {
            Matcher::Claim { path, value } => {
                claims.strings_at(path).is_some_and(|values| values.contains(&value.as_str()))
            }
            Matcher::User(_) | Matcher::Certificate(_) => false,
        })
    }

    /// The tenants of a user authenticated by password.
    pub fn for_user(&self, name: &str) -> Vec<String> {
        self.tenants(|matcher| matches!(matcher, Matcher::User(user) if user == name))
    }

    /// The tenants of a client authenticated by certificate.
    pub fn for_certificate(&self, certificate: &Principal) -> Vec<String> {
        self.tenants(|matcher| matches!(matcher, Matcher::Certificate(principal) if principal == certificate))
    }

    fn tenants(&self, applies: impl Fn(&Matcher) -> bool) -> Vec<String> {
        let mut found: Vec<String> = Vec::new();
        for tenant in
            self.rules.iter().filter(|rule| applies(&rule.matcher)).flat_map(|r| &r.tenants)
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

    fn rule(matcher: Matcher, tenants: &[&str]) -> Rule {
        Rule { matcher, tenants: tenants.iter().map(|&tenant| tenant.to_owned()).collect() }
    }

    fn claim(name: &str, value: &str) -> Matcher {
        Matcher::Claim { path: name.parse().expect("a path"), value: value.to_owned() }
    }

    fn claims(json: &str) -> Claims {
        Claims::trusted(serde_json::from_str(json).expect("an object"))
    }

    #[test]
    fn claim_rules_are_combined() {
        let mapping = Mapping::new(vec![
            rule(claim("groups", "billing"), &["t1", "t2"]),
            rule(claim("azp", "worker"), &["t2", "t3"]),
            rule(claim("realm_access.roles", "all"), &["t4"]),
            rule(claim("https://example.com/team", "a.b"), &["t5"]),
            rule(Matcher::User("worker".to_owned()), &["never"]),
        ]);
        let of = |json| mapping.for_claims(&claims(json));
        assert_eq!(of(r#"{"groups":["x","billing"],"azp":"worker"}"#), ["t1", "t2", "t3"]);
        assert_eq!(of(r#"{"groups":"billing"}"#), ["t1", "t2"]);
        assert_eq!(of(r#"{"realm_access":{"roles":["all"]}}"#), ["t4"]);
        assert_eq!(of(r#"{"https://example.com/team":"a.b"}"#), ["t5"]);
        for unmatched in [
            r#"{}"#,
            r#"{"groups":"bill"}"#,
            r#"{"groups":["billing",1]}"#,
            r#"{"groups":{"billing":true}}"#,
            r#"{"realm_access":"roles"}"#,
            r#"{"sub":"worker","realm_access.roles":1}"#,
        ] {
            assert!(of(unmatched).is_empty(), "{unmatched}");
        }
    }

    #[test]
    fn users_and_certificates_are_distinct() {
        let certificate = |source| Principal { name: "worker".into(), source };
        let mapping = Mapping::new(vec![
            rule(Matcher::User("worker".to_owned()), &["user"]),
            rule(Matcher::Certificate(certificate(PrincipalSource::Dns)), &["dns"]),
            rule(claim("sub", "worker"), &["claim"]),
        ]);
        assert_eq!(mapping.for_user("worker"), ["user"]);
        assert_eq!(mapping.for_certificate(&certificate(PrincipalSource::Dns)), ["dns"]);
        assert!(mapping.for_certificate(&certificate(PrincipalSource::CommonName)).is_empty());
        assert!(mapping.for_user("Worker").is_empty());
        assert_eq!(mapping.for_claims(&claims(r#"{"sub":"worker"}"#)), ["claim"]);
    }
}
