//! The tables of explanations.

use crate::search::columns::{Table, Visibility, date, flag, json, key, number, text};

/// The choice that each instance of an exclusive or inclusive gateway made.
pub static GATEWAY_EVALUATIONS: Table = Table {
    name: "gateway-evaluations",
    key: "elementInstanceKey",
    columns: &[
        key("elementInstanceKey"),
        key("processInstanceKey"),
        key("processDefinitionKey"),
        text("processDefinitionId"),
        text("elementId"),
        text("elementName"),
        date("evaluationDate"),
        json("flows"),
        text("tenantId"),
    ],
    indices: &["processInstanceKey"],
};

/// Pending timers. That of a process's start event has no process instance.
pub static TIMERS: Table = Table {
    name: "timers",
    key: "timerKey",
    columns: &[
        key("timerKey"),
        key("processInstanceKey"),
        key("elementInstanceKey"),
        key("processDefinitionKey"),
        text("processDefinitionId"),
        text("elementId"),
        text("elementName"),
        date("dueDate"),
        number("repetitions"),
        text("tenantId"),
    ],
    indices: &["processInstanceKey", "dueDate"],
};

/// Buffered and recent messages.
pub static MESSAGES: Table = Table {
    name: "published-messages",
    key: "messageKey",
    columns: &[
        key("messageKey"),
        text("messageName"),
        text("correlationKey"),
        text("messageId"),
        text("variables"),
        date("publishDate"),
        date("expiryDate"),
        flag("isBuffered").computed("t.endOrder IS NULL"),
        key("reachedInstanceKey"),
        text("tenantId"),
        // Also set if a snapshot or an earlier release's log does not say which instance it reached.
        flag("isDelivered").visibility(Visibility::Never),
        number("endOrder").visibility(Visibility::Never),
    ],
    indices: &["endOrder", "publishDate"],
};

/// The values that variables had before their current one.
pub const EARLIER_VALUES: (&str, &str) = (
    "earlier-values",
    "CREATE TABLE IF NOT EXISTS \"earlier-values\" (variableKey INTEGER, revision INTEGER,
         scopeKey INTEGER, processInstanceKey INTEGER, value TEXT, isTruncated INTEGER, setDate INTEGER,
         setByElementId TEXT, setByCommand TEXT, setByCaller TEXT, setBeforeKey INTEGER,
         PRIMARY KEY (variableKey, revision)) STRICT;
     CREATE INDEX IF NOT EXISTS \"earlier-values by instance\" ON \"earlier-values\" (processInstanceKey);",
);

/// The scripts and mappings that gave null. `details` is a `NullResult`.
pub const NULL_RESULTS: (&str, &str) = (
    "null-results",
    "CREATE TABLE IF NOT EXISTS \"null-results\" (position INTEGER PRIMARY KEY, elementInstanceKey INTEGER,
         target TEXT, processInstanceKey INTEGER, details TEXT, UNIQUE (elementInstanceKey, target)) STRICT;
     CREATE INDEX IF NOT EXISTS \"null-results by instance\" ON \"null-results\" (processInstanceKey);",
);

/// The timers that were fired before they were due. `elementInstanceKey` is a timer's owner, and
/// `overtaken` lists the elements of its instance whose timers were due before it.
pub const EARLY_TIMERS: (&str, &str) = (
    "early-timers",
    "CREATE TABLE IF NOT EXISTS \"early-timers\" (timerKey INTEGER PRIMARY KEY, processInstanceKey INTEGER,
         elementInstanceKey INTEGER, elementId TEXT, dueDate INTEGER, overtaken TEXT) STRICT;
     CREATE INDEX IF NOT EXISTS \"early-timers by instance\" ON \"early-timers\" (processInstanceKey);",
);
