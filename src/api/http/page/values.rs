//! `POST /page/spellings`: how brokers spell a value, for the page's search.

use super::super::problem::Problem;
use beegate_operations::spellings;
use beegate_rest_model::plans::TypedValue;

/// Bounds the time that a conversion takes on a data thread.
const BYTES_MAX: usize = 32 * 1024;

/// The stored forms of the value in a request body.
pub(in crate::http) fn spellings(body: &[u8]) -> Result<Vec<String>, Problem> {
    let TypedValue { value } = serde_json::from_slice(body)
        .map_err(|error| Problem::bad_request(format!("Failed to read request: {error}")))?;
    if value.len() > BYTES_MAX {
        return Err(Problem::bad_request(format!("The value has more than {BYTES_MAX} bytes")));
    }
    Ok(spellings::of(&value))
}
