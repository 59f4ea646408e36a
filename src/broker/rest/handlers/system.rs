//! Responses that depend on no data.

use futures::future::{BoxFuture, ready};
use serde_json::json;

use crate::commands::Context;
use crate::rest::call::{Backend, Call};
use crate::rest::request::{ApiError, ApiResponse, ApiResult, BODY_BYTES};
use beegate_rest_model::tree::ClockStatus;

/// The system configuration. Job metrics have no delay and no limits.
pub fn configuration(backend: Backend<'_>, _: Call) -> BoxFuture<'_, ApiResult> {
    Box::pin(ready(Ok(ApiResponse::Json(json!({
        "components": {"active": []},
        "deployment": {
            "isMultiTenancyEnabled": backend.authority.callers().multi_tenancy,
            "maxRequestSize": BODY_BYTES,
        },
        "authentication": {"canLogout": false, "isLoginDelegated": false},
        "cloud": {"stage": null},
        "jobMetrics": {
            "enabled": true,
            "exportInterval": "PT0S",
            "maxWorkerNameLength": i32::MAX,
            "maxJobTypeLength": i32::MAX,
            "maxTenantIdLength": i32::MAX,
            "maxUniqueKeys": i32::MAX,
        },
    })))))
}

/// Whether the clock is stopped.
pub fn clock(backend: Backend<'_>, call: Call) -> BoxFuture<'_, ApiResult> {
    let pinned_at = backend.context.and_then(Context::pinned_clock).map(|at| at.0);
    let status = ClockStatus { stopped_clock: call.request.stopped_clock, pinned_at };
    Box::pin(ready(Ok(ApiResponse::Json(json!(status)))))
}

/// Whether the searches lag.
pub fn searches(backend: Backend<'_>, _: Call) -> BoxFuture<'_, ApiResult> {
    Box::pin(ready(Ok(ApiResponse::Json(json!(backend.search.feed.status())))))
}

/// The response about a document to a caller who has the route's permission.
pub fn no_document(_: Backend<'_>, _: Call) -> BoxFuture<'_, ApiResult> {
    Box::pin(ready(Err(ApiError::NotFound("There is no such document".to_owned()))))
}

/// The response to a caller who has the route's permission, which is all that the gateway asks.
pub fn permitted(_: Backend<'_>, _: Call) -> BoxFuture<'_, ApiResult> {
    Box::pin(ready(Ok(ApiResponse::Nothing)))
}
