//! Runs the operations that the page shares with the commands. Their calls are those of the page's
//! user, with that user's permissions and tenants.

use std::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde_json::{Value, from_slice, json};
use tokio::time::{Instant, sleep};

use super::super::endpoint::PageAction;
use super::super::internal::{Api, Outcome};
use super::super::problem::Problem;
use super::super::request::media::PROBLEM;
use super::retrying::Retrying;
use beegate_operations::incidents::Check;
use beegate_operations::tree::Searcher;
use beegate_operations::{Rest as _, attempts, incidents, is_outage, plans, stand_in};
use beegate_rest_model::plans::{Resolution, ResolutionOptions, TreeOptions};
use beegate_rest_model::{Key, Object};
use beegate_runtime::clock::wall;

/// How long lagging searches get to show what became of a resolved incident, and the pause between
/// two lookups. The page gives up a request after 15 s.
const CHECK_WAIT: Duration = Duration::from_secs(4);
const CHECK_PAUSE: Duration = Duration::from_millis(500);

/// Responds with the result, or with the error of the call that failed.
pub(in crate::http) async fn respond(
    api: &Api<'_>,
    action: PageAction,
    key: i64,
    body: &[u8],
) -> HttpResponse {
    let failed =
        |Outcome { status, body }| HttpResponse::build(status).content_type(PROBLEM).body(body);
    run(api, action, Key(key), body).await.unwrap_or_else(failed)
}

async fn run(
    api: &Api<'_>,
    action: PageAction,
    key: Key,
    body: &[u8],
) -> Result<HttpResponse, Outcome> {
    let invalid = |error| Problem::bad_request(format!("Failed to read request: {error}"));
    let mut ok = HttpResponse::Ok();
    Ok(match action {
        PageAction::Tree => {
            let TreeOptions { selected, is_embedded } = from_slice(body).map_err(invalid)?;
            let mut tree = match is_embedded {
                true => api.get(&format!("process-instances/{key}/tree")).await?,
                false => Searcher::new(api).tree(key, &selected, wall()).await?,
            };
            attempts::add_times(api, &mut tree, !is_embedded, wall()).await;
            ok.json(tree)
        }
        PageAction::PlanMigration => {
            ok.json(plans::migration(api, key, &from_slice(body).map_err(invalid)?).await?)
        }
        PageAction::PlanRerun => {
            ok.json(plans::rerun(api, &api.instance(key).await?, Object::default()).await?)
        }
        PageAction::Answer => {
            let answer = from_slice(body).map_err(invalid)?;
            let job = api.first(json!({"jobKey": key})).await?.ok_or_else(|| {
                Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", format!("There is no job {key}"))
            })?;
            ok.json(stand_in::answer(api, &job, &answer).await?)
        }
        PageAction::Resolve => {
            let ResolutionOptions { waits } = match body {
                [] => ResolutionOptions::default(),
                body => from_slice(body).map_err(invalid)?,
            };
            let deadline = Instant::now() + CHECK_WAIT;
            let incident = api.get(&format!("incidents/{key}")).await.map_err(before_commands)?;
            // The first call has used up quota, which starting again would waste.
            let api = &Retrying::new(api);
            let retries =
                incidents::new_retries(api, &incident, None).await.map_err(before_commands)?;
            incidents::send_commands(api, &incident, retries).await?;
            let mut check = incidents::check(api, &incident).await;
            while waits && matches!(check, Ok(Check::NotYetKnown)) && Instant::now() < deadline {
                sleep(CHECK_PAUSE).await;
                check = incidents::check(api, &incident).await;
            }
            ok.json(match check {
                Ok(Check::Gone) => Resolution { recurrence: None, is_unchecked: false },
                Ok(Check::Recurred(next)) => {
                    Resolution { recurrence: Some(next.error_message), is_unchecked: false }
                }
                // After an error response, the page could repeat a resolution that has happened.
                Ok(Check::NotYetKnown) | Err(_) => {
                    Resolution { recurrence: None, is_unchecked: true }
                }
            })
        }
    })
}

/// Gives an outage the title by which the page knows that it may repeat the operation.
fn before_commands(error: Outcome) -> Outcome {
    if !is_outage(error.status.as_u16()) {
        return error;
    }
    let problem: Value = from_slice(&error.body).unwrap_or_default();
    let cause = problem["detail"].as_str().unwrap_or(error.status.as_str());
    let detail = format!("The cluster's searches are unavailable, so nothing was changed: {cause}");
    Problem::new(error.status, "SEARCH_UNAVAILABLE", detail).into()
}
