//! Checks that searches show the cluster which executes the commands.

use std::time::Duration;

use serde_json::json;
use tokio::time::{Instant, sleep};

use super::gateway::{Gateway, body, rest_failure};
use super::report::{Outcome, pass, warn};

pub(super) const PATH: &str = "/v2/process-definitions/search";
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// A search finds the deployed process `id`. Its absence only warns, because exports may lag and
/// the caller may lack the permission.
pub(super) async fn finds(gateway: &Gateway, id: &str, wait: Duration) -> Outcome {
    let query = json!({"filter": {"processDefinitionId": id}}).to_string();
    let deadline = Instant::now() + wait;
    loop {
        let response = gateway.post(PATH, query.clone()).await?;
        let result = body(&response);
        let items = result["items"].as_array();
        let items = items.ok_or_else(|| rest_failure(&format!("POST {PATH}"), &response))?;
        if items.iter().any(|item| item["processDefinitionId"] == id) {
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
