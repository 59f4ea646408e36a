//! `/sessions`: the connections of clients, the busiest first.

use std::cmp::Reverse;

use serde_json::{Value, json};

use beegate_actors::gateway::Gateway;
use beegate_model::ActorSnapshot;

/// Sessions shown; there may be thousands.
const SHOWN_MAX: usize = 200;

/// How many there are, and the busiest.
pub(super) fn all(gateway: &Gateway) -> Value {
    let mut sessions = gateway.actors_of(|kind| kind == "session");
    let total = sessions.len();
    let count = |session: &ActorSnapshot, name: &str| session.observed[name].as_u64().unwrap_or(0);
    let sum = |name: &str| sessions.iter().map(|session| count(session, name)).sum::<u64>();
    let (polls, streams) = (sum("open_polls"), sum("open_streams"));
    sessions.sort_by_cached_key(|session| {
        let waiting = ["in_flight", "open_polls", "open_streams"].map(|name| count(session, name));
        (Reverse(waiting.iter().sum::<u64>()), session.idle_ms, session.name.clone())
    });
    sessions.truncate(SHOWN_MAX);
    let shown: Vec<Value> = sessions.into_iter().map(shown).collect();
    json!({ "total": total, "open_polls": polls, "open_streams": streams, "sessions": shown })
}

/// The session's own state, its number and its times.
fn shown(session: ActorSnapshot) -> Value {
    let ActorSnapshot { mut observed, labels, age_ms, idle_ms, depth, .. } = session;
    if let Value::Object(members) = &mut observed {
        let id = labels.get("id").and_then(|id| id.parse::<u64>().ok());
        members.insert("id".to_owned(), json!(id));
        members.insert("age_ms".to_owned(), json!(age_ms));
        members.insert("idle_ms".to_owned(), json!(idle_ms));
        members.insert("depth".to_owned(), json!(depth));
    }
    observed
}
