//! The reason why a message reached no process instance. It is derived when it is requested,
//! because a subscription that opens later changes it.
//!
//! A message and the subscriptions with its correlation key get their keys from one partition, so
//! the keys order them in time.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use rusqlite::{Connection, OptionalExtension as _, Params, params};
use serde_json::{Value as Json, json};

use super::text;
use beegate_operations::outline::Outline;

/// Maximum number of other correlation keys that a reason lists, the most similar first.
const KEYS_MAX: usize = 5;
/// Maximum number of keys from which they are chosen.
const COMPARED_MAX: usize = 200;

/// A message that reached nobody.
struct Missed {
    key: i64,
    name: String,
    correlation_key: String,
    tenant: String,
    published: i64,
    had_time_to_live: bool,
    is_buffered: bool,
}

/// The code of a reason, and its sentence.
type Reason = (&'static str, String);

/// Adds `reason` and `explanation` to items of `published-messages`. Both are null for a message
/// that reached an instance.
pub fn add(database: &Connection, items: &mut [Json]) -> rusqlite::Result<()> {
    let mut messages = Vec::new();
    for item in &*items {
        let key = item["messageKey"].as_str().and_then(|key| key.parse::<i64>().ok());
        messages.push(missed(database, key)?);
    }
    let dates = messages.iter().flatten().map(|message| message.published);
    let mut known = Known {
        database,
        earliest: dates.clone().min().unwrap_or_default(),
        latest: dates.max().unwrap_or_default(),
        keys: HashMap::new(),
        names: HashMap::new(),
    };
    for (item, message) in items.iter_mut().zip(messages) {
        let reason = message.map(|message| reason(&mut known, &message)).transpose()?;
        let (code, sentence) = reason.unzip();
        (item["reason"], item["explanation"]) = (json!(code), json!(sentence));
    }
    Ok(())
}

fn missed(database: &Connection, key: Option<i64>) -> rusqlite::Result<Option<Missed>> {
    let sql = "SELECT messageKey, messageName, correlationKey, tenantId, publishDate, \
        expiryDate IS NOT NULL, endOrder IS NULL FROM \"published-messages\" \
        WHERE messageKey = ? AND reachedInstanceKey IS NULL AND isDelivered IS NOT 1";
    let read = |row: &rusqlite::Row<'_>| {
        Ok(Missed {
            key: row.get(0)?,
            name: row.get(1)?,
            correlation_key: row.get(2)?,
            tenant: row.get(3)?,
            published: row.get(4)?,
            had_time_to_live: row.get(5)?,
            is_buffered: row.get(6)?,
        })
    };
    database.prepare_cached(sql)?.query_row(params![key], read).optional()
}

fn reason(known: &mut Known<'_>, it: &Missed) -> rusqlite::Result<Reason> {
    if let Some(reason) = by_same_key(known.database, it)? {
        return Ok(reason);
    }
    let Missed { name, correlation_key, tenant, .. } = it;
    let mut keys = known.other_keys(it)?;
    keys.sort_by_cached_key(|key| text::distance(correlation_key, key));
    keys.truncate(KEYS_MAX);
    if !keys.is_empty() {
        let keys = keys.iter().map(|key| format!("'{key}'")).collect::<Vec<_>>().join(", ");
        let sentence = format!(
            "No instance waits for '{name}' with the correlation key '{correlation_key}'. \
             Instances have waited for it with other keys, such as {keys}."
        );
        return Ok(("OTHER_KEY", sentence));
    }
    let names = known.message_names(tenant)?;
    if !names.contains(name) {
        let similar = text::similar(name, names.iter().map(String::as_str));
        let hint = similar.map(|other| format!(" Did you mean '{other}'?")).unwrap_or_default();
        return Ok((
            "NO_SUCH_NAME",
            format!("No deployed process has a message named '{name}'.{hint}"),
        ));
    }
    let waiting = format!("for '{name}' with the correlation key '{correlation_key}'");
    Ok(match (it.is_buffered, it.had_time_to_live) {
        (true, _) => {
            ("BUFFERED", format!("No instance waits {waiting} yet. The message is buffered."))
        }
        (false, true) => {
            ("EXPIRED", format!("The message expired before any instance waited {waiting}."))
        }
        (false, false) => (
            "TOO_EARLY",
            format!("No instance waited {waiting} yet, and the message had no time to live."),
        ),
    })
}

/// The reason that an instance with the message's name and correlation key gives, if there is one.
fn by_same_key(database: &Connection, it: &Missed) -> rusqlite::Result<Option<Reason>> {
    let instance = |sql: &str| {
        let values = params![it.name, it.correlation_key, it.tenant, it.key, it.published];
        let mut select = database.prepare_cached(sql)?;
        let used = &values[..select.parameter_count()];
        select.query_row(used, |row| row.get::<_, i64>(0)).optional()
    };
    let subscription = |rest: &str| {
        instance(&format!(
            "SELECT processInstanceKey FROM \"message-subscriptions\" s WHERE messageName = ?1 AND \
             correlationKey = ?2 AND tenantId = ?3 AND processInstanceKey IS NOT NULL AND {rest}"
        ))
    };
    let started = "SELECT c.processInstanceKey FROM \"correlated-message-subscriptions\" c \
        JOIN \"process-instances\" p ON p.processInstanceKey = c.processInstanceKey \
        WHERE c.messageName = ?1 AND c.correlationKey = ?2 AND ?2 <> '' AND c.tenantId = ?3 \
        AND c.elementInstanceKey IS NULL AND c.messageKey < ?4 AND coalesce(p.endDate, ?5) >= ?5";
    if let Some(running) = instance(started)? {
        let sentence = format!(
            "The instance {running}, which a message with this correlation key started, was still \
             running. A process has only one such instance at a time."
        );
        return Ok(Some(("ALREADY_RUNNING", sentence)));
    }
    // A subscription that does not interrupt stays open after a correlation, until its element ends.
    let suspended = "messageSubscriptionKey < ?4 AND messageSubscriptionState <> 'DELETED' \
        AND NOT EXISTS (SELECT 1 FROM \"element-instances\" e \
          WHERE e.elementInstanceKey = s.elementInstanceKey AND e.endDate IS NOT NULL) \
        AND EXISTS (SELECT 1 FROM \"process-instances\" p \
          WHERE p.processInstanceKey = s.processInstanceKey AND p.suspendedDate <= ?5)";
    if let Some(key) = subscription(suspended)? {
        return Ok(Some((
            "SUSPENDED",
            format!("The instance {key} waits for it, but is suspended."),
        )));
    }
    let open = "messageSubscriptionKey < ?4 AND messageSubscriptionState = 'CREATED'";
    if let Some(key) = subscription(open)? {
        let sentence = format!(
            "The instance {key} waits for such a message, but was suspended at the time, or has \
             another business id."
        );
        return Ok(Some(("NOT_ACCEPTED", sentence)));
    }
    if let Some(later) =
        subscription("messageSubscriptionKey > ?4 ORDER BY messageSubscriptionKey")?
        && !it.is_buffered
    {
        let (code, problem) = match it.had_time_to_live {
            true => ("EXPIRED", "The message expired before"),
            false => ("TOO_EARLY", "The message had no time to live, and was published before"),
        };
        return Ok(Some((code, format!("{problem} the instance {later} began to wait for it."))));
    }
    let earlier = subscription("messageSubscriptionKey < ?4 ORDER BY messageSubscriptionKey DESC")?;
    Ok(earlier.map(|key| {
        (
            "TOO_LATE",
            format!("The instance {key} had waited for such a message, but no longer did."),
        )
    }))
}

/// The correlation keys that were awaited under a message's name at `earliest` or later, each with
/// the end of that. It stops when it has enough of them for a message from `latest`.
fn awaited_keys(
    database: &Connection,
    message: &Missed,
    earliest: i64,
    latest: i64,
) -> rusqlite::Result<BTreeMap<String, i64>> {
    // A subscription that was closed without a message keeps the date on which it was opened, so
    // the end of its element shows whether it was still open.
    let sql = "SELECT correlationKey, iif(messageSubscriptionState = 'CREATED', ?4, max( \
          lastUpdatedDate, coalesce( \
            (SELECT endDate FROM \"element-instances\" WHERE elementInstanceKey = s.elementInstanceKey), \
            (SELECT endDate FROM \"process-instances\" WHERE processInstanceKey = s.elementInstanceKey), \
            0))) AS openUntil \
        FROM \"message-subscriptions\" s WHERE messageName = ?1 AND tenantId = ?2 \
        AND processInstanceKey IS NOT NULL AND openUntil >= ?3";
    let mut select = database.prepare_cached(sql)?;
    let mut rows = select.query(params![message.name, message.tenant, earliest, latest])?;
    let mut keys = BTreeMap::<String, i64>::new();
    let mut awaited_at_latest = 0;
    while awaited_at_latest <= COMPARED_MAX
        && let Some(row) = rows.next()?
    {
        let until: i64 = row.get(1)?;
        let known = keys.entry(row.get(0)?).or_insert(i64::MIN);
        awaited_at_latest += usize::from(*known < latest && until >= latest);
        *known = until.max(*known);
    }
    Ok(keys)
}

fn texts(database: &Connection, sql: &str, values: impl Params) -> rusqlite::Result<Vec<String>> {
    database.prepare_cached(sql)?.query_map(values, |row| row.get(0))?.collect()
}

/// What the messages of one request share, each read at most once.
struct Known<'a> {
    database: &'a Connection,
    /// When the first of them was published.
    earliest: i64,
    /// When the last was.
    latest: i64,
    /// By tenant and message name, the correlation keys and the date until which each was awaited.
    keys: HashMap<[String; 2], BTreeMap<String, i64>>,
    /// The message names of each tenant.
    names: HashMap<String, BTreeSet<String>>,
}

impl Known<'_> {
    /// Other keys with which instances have waited for a message's name since it was published.
    fn other_keys(&mut self, message: &Missed) -> rusqlite::Result<Vec<&str>> {
        let keys = match self.keys.entry([message.tenant.clone(), message.name.clone()]) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                place.insert(awaited_keys(self.database, message, self.earliest, self.latest)?)
            }
        };
        let others = keys.iter().filter(|(key, until)| {
            **until >= message.published && **key != message.correlation_key
        });
        Ok(others.take(COMPARED_MAX).map(|(key, _)| key.as_str()).collect())
    }

    /// The names in deployed processes, and those that expressions have produced.
    fn message_names(&mut self, tenant: &str) -> rusqlite::Result<&BTreeSet<String>> {
        if !self.names.contains_key(tenant) {
            // It jumps from name to name in the index. `DISTINCT` would read all subscriptions.
            let subscribed = "WITH RECURSIVE names (name) AS (SELECT '' UNION ALL \
                  SELECT (SELECT messageName FROM \"message-subscriptions\" \
                    WHERE messageName > name AND tenantId = ? ORDER BY messageName LIMIT 1) \
                  FROM names WHERE name IS NOT NULL) \
                SELECT name FROM names WHERE name <> ''";
            let mut names = BTreeSet::from_iter(texts(self.database, subscribed, [tenant])?);
            // Older versions matter only while they have instances.
            let models = "SELECT xml FROM \"process-definitions\" d WHERE tenantId = ?1 \
                AND state = 'ACTIVE' AND instr(xml, 'messageRef') AND (processDefinitionKey IN \
                  (SELECT max(processDefinitionKey) FROM \"process-definitions\" WHERE tenantId = ?1 \
                   GROUP BY processDefinitionId) \
                OR EXISTS (SELECT 1 FROM \"process-instances\" p \
                  WHERE p.processDefinitionKey = d.processDefinitionKey AND p.state = 'ACTIVE'))";
            for model in texts(self.database, models, [tenant])? {
                let declared = Outline::parse(&model).names.into_iter();
                names.extend(
                    declared.filter_map(|(of, name)| (of == "messageName").then_some(name)),
                );
            }
            self.names.insert(tenant.to_owned(), names);
        }
        Ok(&self.names[tenant])
    }
}
