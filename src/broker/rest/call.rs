//! What a handler works with: a matched request, and the parts of the broker.

use super::request::{ApiRequest, ApiResult};
use crate::access::Authority;
use crate::commands::Context;
use crate::search::Search;

/// The parts of the broker that the API uses.
#[derive(Clone, Copy, Debug)]
pub struct Backend<'a> {
    /// The search database, and through it the metadata.
    pub search: &'a Search,
    /// The rights of callers.
    pub authority: &'a Authority,
    /// The partitions and the secrets. A search database can be queried without them.
    pub context: Option<&'a Context>,
}

/// A request that matched a route.
#[derive(Debug)]
pub struct Call {
    /// The request.
    pub request: ApiRequest,
    /// The names and decoded values of the path's variables.
    pub variables: Vec<(&'static str, String)>,
}

impl Call {
    /// The value of a variable of the path.
    pub fn variable(&self, name: &str) -> Option<&str> {
        self.variables.iter().find(|(known, _)| *known == name).map(|(_, value)| value.as_str())
    }

    /// The name of the path's last variable; empty if it has none.
    pub fn id_name(&self) -> &'static str {
        self.variables.last().map_or("", |(name, _)| name)
    }

    /// The value of the path's last variable; empty if it has none.
    pub fn id(&self) -> &str {
        self.variables.last().map_or("", |(_, value)| value)
    }

    /// [`Call::id`] as a key.
    ///
    /// # Errors
    /// It is not a number.
    pub fn key(&self) -> ApiResult<i64> {
        let invalid =
            || format!("Failed to convert '{}' with value: '{}'", self.id_name(), self.id());
        Ok(self.id().parse().map_err(|_| invalid())?)
    }
}
