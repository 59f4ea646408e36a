//! Checks that searches show the cluster which executes the commands.

use std::time::Duration;

use serde_json::json;
use tokio::time::{Instant, sleep};

use super::gateway::{Gateway, rest_failure};
use super::report::{Outcome, pass, warn};
use beegate_operations::Rest as _;
use beegate_rest_model::items::Definition;

pub(super) const SEARCH: &str = "POST /v2/process-definitions/search";
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// A search finds the deployed process `id`. Its absence only warns, because exports may lag and
/// the caller may lack the permission.
pub(super) async fn finds(gateway: &Gateway, id: &str, wait: Duration) -> Outcome {
    let deadline = Instant::now() + wait;
    loop {
        let found = gateway.first::<Definition>(json!({"processDefinitionId": id})).await;
        if found.map_err(|error| rest_failure(SEARCH, &error))?.is_some_and(|found| found.id == id)
        {
            return Ok(pass("a search finds the deployed process"));
        }
        if Instant::now() >= deadline {
            return Ok(warn(
                format!("no search found process {id} within {wait:?}"),
                "check that rest.reads_from on the gateway names this cluster and not another, that \
                 the exporter runs, and that the caller may read process definitions",
            ));
        }
        sleep(RETRY_DELAY).await;
    }
}
