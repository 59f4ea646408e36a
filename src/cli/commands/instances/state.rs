//! `beegate instances cancel`, `suspend` and `resume`.

use std::process::ExitCode;

use clap::Args;
use http::Method;
use serde_json::json;

use super::selection::Selection;
use crate::client::{Client, GatewayOptions};
use crate::commands::definitions::PROCESSES;
use crate::commands::instance_choice::SomeInstances;
use crate::commands::many::Verb;
use crate::error::CallError;
use crate::output::{counted, print, print_json, warn};
use beegate_config::Loader;
use beegate_operations::Rest as _;
use beegate_rest_model::items::{Instance, State};
use beegate_rest_model::{Key, object};

/// Arguments of `beegate instances cancel`, `suspend` and `resume`.
#[derive(Args, Debug)]
pub struct StateArguments {
    #[command(flatten)]
    instances: SomeInstances,

    /// With --process, only the instances of this version [default: all].
    #[arg(long = "process-version", value_name = "NUMBER")]
    #[arg(conflicts_with_all = ["keys", "business_id"])]
    version: Option<i32>,

    #[command(flatten)]
    gateway: GatewayOptions,
}

/// A command that puts an instance into a state.
pub(super) struct Transition {
    verb: Verb,
    /// The end of its path.
    operation: &'static str,
    state: State,
}

pub(super) const CANCEL: Transition = Transition {
    verb: Verb { name: "cancel", doing: "canceling", done: "canceled" },
    operation: "cancellation",
    state: State::Terminated,
};
pub(super) const SUSPEND: Transition = Transition {
    verb: Verb { name: "suspend", doing: "suspending", done: "suspended" },
    operation: "suspension",
    state: State::Suspended,
};
pub(super) const RESUME: Transition = Transition {
    verb: Verb { name: "resume", doing: "resuming", done: "resumed" },
    operation: "resumption",
    state: State::Active,
};

pub(super) fn run(
    transition: &Transition,
    arguments: &StateArguments,
    loader: &Loader,
) -> ExitCode {
    arguments.gateway.run(loader, (), async |(), client| {
        client.backoff.enable();
        match Selection::of(&arguments.instances, "name keys instead", client).await? {
            Some(selection) => transition.change_selected(&selection, arguments).await,
            None => {
                Ok(transition.change_named(&arguments.instances.keys(client).await?, client).await)
            }
        }
    })
}

impl Transition {
    fn path(&self, key: Key) -> String {
        format!("process-instances/{key}/{}", self.operation)
    }

    /// Tries every key, even if one fails.
    async fn change_named(&self, keys: &[Key], client: &Client) -> ExitCode {
        let mut code = ExitCode::SUCCESS;
        let mut changed = Vec::new();
        for &key in keys {
            let path = self.path(key);
            match client.command(("active instance", key), Method::POST, &path, &json!({})).await {
                Ok(()) if client.json => changed.push(json!({"processInstanceKey": key})),
                Ok(()) => print(format!("instance {key} is {}", self.verb.done)),
                Err(error) => code = error.report_about("instance", key),
            }
        }
        if client.json {
            print_json(&changed);
        }
        code
    }

    async fn change_selected(
        &self,
        selection: &Selection<'_>,
        arguments: &StateArguments,
    ) -> Result<ExitCode, CallError> {
        let Selection { process, tenant, client, .. } = selection;
        let running = selection.running(json!(arguments.version)).await?;
        if running.is_empty()
            && let Some(missing) =
                PROCESSES.missing(client, process, &arguments.instances.tenant).await
        {
            warn(missing);
        } else if running.is_empty() {
            selection.check_version(arguments.version).await?;
        }
        let is_done = |instance: &Instance| instance.state == self.state;
        let mut keys = Vec::new();
        let mut called = 0;
        for instance in running.iter().filter(|instance| !is_done(instance)) {
            let is_called = instance.parent_process_instance_key.is_some_and(|key| key.is_set());
            // A broker cancels a called instance only together with its root.
            if is_called && self.state == State::Terminated {
                called += 1;
            } else {
                keys.push(instance.process_instance_key);
            }
        }

        let mut text = selection.headline(&self.verb, keys.len());
        if let Some(version) = arguments.version {
            text += &format!(", only of version {version}");
        }
        if called > 0 {
            text += &format!("\nleave {} to the callers", counted(called, "called instance"));
        }
        selection.show(&text);
        let plan = object! {
            "processDefinitionId": process,
            "tenantId": tenant,
            "version": arguments.version,
            "instances": keys.len(),
            "called": called,
        };
        let send = async |key| client.send(Method::POST, &self.path(key), json!({})).await;
        let results = selection.change(&self.verb, &keys, send, is_done).await;
        selection.report(&self.verb, &plan, results)
    }
}
