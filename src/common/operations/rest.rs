//! The client of the REST API, independent of its transport: typed calls, and searches with paging.

use bytes::Bytes;
use http::{Method, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::outline::{Outline, Process};
use beegate_rest_model::items::{Found, Instance, Item, Page, Variable};
use beegate_rest_model::{Json, Key, Object};

/// The `Accept` header that [`Rest::fetch`] needs.
pub const ACCEPTED: &str = "application/json, text/xml, application/problem+json";
/// Marks the requests of beegate's commands and page, which the embedded broker serves in any release.
pub const TOOL_HEADER: &str = "x-beegate-tool";
/// Its values from the commands and the page, with whose results no worker is credited.
pub const OWN_TOOLS: [&[u8]; 2] = [b"cli", b"page"];
/// Ends a search whose results grow as fast as they are read.
pub const ITEMS_MAX: usize = 200_000;
/// Maximum number of process instances in one request. More are searched, and sorted, in parts.
pub const INSTANCES_MAX: usize = 1_000;

/// The error of a call or of an operation.
pub trait Failure: Sized {
    /// An operation is not possible, for this reason.
    fn refused(reason: String) -> Self;
    /// A response is not what the API promises.
    fn unreadable(reason: String) -> Self;
    /// The status and the text of an error response.
    fn response(&self) -> Option<(StatusCode, &str)>;

    /// Like [`Self::refused`], where the cause may be that a cluster's searches lag.
    fn not_exported(reason: String) -> Self {
        Self::refused(reason)
    }

    /// Whether the response had this status.
    fn has_status(&self, status: StatusCode) -> bool {
        self.response().is_some_and(|(own, _)| own == status)
    }
}

/// `None` if the path does not exist here, or if there are no searches. An outage and a missing
/// permission remain errors.
pub fn if_served<T, E: Failure>(result: Result<T, E>) -> Result<Option<T>, E> {
    let response = result.as_ref().err().and_then(E::response);
    match response.map(|(status, text)| (status.as_u16(), text)) {
        Some((404 | 405 | 501, _)) => Ok(None),
        Some((403, text)) if text.contains("secondary storage") => Ok(None),
        _ => result.map(Some),
    }
}

/// Whether a status says that a server is away. Camunda reports an error of Elasticsearch as 500. A
/// command may still have been executed.
pub const fn is_outage(status: u16) -> bool {
    matches!(status, 500 | 502..=504)
}

/// The REST API as one caller sees it. Paths are below `/v2/`.
#[allow(async_fn_in_trait, reason = "clients stay on their thread")]
pub trait Rest {
    /// Why a call failed.
    type Error: Failure;

    /// Sends a request, and returns the body of a successful response.
    async fn fetch(&self, method: Method, path: &str, body: String) -> Result<Bytes, Self::Error>;

    /// Parses a body. A server moves that work to another thread.
    async fn parse<T: Send + 'static>(
        &self,
        body: Bytes,
        parser: fn(&[u8]) -> T,
    ) -> Result<T, Self::Error> {
        Ok(parser(&body))
    }

    /// Sends a request, and reads its JSON response.
    async fn read<T: DeserializeOwned + Send + 'static>(
        &self,
        method: Method,
        path: &str,
        body: String,
    ) -> Result<T, Self::Error> {
        let response = self.fetch(method, path, body).await?;
        let parsed = self.parse(response, |json| serde_json::from_slice(json)).await?;
        parsed.map_err(|error| Failure::unreadable(format!("cannot read /v2/{path}: {error}")))
    }

    /// Looks something up.
    async fn get<T: DeserializeOwned + Send + 'static>(
        &self,
        path: &str,
    ) -> Result<T, Self::Error> {
        self.read(Method::GET, path, String::new()).await
    }

    /// Posts a request that has a result.
    async fn post<T: DeserializeOwned + Send + 'static>(
        &self,
        path: &str,
        body: impl Serialize,
    ) -> Result<T, Self::Error> {
        self.read(Method::POST, path, Json::of(&body).to_string()).await
    }

    /// Sends a command whose result is not needed.
    async fn send(
        &self,
        method: Method,
        path: &str,
        body: impl Serialize,
    ) -> Result<(), Self::Error> {
        self.fetch(method, path, Json::of(&body).to_string()).await.map(drop)
    }

    /// Sets the retries of a job.
    async fn update_retries(&self, job: Key, retries: i32) -> Result<(), Self::Error> {
        let request = json!({"changeset": {"retries": retries}});
        self.send(Method::PATCH, &format!("jobs/{job}"), request).await
    }

    /// Resolves an incident, and leaves its job as it is.
    async fn resolve_incident(&self, incident: Key) -> Result<(), Self::Error> {
        self.send(Method::POST, &format!("incidents/{incident}/resolution"), json!({})).await
    }

    /// Searches at a path. Fields of the filter that are null are left out. `sort` is a field,
    /// descending with a leading `-`.
    async fn search_at<T: Item>(
        &self,
        path: &str,
        mut filter: Value,
        sort: &str,
        limit: usize,
    ) -> Result<Found<T>, Self::Error> {
        if let Some(fields) = filter.as_object_mut() {
            fields.retain(|_, value| !value.is_null());
        }
        let Some(instances) = filter["processInstanceKey"]["$in"].as_array().cloned() else {
            return pages(self, path, &filter, sort, limit).await;
        };
        let mut found = Found::<T>::complete(Vec::new());
        for keys in instances.chunks(INSTANCES_MAX) {
            filter["processInstanceKey"] = json!({"$in": keys});
            match pages::<T, Self>(self, path, &filter, sort, limit).await {
                Ok(part) => found.extend(part),
                // Some searches of 8.8 take only a single key.
                Err(error) if error.has_status(StatusCode::BAD_REQUEST) => {
                    for key in keys {
                        filter["processInstanceKey"] = key.clone();
                        found.extend(pages(self, path, &filter, sort, limit).await?);
                    }
                }
                Err(error) => return Err(error),
            }
        }
        found.items.truncate(limit);
        Ok(found)
    }

    /// Like [`Rest::search_at`], at the path of the items.
    async fn search<T: Item>(
        &self,
        filter: Value,
        sort: &str,
        limit: usize,
    ) -> Result<Found<T>, Self::Error> {
        self.search_at(T::PATH, filter, sort, limit).await
    }

    /// The first match.
    async fn first<T: Item>(&self, filter: Value) -> Result<Option<T>, Self::Error> {
        Ok(self.search(filter, T::ORDER, 1).await?.items.pop())
    }

    /// All matches. It fails rather than return a part of them.
    async fn all<T: Item>(&self, filter: Value) -> Result<Vec<T>, Self::Error> {
        let items = self.search(filter, T::ORDER, ITEMS_MAX + 1).await?.items;
        if items.len() > ITEMS_MAX {
            return Err(Failure::refused(format!("{} has over {ITEMS_MAX} results", T::PATH)));
        }
        Ok(items)
    }

    /// Looks up a process instance.
    async fn instance(&self, key: Key) -> Result<Instance, Self::Error> {
        self.get(&format!("process-instances/{key}")).await
    }

    /// The variables of a process instance itself, or the local ones of an element instance.
    async fn variables(&self, scope: Key) -> Result<Object, Self::Error> {
        let variables = self.untruncated(self.all(json!({"scopeKey": scope})).await?).await?;
        Ok(Object(variables.into_iter().map(Variable::member).collect()))
    }

    /// Completes the values that a search has cut. Camunda 8.8.0 ignores `truncateValues`.
    async fn untruncated(
        &self,
        mut variables: Vec<Variable>,
    ) -> Result<Vec<Variable>, Self::Error> {
        for variable in &mut variables {
            if variable.is_truncated {
                *variable = self.get(&format!("variables/{}", variable.variable_key)).await?;
            }
        }
        Ok(variables)
    }

    /// The model of a deployed process.
    async fn process(&self, definition: Key, id: &str) -> Result<Option<Process>, Self::Error> {
        let path = format!("process-definitions/{definition}/xml");
        let xml = self.fetch(Method::GET, &path, String::new()).await?;
        let outline = self.parse(xml, |xml| Outline::parse(&String::from_utf8_lossy(xml))).await?;
        Ok(outline.into_process(id))
    }
}

async fn pages<T: Item, R: Rest + ?Sized>(
    rest: &R,
    path: &str,
    filter: &Value,
    sort: &str,
    limit: usize,
) -> Result<Found<T>, R::Error> {
    let order = if sort.starts_with('-') { "DESC" } else { "ASC" };
    let sort = json!([{"field": sort.trim_start_matches('-'), "order": order}]);
    let mut items = Vec::new();
    let mut request = json!({"sort": sort, "page": {}});
    // In 8.8, the search for an instance's incidents refuses even an empty filter.
    if *filter != json!({}) {
        request["filter"] = filter.clone();
    }
    loop {
        let wanted = T::PAGE.min(limit - items.len());
        request["page"]["limit"] = json!(wanted);
        let Page::<T> { items: more, page } = rest.post(path, &request).await?;
        let is_last = more.len() < wanted || page.end_cursor.is_none();
        items.extend(more);
        if is_last || items.len() >= limit {
            // Cursors lead beyond the number at which a cluster stops counting.
            let total_items = page.total_items.max(items.len());
            return Ok(Found {
                items,
                total_items,
                is_capped: page.has_more_total_items && !is_last,
            });
        }
        request["page"]["after"] = json!(page.end_cursor);
    }
}
