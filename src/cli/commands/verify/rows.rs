//! Runs the rows of one scenario at one gateway, over one API.

use std::cell::{Cell, RefCell};

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::call::{self, Api, RETRY_DELAY, is_denial, is_rejection};
use super::cleanup::Cleanup;
use super::compare::{Envelope, Exchange, Transcript};
use super::gateway::{Gateway, status_of};
use super::report::{Finding, fail, skip};
use super::table::pattern::{Fields, Scope};
use super::table::{Call, Row, TABLE};
use crate::error::CallError;

pub(super) const WRONG_VALUE: &str = "--compare shows whether the cluster's own gateway agrees";

pub(super) struct Runner<'a> {
    pub(super) gateway: &'a Gateway,
    /// The same gateway, for a caller without permissions.
    pub(super) denied: Option<Gateway>,
    pub(super) api: Api,
    pub(super) cleanup: &'a Cleanup,
    /// No call that creates something is abandoned, because cleanup needs the key in its response.
    pub(super) interrupted: &'a Cell<bool>,
    pub(super) scope: RefCell<Scope>,
    pub(super) transcript: RefCell<Transcript>,
}

impl Runner<'_> {
    /// Runs rows until one fails or must be skipped. `prefix` begins their numbers.
    pub(super) async fn run(&self, rows: &[Row], prefix: &str) -> Result<(), Finding> {
        for (number, row) in (1..).zip(rows) {
            if !row.when.iter().all(|condition| self.scope.borrow().holds(condition)) {
                continue;
            }
            let call = &TABLE.calls[&row.call];
            let label = format!("{} row {prefix}{number} ({})", self.api.name(), row.call);
            let mut request = self.scope.borrow().fill(call.send.iter().chain(&row.send));
            request.retain(|_, value| value != "!");
            self.check_denial(row, &label, &request).await?;
            let prefix = format!("{prefix}{number}.");
            let meanwhile = Box::pin(self.run(&row.meanwhile, &prefix));
            tokio::try_join!(self.step(row, &label, &request), meanwhile).map_err(|failure| {
                let known = row.skip.as_ref().filter(|known| failure.detail.contains(&known.on));
                known.map_or(failure, |known| skip(format!("from {label} on: {}", known.because)))
            })?;
        }
        Ok(())
    }

    /// The caller without permissions goes first, while the command would succeed.
    async fn check_denial(&self, row: &Row, label: &str, request: &Fields) -> Result<(), Finding> {
        let call = &TABLE.calls[&row.call];
        let Some(denied) = self.denied.as_ref().filter(|_| !call.open && row.fails.is_none())
        else {
            return Ok(());
        };
        let label = format!("{label} of the caller without permissions");
        match self.send(denied, row, request).await.0 {
            Ok(response) if items(call, &response).is_some_and(<[_]>::is_empty) => Ok(()),
            Ok(_) => Err(fail(
                format!("{label} was accepted"),
                "check authentication.mode on the gateway, that the cluster has authorizations \
                 enabled, and that this caller has none",
            )),
            Err(error) if keeps_caller_out(&error) => Ok(()),
            Err(error) => Err(call::failure(&label, &error)),
        }
    }

    async fn step(&self, row: &Row, label: &str, request: &Fields) -> Result<(), Finding> {
        let call = &TABLE.calls[&row.call];
        let waits = call.waits && row.fails.is_none() && !row.empty;
        let deadline = Instant::now() + self.gateway.wait;
        let (result, envelope) = loop {
            if self.interrupted.get() {
                return Err(skip("interrupted"));
            }
            let (result, envelope) = self.send(self.gateway, row, request).await;
            if row.any_response {
                break (result.map(|_| Value::Null), envelope);
            }
            let is_early = match &result {
                Ok(response) => items(call, response).is_some_and(<[_]>::is_empty),
                Err(error) => {
                    !is_denial(error) && (error.rejection().is_some() || error.is_not_found())
                }
            };
            if !waits || !is_early || Instant::now() >= deadline {
                break (result, envelope);
            }
            sleep(RETRY_DELAY).await;
        };
        // Searches are forwarded, and differ by the exporter's progress.
        if !call.is_search() {
            let id = &self.scope.borrow().variables["id"];
            let exchange = Exchange::new(id, request, &result, envelope);
            self.transcript.borrow_mut().insert(label.to_owned(), exchange);
        }
        self.judge(row, label, result)
    }

    fn judge(
        &self,
        row: &Row,
        label: &str,
        result: Result<Value, CallError>,
    ) -> Result<(), Finding> {
        let call = &TABLE.calls[&row.call];
        let wrong = |cause: String| fail(format!("{label}: {cause}"), WRONG_VALUE);
        let lacks = call
            .permission
            .as_ref()
            .map(|name| format!("from {label} on: the caller lacks {name}"));
        let found = match (result, row.fails, lacks) {
            (Err(error), Some(rejection), _) if is_rejection(&error, rejection) => {
                json!({ "message": error.rejection() })
            }
            (Err(error), _, Some(lacks)) if is_denial(&error) => return Err(skip(lacks)),
            (Err(error), ..) if error.rejection().is_some() && !is_denial(&error) => {
                return Err(wrong(error.to_string()));
            }
            (Err(error), ..) => return Err(call::failure(label, &error)),
            (Ok(_), ..) if row.any_response => return Ok(()),
            (Ok(_), Some(rejection), _) => {
                return Err(wrong(format!("accepted, expected {rejection:?}")));
            }
            (Ok(response), None, lacks) => match (items(call, &response), row.empty, lacks) {
                (None, ..) => response,
                (Some([]), true, _) => return Ok(()),
                (Some([item]), false, _) => item.clone(),
                // A search hides what the caller may not read.
                (Some([]), _, Some(lacks)) => return Err(skip(lacks + ", or the exporter lags")),
                (Some(items), ..) => {
                    let wanted = if row.empty { "none" } else { "one" };
                    return Err(wrong(format!("{} results, expected {wanted}", items.len())));
                }
            },
        };
        let mut scope = self.scope.borrow_mut();
        let usual = call.expect.iter().filter(|_| row.fails.is_none());
        let wanted = scope.fill(usual.chain(&row.expect)).into();
        scope.check("response", &wanted, &found).map_err(wrong)
    }

    /// Sends a request, and notes what it has created or removed.
    async fn send(
        &self,
        gateway: &Gateway,
        row: &Row,
        request: &Fields,
    ) -> (Result<Value, CallError>, Option<Envelope>) {
        let (result, envelope) = call::exchange(gateway, self.api, &row.call, request).await;
        self.cleanup.note(&row.call, request, &result);
        (result, envelope)
    }
}

/// The items of a response, if the call returns a list.
fn items<'a>(call: &Call, response: &'a Value) -> Option<&'a [Value]> {
    Some(response[call.list.as_ref()?].as_array().map_or(&[], Vec::as_slice))
}

/// Whether an error is the right response to a caller without permissions. One who is outside the
/// tenant finds nothing, or gets 401.
fn keeps_caller_out(error: &CallError) -> bool {
    is_denial(error) || error.is_not_found() || status_of(error) == Some(401)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_401_counts_as_a_denial_but_a_bad_request_or_an_outage_does_not() {
        for (status, expected) in
            [(401, true), (403, true), (404, true), (400, false), (429, false), (503, false)]
        {
            let status = http::StatusCode::from_u16(status).expect("a status");
            let error = CallError::Status { status, detail: String::new(), cause: None };
            assert_eq!(keeps_caller_out(&error), expected, "{status}");
        }
        assert!(!keeps_caller_out(&tonic::Status::invalid_argument("").into()));
    }
}
