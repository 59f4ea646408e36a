//! The ways in which a broker may spell a value that a user has typed. Searches compare JSON as text.

use std::collections::BTreeSet;

use beegate_rest_model::Json;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack, msgpack_to_json};

/// From here on, brokers write a decimal number with an exponent. Below, a search for an integer
/// also finds it with `.0`.
const EXPONENT_FROM: f64 = 1e7;
/// Below this, a decimal number holds every integer exactly.
const EXACT_BELOW: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

/// The stored forms of a text: as a string, and as whatever it means as JSON.
pub fn of(typed: &str) -> Vec<String> {
    let mut meanings = vec![Json::of(typed).to_string(), Json::from_text(typed).to_string()];
    // A whole number is stored as an integer or as a decimal, depending on who has set it.
    if let Ok(number) = serde_json::from_str::<f64>(typed)
        && number.fract() == 0.0
        && number.abs() < EXACT_BELOW
    {
        meanings.push(format!("{number:.0}"));
        if number.abs() >= EXPONENT_FROM {
            meanings.push(format!("{number:.1}"));
        }
    }
    let mut spellings = BTreeSet::new();
    for json in meanings {
        let stored = as_stored(&json).unwrap_or(json);
        // Brokers escape emoji, but a database may not.
        spellings.insert(Json::from_text(&stored).to_string());
        spellings.insert(stored);
    }
    Vec::from_iter(spellings)
}

/// `None` if no broker can store it.
fn as_stored(json: &str) -> Option<String> {
    msgpack_to_json(&json_to_msgpack(json, JsonDialect::Strict).ok()?).ok()
}
