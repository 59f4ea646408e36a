//! Paths that select claims in a token.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json_path::JsonPath;

/// A claim name, or a JSONPath expression if it starts with `$`. The empty path selects nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct ClaimPath {
    source: String,
    query: Option<JsonPath>,
}

impl ClaimPath {
    /// Whether no claim is configured.
    pub fn is_empty(&self) -> bool {
        self.source.is_empty()
    }

    /// The non-null values that it selects. A name with dots that is not itself a claim selects a
    /// nested one, as in `realm_access.roles`.
    pub fn select<'v>(&self, claims: &'v Value) -> Vec<&'v Value> {
        let nested = || self.source.split('.').try_fold(claims, |value, name| value.get(name));
        let mut values = match &self.query {
            Some(query) => query.query(claims).all(),
            None if self.is_empty() => Vec::new(),
            None => claims.get(&self.source).or_else(nested).into_iter().collect(),
        };
        values.retain(|value| !value.is_null());
        values
    }
}

/// Rewrites what the cluster's JSONPath library accepts beyond RFC 9535: a dot before a bracket
/// (`$.['a']`), and any characters in a dotted name (`$.cognito:groups`, `$.camunda-groups`).
fn standardize(path: &str) -> String {
    let path = path.replace(".[", "[");
    let (dotted, rest) = path.split_at(path.find('[').unwrap_or(path.len()));
    let segment = |name: &str| match name {
        "$" => "$".to_owned(),
        "*" => "[*]".to_owned(),
        "" => ".".to_owned(),
        name => format!("[{}]", Value::from(name)),
    };
    dotted.split('.').map(segment).chain([rest.to_owned()]).collect()
}

impl std::str::FromStr for ClaimPath {
    type Err = String;

    fn from_str(source: &str) -> Result<Self, String> {
        let parse = || {
            JsonPath::parse(source)
                .or_else(|error| JsonPath::parse(&standardize(source)).map_err(|_| error))
                .map_err(|error| format!("is not a valid JSONPath: {error}"))
        };
        let query = source.starts_with('$').then(parse).transpose()?;
        Ok(Self { source: source.to_owned(), query })
    }
}

impl TryFrom<String> for ClaimPath {
    type Error = String;

    fn try_from(source: String) -> Result<Self, String> {
        source.parse()
    }
}

impl From<ClaimPath> for String {
    fn from(path: ClaimPath) -> Self {
        path.source
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn names_and_json_paths_select_claims() {
        let claims = json!({
            "sub": "s", "nothing": null, "cognito:groups": ["c"], "https://example.com/a.b": "url",
            "realm_access": {"roles": ["r1", "r2"]}, "my-app": {"teams": ["t1", "t2"]},
            "orgs": [{"id": "o1", "active": true}, {"id": "o2", "active": false}],
        });
        for (path, expected) in [
            ("sub", json!(["s"])),
            ("$.sub", json!(["s"])),
            ("$['sub']", json!(["s"])),
            ("$.['sub']", json!(["s"])),
            ("https://example.com/a.b", json!(["url"])),
            ("$['https://example.com/a.b']", json!(["url"])),
            ("realm_access.roles", json!([["r1", "r2"]])),
            ("$.realm_access.roles[*]", json!(["r1", "r2"])),
            ("$.cognito:groups", json!([["c"]])),
            ("$.my-app.teams[1]", json!(["t2"])),
            ("$.orgs[?(@.active == true)].id", json!(["o1"])),
            ("$.nothing", json!([])),
            ("$.missing.deeper", json!([])),
            ("", json!([])),
        ] {
            let parsed: ClaimPath = path.parse().expect(path);
            assert_eq!(json!(parsed.select(&claims)), expected, "{path}");
        }
    }

    #[test]
    fn an_invalid_json_path_is_an_error() {
        for path in ["$[", "$['a'", "$.a.", "$a", "$.a[?]"] {
            let error = path.parse::<ClaimPath>().expect_err(path);
            assert!(error.starts_with("is not a valid JSONPath"), "{error}");
        }
    }
}
