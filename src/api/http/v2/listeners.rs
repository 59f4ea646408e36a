//! `/v2/global-task-listeners` (8.9).

use actix_web::http::StatusCode;

use super::super::endpoint::Handler;
use super::super::ids::IdRule::Pattern;
use super::super::plain::{Field, Plain, Target, Type, optional, required};
use beegate_model::CommandKind as Kind;

/// The fields of a response. A creation has them from `id` on, an update from `type` on.
const FIELDS: &[Field] = &[
    optional("source", Type::String),
    required("id", Type::Id(Pattern)),
    required("type", Type::Id(Pattern)),
    optional("retries", Type::Number),
    required("eventTypes", Type::LowerCaseConstants),
    optional("afterNonGlobal", Type::Bool),
    optional("priority", Type::Number),
];

const fn plain(kind: Kind) -> Plain {
    Plain {
        fixed: &[("source", "API"), ("listenerType", "USER_TASK")],
        path_ids: &[("id", Pattern)],
        ..Plain::new(kind, Target::Deployment)
    }
}

pub(super) const CREATE: Handler = Handler::plain(Plain {
    fields: FIELDS.split_at(1).1,
    response: Some((StatusCode::CREATED, FIELDS)),
    ..plain(Kind::CreateGlobalListener)
});

pub(super) const UPDATE: Handler = Handler::plain(Plain {
    fields: FIELDS.split_at(2).1,
    response: Some((StatusCode::OK, FIELDS)),
    ..plain(Kind::UpdateGlobalListener)
});

pub(super) const DELETE: Handler = Handler::plain(plain(Kind::DeleteGlobalListener));
