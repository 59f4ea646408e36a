//! The JSON documents that calls carry. Each kind takes other paths through the conversion.

use serde_json::{Value, json};

const WORDS: [&str; 11] = [
    "account",
    "billing",
    "carrier",
    "discount",
    "fee",
    "method",
    "owner",
    "period",
    "reference",
    "status",
    "tax",
];
const SENTENCES: [&str; 6] = [
    "The parcel marked \"fragile\" has not arrived yet.\n",
    "Die Gebühr für größere Pakete ist morgen fällig. ",
    "您的包裹已经离开仓库，预计明天下午送达。",
    "Посылка уже покинула склад. ",
    "荷物は明日の午後に届きます。",
    "Thank you, it is here now 📦🙂 ",
];

/// A document of variables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variables {
    /// An order of this many bytes, with small objects and short numbers.
    Order(usize),
    /// Objects with dozens of keys, as the APIs of shops and payment providers return them.
    Wide,
    /// Short and long messages in several scripts.
    Conversation,
    /// Small probabilities and fractional timestamps, which Java prints with an exponent.
    Scores,
}

impl Variables {
    /// What calls carry unless a benchmark chooses otherwise.
    pub const USUAL: Self = Self::Order(1024);
    /// The documents besides the order, with their names in reports. Each has about 2 KB.
    pub const OTHERS: [(Self, &str); 3] =
        [(Self::Wide, "wide"), (Self::Conversation, "conversation"), (Self::Scores, "scores")];

    /// The text, which is the same in every run.
    pub fn json(self) -> String {
        match self {
            Self::Order(bytes) => order(bytes),
            Self::Wide => format!(r#"{{"invoice":{},"buyer":{}}}"#, record(55), record(22)),
            Self::Conversation => {
                json!({"messages": Vec::from_iter((0..10).map(message))}).to_string()
            }
            Self::Scores => json!({"results": Vec::from_iter((0..27).map(score))}).to_string(),
        }
    }
}

/// Variables of exactly this size that resemble an order, or none if that is too small.
fn order(bytes: usize) -> String {
    let mut order = json!({
        "orderId": "ORD-2025-000123456", "amount": 1234.5, "currency": "EUR", "approved": false,
        "customer": {"id": 4_711_234, "name": "Example Ltd", "email": "buy@example.org", "vip": true},
        "retries": 3, "createdAt": "2025-01-01T12:34:56.789Z", "parent": null, "items": [], "note": "",
    });
    let Some(room) = bytes.checked_sub(order.to_string().len()) else { return "{}".to_owned() };
    let item = |n| json!({"sku": format!("SKU-{n:05}"), "qty": 1 + n % 5, "price": 9.75});
    order["items"] = (0..room / (item(0).to_string().len() + 1)).map(item).collect();
    order["note"] = "n".repeat(bytes - order.to_string().len()).into();
    order.to_string()
}

/// An object as text, because a [`Value`] would sort its keys, which most senders do not.
fn record(fields: usize) -> String {
    let mut entries = Vec::new();
    for n in 0..fields {
        let first = WORDS[n % WORDS.len()];
        let second = WORDS[n / WORDS.len()];
        let value = match n % 5 {
            0 => Value::Null,
            1 => json!(false),
            2 => json!(1_790_000_000 + n * 7_919),
            3 => json!(first),
            _ => json!(format!("id_{n:012}")),
        };
        entries.push(format!(r#""{first}_{second}":{value}"#));
    }
    format!("{{{}}}", entries.join(","))
}

fn message(n: usize) -> Value {
    let (role, sentences) = [("user", 1), ("assistant", 7), ("user", 2), ("assistant", 4)][n % 4];
    json!({"role": role, "text": SENTENCES[n % SENTENCES.len()].repeat(sentences)})
}

fn score(n: usize) -> Value {
    // Square roots have all the digits that a double can hold.
    let root = (n as f64 + 0.5).sqrt();
    json!({"label": WORDS[n % WORDS.len()], "score": root / 1e6, "time": 1.79e9 + root * 1e3})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_have_the_stated_size() {
        for bytes in [256, 1_000, 1_024, 1 << 20] {
            assert_eq!(order(bytes).len(), bytes);
        }
        assert_eq!(order(0), "{}");
        for (variables, name) in Variables::OTHERS {
            let bytes = variables.json().len();
            assert!((1_800..2_300).contains(&bytes), "{name} has {bytes} bytes");
        }
    }
}
