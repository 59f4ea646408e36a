//! Finds the differences between the responses of two gateways to the same rows.

use std::collections::BTreeMap;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use serde::Serialize;
use serde_json::{Value, json};

use super::table::pattern::{Fields, visit};
use crate::error::CallError;

/// Keys, and times in milliseconds, have at least this many digits.
const KEY_DIGITS: usize = 13;

/// Exchanges by the label of their row.
pub(super) type Transcript = BTreeMap<String, Exchange>;

/// What clients read of a REST response besides its result.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Envelope {
    status: u16,
    /// Empty without a body.
    media_type: String,
    /// The fields of a problem document, except its detail.
    problem: Fields,
}

impl Envelope {
    pub(super) fn new(response: &http::Response<Bytes>, body: &Value) -> Self {
        let header = response.headers().get(CONTENT_TYPE).filter(|_| !response.body().is_empty());
        let media_type = header.and_then(|it| it.to_str().ok()?.split(';').next());
        let names = ["type", "title", "status"].into_iter();
        let names = names.filter(|_| !response.status().is_success());
        Self {
            status: response.status().as_u16(),
            media_type: media_type.unwrap_or_default().to_owned(),
            problem: names.map(|name| (name.to_owned(), body[name].clone())).collect(),
        }
    }
}

/// A request and its response, without what changes from run to run.
pub(super) struct Exchange {
    request: Value,
    response: Value,
}

impl Exchange {
    pub(super) fn new(
        id: &str,
        request: &Fields,
        result: &Result<Value, CallError>,
        http: Option<Envelope>,
    ) -> Self {
        let mut response = match result {
            Ok(body) => json!({ "body": body }),
            Err(error) => json!({ "error": error.to_string() }),
        };
        if let Some(http) = http {
            response["http"] = json!(http);
        }
        Self { request: masked(request.clone().into(), id), response: masked(response, id) }
    }
}

/// Replaces the id, keys, times and tokens. A string stays a string, and a number a number.
fn masked(mut value: Value, id: &str) -> Value {
    let mask = |value: &mut Value| match value {
        Value::String(text) => {
            let plain = text.replace(id, "ID");
            let keys =
                plain.split(|c: char| !c.is_ascii_digit()).filter(|it| it.len() >= KEY_DIGITS);
            *text = keys.fold(plain.clone(), |text, key| text.replacen(key, "KEY", 1));
        }
        Value::Number(number) if number.to_string().len() >= KEY_DIGITS => {
            *number = i64::MAX.into()
        }
        _ => {}
    };
    visit(&mut value, &mut |name, value| match value {
        Value::String(token) if matches!(name, "jobLeaseToken" | "leaseToken") => {
            "TOKEN".clone_into(token)
        }
        Value::Array(items) => items.iter_mut().for_each(mask),
        _ => mask(value),
    });
    value
}

/// A field in which two responses differ.
#[derive(Debug, Serialize)]
pub(super) struct Difference {
    check: &'static str,
    row: String,
    /// A JSON pointer into both responses.
    field: String,
    request: Value,
    response: Value,
    compared: Value,
}

impl Difference {
    pub(super) fn summary(&self) -> String {
        let Self { row, field, .. } = self;
        let [ours, theirs] = [&self.response, &self.compared].map(|response| {
            match (response.pointer(field), response.get("error")) {
                (Some(value), _) if *value == i64::MAX => "a key or time as a number".to_owned(),
                (Some(value), _) if value == "KEY" => "a key or time as a string".to_owned(),
                (Some(value), _) => value.to_string(),
                (None, Some(error)) => format!("absent after the error {error}"),
                (None, None) => "absent".to_owned(),
            }
        });
        format!("{row}: {field} is {ours}, but {theirs} at the compared gateway")
    }
}

/// The differences in the rows that both gateways have reached.
pub(super) fn differences(
    check: &'static str,
    ours: &Transcript,
    theirs: &Transcript,
) -> Vec<Difference> {
    let mut found = Vec::new();
    for (row, ours) in ours {
        let Some(theirs) = theirs.get(row) else { continue };
        // Before 8.9, Camunda sends no body here, against its own specification.
        let statuses = [ours, theirs].map(|exchange| exchange.response["http"]["status"].as_u64());
        if row.ends_with("(DeleteResource)") && statuses == [Some(200), Some(204)] {
            continue;
        }
        for field in differing("", Some(&ours.response), &theirs.response) {
            found.push(Difference {
                check,
                row: row.clone(),
                field,
                request: ours.request.clone(),
                response: ours.response.clone(),
                compared: theirs.response.clone(),
            });
        }
    }
    found
}

/// Two differences are documented: beegate adds the fields of other releases, and writes null for
/// an absent string. From 8.9 on, Camunda writes null for a field that it does not set.
fn differing(path: &str, ours: Option<&Value>, theirs: &Value) -> Vec<String> {
    let is_user_data = path.ends_with("/variables") || path.ends_with("/customHeaders");
    match (ours, theirs) {
        (Some(Value::Object(ours)), Value::Object(theirs)) if !is_user_data => theirs
            .iter()
            .filter(|(_, theirs)| !theirs.is_null())
            .flat_map(|(name, theirs)| differing(&format!("{path}/{name}"), ours.get(name), theirs))
            .collect(),
        (Some(Value::Array(ours)), Value::Array(theirs)) if ours.len() == theirs.len() => theirs
            .iter()
            .enumerate()
            .flat_map(|(at, theirs)| differing(&format!("{path}/{at}"), ours.get(at), theirs))
            .collect(),
        (Some(ours), _) if ours == theirs || (ours.is_null() && theirs == "") => Vec::new(),
        _ => vec![path.to_owned()],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fields(ours: Value, theirs: Value) -> Vec<String> {
        let [ours, theirs] = [("run-1", ours), ("run-2", theirs)]
            .map(|(id, body)| Exchange::new(id, &Fields::new(), &Ok(body), None).response);
        differing("", Some(&ours), &theirs)
    }

    #[test]
    fn ids_keys_times_and_documented_differences_do_not_count() {
        let ours = json!({"a": ["run-1"], "key": "2251799813685249-1", "at": 1_700_000_000_000_i64,
            "tags": [], "message": null});
        let theirs = json!({"a": ["run-2"], "key": "11258999068426241-1", "at": 1_700_000_000_009_i64,
            "message": ""});
        assert_eq!(fields(ours, theirs), [""; 0]);
    }

    #[test]
    fn a_null_counts_only_at_the_gateway_under_test_or_in_variables() {
        let set = json!({"ruleId": "high", "variables": {"a": 1}});
        let unset = json!({"ruleId": null, "variables": {"a": null}});
        assert_eq!(fields(set.clone(), unset.clone()), ["/body/variables"]);
        assert_eq!(fields(unset, set), ["/body/ruleId", "/body/variables"]);
        assert_eq!(fields(json!({"action": ""}), json!({"action": null})), [""; 0]);
    }

    #[test]
    fn only_a_deletion_at_the_compared_gateway_may_lack_its_body() {
        let differs = |call: &str, statuses: [u16; 2]| {
            let [ours, theirs] = statuses.map(|status| {
                let response = json!({"http": {"status": status}});
                let exchange = Exchange { request: Value::Null, response };
                Transcript::from([(format!("REST row 2 ({call})"), exchange)])
            });
            !differences("resources", &ours, &theirs).is_empty()
        };
        assert!(!differs("DeleteResource", [200, 204]));
        assert!(differs("DeleteResource", [204, 200]) && differs("DeleteResource", [404, 204]));
        assert!(differs("CompleteJob", [200, 204]));
    }

    #[test]
    fn an_added_variable_or_header_counts() {
        let job = |data| json!({"customHeaders": data, "variables": data});
        let found = fields(job(json!({"x": "1"})), job(json!({})));
        assert_eq!(found, ["/body/customHeaders", "/body/variables"]);
    }

    #[test]
    fn the_status_the_media_type_and_the_title_count() {
        let respond = |status: u16, media, title| {
            let response = http::Response::builder().status(status).header("content-type", media);
            let http =
                Envelope::new(&response.body("{}".into()).unwrap(), &json!({"title": title}));
            Exchange::new("id", &Fields::new(), &Ok(json!({})), Some(http)).response
        };
        let ours = respond(404, "application/json", "A");
        assert_eq!(ours, respond(404, "application/json;charset=UTF-8", "A"));
        let mut found = differing("", Some(&ours), &respond(409, "text/html", "B"));
        found.sort();
        assert_eq!(found, ["/http/mediaType", "/http/problem/title", "/http/status"]);
    }

    #[test]
    fn values_types_lengths_and_missing_fields_count() {
        let ours =
            json!({"a": [{"retries": 3}], "b": 2_251_799_813_685_249_i64, "c": [1, 1], "e": "-1"});
        let theirs = json!({"a": [{"retries": 2}], "b": "2251799813685249", "c": [1], "d": 0,
            "e": "2251799813685249"});
        assert_eq!(
            fields(ours, theirs),
            ["/body/a/0/retries", "/body/b", "/body/c", "/body/d", "/body/e"]
        );
    }
}
