//! Filters on the error messages of incidents, which a cluster searches as full text.

use rusqlite::types::Value;
use serde_json::{Value as Json, json};

use super::columns::Kind;
use super::query::{Condition, Invalid, property};

/// What a `$like` pattern must match.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Like {
    /// One word, as the API specifies for the search of incidents.
    Word,
    /// One word as in Elasticsearch, or the whole message as in a relational database.
    WordOrWhole,
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty())
}

/// Whether a text contains the words of a phrase in sequence, ignoring case and punctuation.
pub fn has_phrase(text: &str, phrase: &str) -> bool {
    let spaced = |text| format!(" {} ", words(text).collect::<Vec<_>>().join(" ").to_lowercase());
    spaced(text).contains(&spaced(phrase))
}

/// The words of a text in lower case, as a JSON list. A name such as `order.total_net` is listed
/// whole and in parts.
pub fn word_list(text: &str) -> String {
    let text = text.to_lowercase();
    let names = text.split(|c: char| !c.is_alphanumeric() && !matches!(c, '_' | '.' | '\''));
    let names = names.map(|name| name.trim_matches(['.', '\'']));
    Json::from_iter(words(&text).chain(names.filter(|name| !name.is_empty()))).to_string()
}

/// The condition on the message in `column`. A value matches a message that contains its words in
/// sequence.
///
/// # Errors
/// The filter property is invalid.
pub fn error_message(column: &str, requested: &Json, like: Like) -> Result<Condition, Invalid> {
    let phrase = |text: &Json| {
        let text = text.as_str().ok_or_else(|| format!("the value {text} has the wrong type"))?;
        Ok(Condition::new(format!("has_phrase({column}, ?)"), [Value::Text(text.to_owned())]))
    };
    let one = |(name, operand): (&String, &Json)| {
        let whole = || property(column, Kind::Text, &json!({name: operand}));
        let matching = match (name.as_str(), operand) {
            ("$eq" | "$neq", _) => phrase(operand)?,
            ("$in" | "$notIn", Json::Array(items)) if !items.is_empty() => {
                Condition::or(items.iter().map(phrase).collect::<Result<Vec<_>, Invalid>>()?)
            }
            ("$like", Json::String(pattern)) => {
                let sql = format!(
                    "EXISTS (SELECT 1 FROM json_each(word_list({column})) w WHERE is_like(w.value, ?))"
                );
                let word = Condition::new(sql, [Value::Text(pattern.to_lowercase())]);
                if like == Like::Word { word } else { Condition::or([word, whole()?]) }
            }
            _ => return whole(),
        };
        let not = if matches!(name.as_str(), "$neq" | "$notIn") { "NOT " } else { "" };
        Ok(Condition::new(format!("{not}({})", matching.sql), matching.values))
    };
    let Json::Object(operators) = requested else { return phrase(requested) };
    Ok(Condition::and(operators.iter().map(one).collect::<Result<Vec<_>, _>>()?))
}
