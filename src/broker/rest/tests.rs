//! Tests of the route table, and the ways in which other tests send requests.

use std::assert_matches;
use std::sync::{Arc, LazyLock};

use http::Method;
use rusqlite::Connection;
use serde_json::{Value as Json, json};

use super::api;
use super::call::Backend;
use super::handlers::searches;
use super::openapi::operation::variable_name;
use super::request::{ApiRequest, ApiResponse};
use super::route::{self, Handler};
use super::table::ROUTES;
use crate::access::Authority;
use crate::search::visibility::Visible;
use crate::search::{Retention, Search};
use beegate_config::{Broker, Config};
use beegate_engine::Access;
use beegate_model::{Millis, Subject};

/// An unrestricted POST, or a GET if the body is null.
pub fn request(path: &str, body: &Json) -> ApiRequest {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let query = query.split('&').filter_map(|pair| pair.split_once('='));
    ApiRequest {
        stopped_clock: None,
        method: if body.is_null() { Method::GET } else { Method::POST },
        path: path.to_owned(),
        query: query.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        body: if body.is_null() { Vec::new() } else { body.to_string().into() },
        now: Millis(0),
        subject: Subject::anonymous(),
        access: Access::UNRESTRICTED,
    }
}

/// Executes a request with the default configuration.
pub async fn send(search: &Search, request: ApiRequest) -> ApiResponse {
    static CONFIG: LazyLock<Broker> = LazyLock::new(|| Config::defaults().broker);
    let authority = Authority::new(&CONFIG, Arc::clone(search.metadata())).unwrap();
    api::respond(Backend { search, authority: &authority, context: None }, request).await.0
}

/// The rows that a request sees.
pub fn visible(request: &ApiRequest) -> Visible {
    let (route, _) = route::resolve(ROUTES, request.clone()).expect("a route");
    Visible::new(&request.access, route.permission.rows)
}

/// Executes the queries of a request on this connection, and makes no change.
pub fn query(database: &Connection, request: &ApiRequest) -> ApiResponse {
    let (route, call) = route::resolve(ROUTES, request.clone()).expect("a route");
    visible(request).apply(database).unwrap();
    let result =
        api::run_handler(database, route.permission, &call, |database, call| match route.handler {
            Handler::Search(table) => searches::table(database, call, table),
            Handler::Lookup(table) => searches::lookup(database, call, table),
            Handler::Query(handler) => handler(database, call),
            Handler::Change(handler) => handler(database, call).map(|_| ApiResponse::Nothing),
            Handler::Direct(_) => panic!("{} has no query", route.path),
        });
    result.unwrap_or_else(|error| error.into_response(&request.path))
}

/// Whether a POST to this path has a route.
pub fn has_route(path: &str) -> bool {
    route::resolve(ROUTES, request(path, &json!({}))).is_ok()
}

#[test]
fn no_two_routes_match_the_same_request() {
    let is_compatible = |(left, right): (&str, &str)| {
        left == right || variable_name(left).is_some() || variable_name(right).is_some()
    };
    for (index, route) in ROUTES.iter().enumerate() {
        for other in ROUTES[..index].iter().filter(|other| other.method == route.method) {
            let [left, right] = [route.path, other.path].map(|path| path.split('/'));
            let overlaps =
                left.clone().count() == right.clone().count() && left.zip(right).all(is_compatible);
            assert!(!overlaps, "{} and {}", route.path, other.path);
        }
    }
}

#[test]
fn the_entity_of_a_route_has_a_column_for_the_variable_in_its_path() {
    for route in ROUTES {
        let Some(table) = route.permission.entity else { continue };
        let variable = route.path.split('/').filter_map(variable_name).next_back();
        assert!(variable.is_some_and(|name| table.column(name).is_some()), "{}", route.path);
    }
}

#[tokio::test]
async fn ids_that_are_words_of_other_paths_are_not_special() {
    let search = Search::open(None, Retention { finished: 1, bytes: 1 << 20 }).unwrap();
    for name in ["search", "statistics", "deletion", "wait-states"] {
        let creation = request("users", &json!({"username": name, "password": "old"}));
        assert_matches!(send(&search, creation).await, ApiResponse::Created(_), "{name}");
        let path = format!("users/{name}");
        let update = ApiRequest { method: Method::PUT, ..request(&path, &json!({"name": "New"})) };
        let user = ApiResponse::Json(json!({"username": name, "name": "New", "email": ""}));
        assert_eq!(send(&search, update).await, user);
        assert_eq!(send(&search, request(&path, &Json::Null)).await, user);
    }
}

#[test]
fn a_flag_ignores_case() {
    let request = request("variables/search?truncateValues=False&withTenants=TRUE", &json!({}));
    assert_eq!(request.flag("truncateValues"), Some(false));
    assert_eq!(request.flag("withTenants"), Some(true));
}
