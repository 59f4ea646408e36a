//! Lets an operation of several calls wait for a quota. The page can only repeat a whole operation,
//! which under a small quota would be refused at the same call each time.

use std::time::Duration;

use bytes::Bytes;
use http::{Method, StatusCode};
use tokio::time::{Instant, sleep};

use beegate_operations::{Failure as _, Rest};

/// How long an operation may wait in all. The page gives up a request after 15 s.
const WAIT_MAX: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(200);

/// A client that repeats a call which gets 429, and so was not executed.
pub(super) struct Retrying<'a, R> {
    rest: &'a R,
    deadline: Instant,
}

impl<'a, R> Retrying<'a, R> {
    pub(super) fn new(rest: &'a R) -> Self {
        Self { rest, deadline: Instant::now() + WAIT_MAX }
    }
}

impl<R: Rest> Rest for Retrying<'_, R> {
    type Error = R::Error;

    async fn fetch(&self, method: Method, path: &str, body: String) -> Result<Bytes, R::Error> {
        loop {
            let result = self.rest.fetch(method.clone(), path, body.clone()).await;
            let is_refused =
                result.as_ref().is_err_and(|error| error.has_status(StatusCode::TOO_MANY_REQUESTS));
            if !is_refused || Instant::now() >= self.deadline {
                return result;
            }
            sleep(PAUSE).await;
        }
    }

    async fn parse<T: Send + 'static>(
        &self,
        body: Bytes,
        parser: fn(&[u8]) -> T,
    ) -> Result<T, R::Error> {
        self.rest.parse(body, parser).await
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::super::super::internal::Outcome;
    use super::*;

    /// Responds with these statuses, and then with 429.
    struct Script(RefCell<std::vec::IntoIter<u16>>);

    impl Rest for Script {
        type Error = Outcome;

        async fn fetch(&self, _: Method, _: &str, _: String) -> Result<Bytes, Outcome> {
            match self.0.borrow_mut().next().unwrap_or(429) {
                200 => Ok(Bytes::new()),
                status => Err(Outcome { status: status.try_into().unwrap(), body: Bytes::new() }),
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_call_over_the_quota_is_repeated_and_not_for_ever() {
        for (statuses, expected) in
            [(vec![429, 429, 200], 200), (vec![503, 200], 503), (vec![], 429)]
        {
            let script = Script(RefCell::new(statuses.into_iter()));
            let result = Retrying::new(&script).fetch(Method::POST, "jobs", String::new()).await;
            assert_eq!(result.map_or_else(|error| error.status.as_u16(), |_| 200), expected);
        }
    }
}
