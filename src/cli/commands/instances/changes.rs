//! Sends a command to each of many instances, and finds out what became of those that it failed for.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::future::ready;
use std::pin::pin;
use std::time::Instant;

use futures::{StreamExt as _, stream};
use serde_json::json;

use crate::client::Client;
use crate::commands::interruption::Interruption;
use crate::commands::many::{Verb, with_progress};
use crate::error::{CallError, optional};
use crate::output::warn;
use beegate_operations::Rest as _;
use beegate_rest_model::Key;
use beegate_rest_model::items::Instance;

/// How many commands are sent at once. It hides a cluster's latency without flooding it.
const CONCURRENCY: usize = 8;

/// What became of an instance.
pub(super) enum Fate {
    /// It is as the command wants it, perhaps through an earlier run.
    Done,
    /// It no longer runs.
    Ended(CallError),
    Failed(CallError),
    /// Ctrl-C came first.
    Untried,
}

impl Fate {
    fn of(key: Key, result: Result<(), CallError>) -> Self {
        let Err(error) = result else { return Self::Done };
        // A migration gets the same code if its target is missing, but then with the target's key.
        let is_about_instance = error.rejection().is_some_and(|it| it.contains(&key.to_string()));
        if error.is_not_found() && is_about_instance {
            Self::Ended(error)
        } else {
            Self::Failed(error)
        }
    }
}

/// Returns the fate of each key, in order. `is_done` says whether an instance needs no command.
pub(super) async fn change_all(
    verb: &Verb,
    keys: &[Key],
    send: impl AsyncFn(Key) -> Result<(), CallError>,
    is_done: impl Fn(&Instance) -> bool,
    client: &Client,
) -> Result<Vec<Fate>, CallError> {
    let mut interruption = Interruption::watch()?;
    let is_stopped = Cell::new(false);
    let sent = stream::iter(keys)
        .take_while(|_| ready(!is_stopped.get()))
        .map(async |&key| Fate::of(key, send(key).await))
        .buffered(CONCURRENCY);
    let mut all = pin!(with_progress(verb.doing, keys.len(), sent).collect::<Vec<_>>());
    let Some(fates) = interruption.or(&mut all).await else {
        // The commands that are under way get their responses, so that the counts are exact.
        is_stopped.set(true);
        client.backoff.disable();
        let mut fates = all.await;
        warn(format!(
            "interrupted after {} of {}; run it again for the rest",
            fates.len(),
            keys.len()
        ));
        fates.resize_with(keys.len(), || Fate::Untried);
        return Ok(fates);
    };

    let is_failed = |(key, fate): (&Key, &Fate)| matches!(fate, Fate::Failed(_)).then_some(*key);
    let failed = Vec::from_iter(keys.iter().zip(&fates).filter_map(is_failed));
    let settled = interruption.or(settled(&failed, is_done, client)).await.unwrap_or_default();
    let revised = keys.iter().zip(fates).map(|(key, fate)| match (fate, settled.get(key)) {
        (Fate::Failed(error), Some(instance)) if instance.end_date.is_some() => Fate::Ended(error),
        (Fate::Failed(_), Some(_)) => Fate::Done,
        (fate, _) => fate,
    });
    Ok(revised.collect())
}

/// Those of these instances that are done or have ended. A command also fails if the searches had
/// not yet shown that.
async fn settled(
    keys: &[Key],
    is_done: impl Fn(&Instance) -> bool,
    client: &Client,
) -> BTreeMap<Key, Instance> {
    let search = async || {
        let mut found =
            client.all::<Instance>(json!({"processInstanceKey": {"$in": keys}})).await?;
        found.retain(|it| it.end_date.is_some() || is_done(it));
        Ok(found)
    };
    let is_lacking =
        |found: &Result<Vec<_>, _>| found.as_ref().is_ok_and(|it| it.len() < keys.len());
    let found = client.after_export_of(Instant::now(), search, is_lacking).await;
    let found = optional(found, "cannot check the instances that have failed").unwrap_or_default();
    found.into_iter().map(|instance| (instance.process_instance_key, instance)).collect()
}
