//! Ending a job in place of its connector, or of the agent of an ad-hoc sub-process.

use http::Method;
use jiff::{Span, SpanRelativeTo};

use crate::connector::{Connector, Ending, Verdict};
use crate::{Failure, Rest};
use beegate_rest_model::items::Job;
use beegate_rest_model::plans::{Answer, AnswerOutcome, ToolCall};
use beegate_rest_model::{Json, Key, Object, object};

/// Why a job cannot take an answer.
fn mismatch(job: &Job, answer: &Answer) -> Option<&'static str> {
    match answer {
        Answer::Response(_) | Answer::Error(_) if !job.is_connector() => {
            Some("is not a connector's; complete it with variables")
        }
        Answer::Tools(_) if !job.is_agent() => {
            Some("has no tools: it is not an ad-hoc sub-process")
        }
        Answer::Tools(calls) if calls.is_empty() => Some("needs at least one tool"),
        _ => None,
    }
}

/// Sends the one command that an answer leads to.
pub async fn answer<R: Rest>(
    rest: &R,
    job: &Job,
    answer: &Answer,
) -> Result<AnswerOutcome, R::Error> {
    if let Some(reason) = mismatch(job, answer) {
        return Err(Failure::refused(format!("job {} {reason}", job.job_key)));
    }
    let mut connector = Connector { rest, job, warnings: Vec::new() };
    let text = match answer {
        Answer::Response(response) => end(rest, job, connector.responded(response).await?).await,
        Answer::Error(error) => end(rest, job, connector.failed(error).await?).await,
        Answer::Tools(calls) => call_tools(rest, job, calls).await,
        Answer::Variables(variables) => complete(rest, job, variables).await,
    };
    Ok(AnswerOutcome { text: text?, warnings: connector.warnings })
}

async fn end<R: Rest>(rest: &R, job: &Job, verdict: Verdict) -> Result<String, R::Error> {
    let Verdict { error_code, error_message, variables, retries, retry_backoff, .. } = &verdict;
    let request = object! {"errorMessage": error_message, "variables": variables}.without_nulls();
    match verdict.error_type {
        Ending::Complete => complete(rest, job, variables).await,
        Ending::Throw => {
            send(rest, job.job_key, "error", request.with("errorCode", error_code)).await?;
            Ok(format!("has thrown the BPMN error {}", Json::of(error_code)))
        }
        Ending::Fail => {
            let backoff = retry_backoff.as_deref().unwrap_or("PT0S");
            let days = SpanRelativeTo::days_are_24_hours();
            let delay = backoff.parse().and_then(|span: Span| span.to_duration(days));
            let invalid = |_| R::Error::refused(format!("the backoff {backoff} is not a duration"));
            let request = request.with("retryBackOff", &delay.map_err(invalid)?.as_millis());
            send(rest, job.job_key, "failure", request.with("retries", retries)).await?;
            Ok(match retries {
                ..=0 => "has failed, which raises an incident".to_owned(),
                _ => format!("has failed, and returns after {backoff}; retries left: {retries}"),
            })
        }
    }
}

async fn complete<R: Rest>(rest: &R, job: &Job, variables: &Object) -> Result<String, R::Error> {
    if job.is_agent() {
        return end_agent(rest, job.job_key, variables).await;
    }
    send(rest, job.job_key, "completion", object! {"variables": variables}).await?;
    Ok(format!("is completed with {}", Json::of(variables)))
}

/// Completes an agent's job so that its sub-process ends. Otherwise that would wait without a job.
pub async fn end_agent<R: Rest>(
    rest: &R,
    job: Key,
    variables: &Object,
) -> Result<String, R::Error> {
    let result = object! {"type": "adHocSubProcess", "isCompletionConditionFulfilled": true};
    send(rest, job, "completion", object! {"variables": variables, "result": result}).await?;
    Ok("is completed, which ends its ad-hoc sub-process".to_owned())
}

/// The variables of a connector's tools are those that Camunda's AI Agent connector sets.
async fn call_tools<R: Rest>(rest: &R, job: &Job, calls: &[ToolCall]) -> Result<String, R::Error> {
    let elements = calls.iter().zip(1..).map(|(ToolCall { element_id, inputs }, number)| {
        let meta = object! {"id": format!("{}-{number}", job.job_key), "name": element_id};
        let call = object! {"toolCall": inputs.clone().with("_meta", &meta), "toolCallResult": ""};
        let variables = if job.is_connector() { &call } else { inputs };
        object! {"elementId": element_id, "variables": variables}
    });
    let request = object! {
        "variables": job.is_connector().then(|| object! {"toolCallResults": [(); 0]}),
        "result": object! {"type": "adHocSubProcess", "activateElements": Vec::from_iter(elements)},
    };
    send(rest, job.job_key, "completion", request.without_nulls()).await?;
    let ids = Vec::from_iter(calls.iter().map(|call| call.element_id.as_str()));
    Ok(format!("has called {}", ids.join(", ")))
}

async fn send<R: Rest>(rest: &R, job: Key, command: &str, request: Object) -> Result<(), R::Error> {
    rest.send(Method::POST, &format!("jobs/{job}/{command}"), request).await
}
