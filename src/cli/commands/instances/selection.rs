//! The instances of `--process`: finding them, asking, changing them, and the report.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::ready;
use std::pin::pin;
use std::process::ExitCode;

use futures::future::{Either, select};
use serde::Serialize;
use serde_json::{Value, json};

use super::changes::{Fate, change_all};
use super::late_searches::{LagCheck, in_turns};
use crate::client::{Client, Export, NoSearches, not_ended};
use crate::commands::instance_choice::SomeInstances;
use crate::commands::interruption::Interruption;
use crate::commands::many::Verb;
use crate::error::{CALL_FAILED, CallError};
use crate::output::{counted, print, print_json, warn};
use beegate_operations::{Rest as _, plans};
use beegate_rest_model::items::Instance;
use beegate_rest_model::{Key, object};

/// How many keys are printed for each cause of failures. The JSON has all.
const KEYS_SHOWN: usize = 3;

/// One process in one tenant.
pub(super) struct Selection<'a> {
    pub(super) process: &'a str,
    pub(super) tenant: String,
    pub(super) client: &'a Client,
    asks: bool,
    /// Whether the searches' lag is unknown, so that they may lack an instance or a version.
    pub(super) is_unsure: bool,
    /// Of each instance that [`Self::running`] has found. They may change while the prompt is open.
    definitions: RefCell<BTreeMap<Key, Key>>,
}

/// The selected instances by their fate.
#[derive(Default, Serialize)]
pub(super) struct Results {
    done: Vec<Key>,
    ended: Vec<Key>,
    /// By cause.
    failed: BTreeMap<String, Vec<Key>>,
    untried: Vec<Key>,
    /// Why instances may be missing from the selection.
    #[serde(skip)]
    doubt: Option<CallError>,
}

impl<'a> Selection<'a> {
    /// `None` if the arguments name instances. `remedy` says what to do without searches.
    pub(super) async fn of(
        arguments: &'a SomeInstances,
        remedy: &str,
        client: &'a Client,
    ) -> Result<Option<Self>, CallError> {
        let Some(process) = &arguments.process else { return Ok(None) };
        arguments.tenant.refuse_empty()?;
        if let Some(NoSearches { detail, .. }) = client.lacks_searches().await? {
            return Err(CallError::Failed(format!("--process needs searches; {remedy}\n{detail}")));
        }
        client.outage_backoff.enable();
        client.error_backoff.enable();
        let is_unsure = client.await_export().await? == Export::Presumed;
        let tenant = arguments.tenant.or_default();
        Ok(Some(Self {
            process,
            tenant,
            client,
            asks: !arguments.yes,
            is_unsure,
            definitions: RefCell::default(),
        }))
    }

    /// The instances that have not ended, of the versions that match a filter. All are read before
    /// any is changed, because a change takes it out of the search.
    pub(super) async fn running(&self, versions: Value) -> Result<Vec<Instance>, CallError> {
        let filter = json!({
            "processDefinitionId": self.process,
            "processDefinitionVersion": versions,
            "tenantId": self.tenant,
            "endDate": not_ended(),
        });
        let mut found = self.client.all::<Instance>(filter).await?;
        // Some databases compare without regard to case.
        found.retain(|it| it.process_definition_id == self.process && it.tenant_id == self.tenant);
        let definitions =
            found.iter().map(|it| (it.process_instance_key, it.process_definition_key));
        self.definitions.replace(definitions.collect());
        Ok(found)
    }

    /// Warns if the user has named a version that has no instances because it does not exist.
    pub(super) async fn check_version(&self, version: Option<i32>) -> Result<(), CallError> {
        let Self { process, tenant, client, .. } = self;
        if let Some(number) = version
            && plans::definition(*client, process, tenant, version).await?.is_none()
        {
            warn(format!("version {number} of {process} is not deployed"));
        }
        Ok(())
    }

    /// The start of a plan.
    pub(super) fn headline(&self, verb: &Verb, count: usize) -> String {
        let Self { process, tenant, .. } = self;
        format!("{} {} of {process} in the tenant {tenant}", verb.name, counted(count, "instance"))
    }

    /// Prints the text of a plan. Beside JSON it is a note, which the prompt still needs.
    pub(super) fn show(&self, plan: &str) {
        if self.client.json { warn(plan) } else { print(plan) }
    }

    /// Asks, and then changes these instances.
    pub(super) async fn change(
        &self,
        verb: &Verb,
        keys: &[Key],
        send: impl AsyncFn(Key) -> Result<(), CallError>,
        is_done: impl Fn(&Instance) -> bool,
    ) -> Result<Results, CallError> {
        if self.asks && !keys.is_empty() {
            verb.ask()?;
            let before = self.definitions.take();
            self.running(Value::Null).await?;
            let after = self.definitions.take();
            if keys.iter().any(|key| after.get(key).is_some_and(|it| Some(it) != before.get(key))) {
                return Err(CallError::Failed(format!(
                    "nothing was {}, because some of them were migrated meanwhile; run this again",
                    verb.done
                )));
            }
        }
        let keys = in_turns(keys);
        let lag = LagCheck::new(keys.len());
        let send = async |key| {
            let result = send(key).await;
            lag.note_response(key, result.is_ok());
            result
        };
        let changes = pin!(change_all(verb, &keys, send, &is_done, self.client));
        let check = pin!(async {
            if self.is_unsure { lag.run(&is_done, self.client).await } else { Ok(()) }
        });
        let (fates, check) = match select(changes, check).await {
            Either::Left((fates, check)) => (fates?, Either::Left(check)),
            Either::Right((outcome, changes)) => (changes.await?, Either::Right(ready(outcome))),
        };
        let mut results = Results::default();
        for (&key, fate) in BTreeMap::from_iter(keys.iter().zip(fates)) {
            match fate {
                Fate::Done => results.done.push(key),
                Fate::Ended(_) => results.ended.push(key),
                Fate::Failed(error) => {
                    let cause = error.explained().replace(&key.to_string(), "KEY");
                    results.failed.entry(cause).or_default().push(key);
                }
                Fate::Untried => results.untried.push(key),
            }
        }
        if self.is_unsure && results.failed.is_empty() && results.untried.is_empty() {
            results.doubt = match Interruption::watch()?.or(check).await {
                Some(outcome) => outcome.err(),
                None => Some(CallError::Failed("interrupted while checking the lag".to_owned())),
            };
        }
        Ok(results)
    }

    /// Prints the results. The JSON has the plan even if that was not carried out.
    pub(super) fn report(
        &self,
        verb: &Verb,
        plan: &impl Serialize,
        results: Result<Results, CallError>,
    ) -> Result<ExitCode, CallError> {
        if self.client.json {
            print_json(&object! {"plan": plan, "results": results.as_ref().ok()});
        }
        let Results { done, ended, failed, untried, doubt } = results?;
        for (cause, keys) in &failed {
            let shown = Vec::from_iter(keys.iter().take(KEYS_SHOWN).map(Key::to_string)).join(", ");
            let more = if keys.len() > KEYS_SHOWN { ", …" } else { "" };
            warn(format!("{} failed: {shown}{more}\n{cause}", counted(keys.len(), "instance")));
        }
        let failures: usize = failed.values().map(Vec::len).sum();
        let mut counts = format!("{} {}, {failures} failed", done.len(), verb.done);
        for (keys, fate) in [(&ended, "had ended"), (&untried, "not tried")] {
            if !keys.is_empty() {
                counts += &format!(", {} {fate}", keys.len());
            }
        }
        self.show(&counts);
        if let Some(cause) = doubt {
            return Err(CallError::Failed(format!(
                "recent instances may have been missed; run this again once the searches are \
                 current\n{cause}"
            )));
        }
        Ok(if failed.is_empty() && untried.is_empty() {
            ExitCode::SUCCESS
        } else {
            CALL_FAILED.into()
        })
    }
}
