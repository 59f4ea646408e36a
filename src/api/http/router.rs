//! Finds a request's endpoint. Paths match exactly: no percent-decoding, no trailing slashes.

use actix_web::http::Method;
use actix_web::http::header::{CONTENT_TYPE, HeaderMap};

use super::endpoint::{Body, DocumentAction, Endpoint, Handler};
use super::request::media;
use super::response::fallback::Miss;
use crate::physical_tenant;
use beegate_config::BasePath;
use beegate_model::DEFAULT_PHYSICAL_TENANT;

/// The endpoints, by number of path segments.
#[derive(Debug)]
pub(super) struct Router {
    by_length: Vec<Vec<Row>>,
    is_exact: bool,
    base: BasePath,
}

#[derive(Debug)]
struct Row {
    /// The endpoint's index in the table.
    index: usize,
    endpoint: &'static Endpoint,
    segments: Vec<Segment>,
    /// The suffix after the last variable. It rules out most rows before a path is split.
    ending: &'static str,
}

#[derive(Debug)]
enum Segment {
    Literal(&'static str),
    Variable(&'static str),
}

impl Segment {
    fn is_variable(&self) -> bool {
        matches!(self, Self::Variable(_))
    }
}

/// A matched endpoint.
#[derive(Clone, Copy, Debug)]
pub(super) struct Found<'a> {
    /// The endpoint's index in the table.
    pub(super) index: usize,
    pub(super) endpoint: &'static Endpoint,
    /// The names and raw values of the path's variables.
    pub(super) variables: [Option<(&'static str, &'a str)>; 2],
}

impl Router {
    /// A router over these endpoints. A later one replaces an earlier one with the same method and
    /// path. With `is_exact`, endpoints newer than 8.6 are omitted.
    pub(super) fn new(
        endpoints: impl IntoIterator<Item = &'static Endpoint>,
        is_exact: bool,
    ) -> Self {
        let mut by_length: Vec<Vec<Row>> = Vec::new();
        let served = endpoints.into_iter().enumerate().filter(|(_, e)| !(is_exact && e.after_8_6));
        for (index, endpoint) in served {
            let segments: Vec<Segment> = split(endpoint.path).map(segment).collect();
            if by_length.len() <= segments.len() {
                by_length.resize_with(segments.len() + 1, Vec::new);
            }
            if let Some(rows) = by_length.get_mut(segments.len()) {
                let same = |e: &Endpoint| e.method == endpoint.method && e.path == endpoint.path;
                rows.retain(|row: &Row| !same(row.endpoint));
                let ending = endpoint.path.rsplit('}').next().unwrap_or_default();
                let ending = ending.trim_start_matches('/');
                rows.push(Row { index, endpoint, segments, ending });
            }
        }
        // Literals win: `/v2/authorizations/search` is not an authorization called `search`.
        for rows in &mut by_length {
            rows.sort_by_key(|row| row.segments.iter().filter(|s| s.is_variable()).count());
        }
        Self { by_length, is_exact, base: BasePath::default() }
    }

    /// Serves all paths below `base`.
    pub(super) fn below(self, base: BasePath) -> Self {
        Self { base, ..self }
    }

    /// The path without the base path; empty if it is not below it.
    fn relative<'p>(&self, path: &'p str) -> &'p str {
        self.base.within(path).unwrap_or_default()
    }

    /// Splits a relative path into its physical tenant and the rest.
    fn split_tenant<'p>(&self, path: &'p str) -> (&'p str, &'p str) {
        if self.is_exact { (DEFAULT_PHYSICAL_TENANT, path) } else { physical_tenant::split(path) }
    }

    /// The physical tenant that a path addresses.
    pub(super) fn tenant<'p>(&self, path: &'p str) -> &'p str {
        self.split_tenant(self.relative(path)).0
    }

    /// The rows that match a relative path, with any method.
    pub(super) fn matching<'r, 'p>(
        &'r self,
        path: &'p str,
    ) -> impl Iterator<Item = Found<'p>> + use<'r, 'p> {
        let (tenant, path) = self.split_tenant(path);
        let rows = self.by_length.get(split(path).count()).map_or(&[][..], Vec::as_slice);
        let default = tenant == DEFAULT_PHYSICAL_TENANT;
        let rows = rows.iter().filter(move |row| default || row.endpoint.is_per_physical_tenant());
        rows.filter_map(move |row| row.matches(path))
    }

    /// The row for a method and a path without the base path.
    pub(super) fn lookup_relative<'p>(&self, method: &Method, path: &'p str) -> Option<Found<'p>> {
        let wanted = if method == Method::HEAD { &Method::GET } else { method };
        self.matching(path).find(|found| found.endpoint.method == *wanted)
    }

    /// The row for a request's method and path.
    pub(super) fn lookup<'p>(&self, method: &Method, path: &'p str) -> Option<Found<'p>> {
        self.lookup_relative(method, self.relative(path))
    }

    /// The methods that `path` supports, sorted.
    pub(super) fn methods(&self, path: &str) -> Vec<Method> {
        let rows = self.matching(self.relative(path));
        let mut methods: Vec<Method> = rows.map(|found| found.endpoint.method.clone()).collect();
        methods.sort_by(|a, b| a.as_str().cmp(b.as_str()));
        methods.dedup();
        methods
    }

    /// Checks the result of [`Self::lookup`] against the request's `Content-Type` and `Accept`.
    pub(super) fn negotiate<'p>(
        &self,
        found: Option<Found<'p>>,
        path: &str,
        headers: &HeaderMap,
    ) -> Result<Found<'p>, Miss> {
        let Some(found) = found else {
            let allowed = self.methods(path);
            return Err(if allowed.is_empty() { Miss::NotFound } else { Miss::Method { allowed } });
        };
        if let Some(consumes) = found.endpoint.consumes() {
            let optional = match found.endpoint.body {
                Body::Optional => true,
                Body::OptionalSince88 => !self.is_exact,
                _ => false,
            };
            let without = optional && !media::has_body(headers);
            if !without && !self.consumes(found.endpoint, consumes, headers) {
                return Err(Miss::MediaType { consumes });
            }
        }
        // A client may ask for the type that it has uploaded. Current Camunda allows any.
        let is_download =
            matches!(found.endpoint.handler, Handler::Documents(DocumentAction::Read));
        if is_download && !self.is_exact {
            return Ok(found);
        }
        let produced = found.endpoint.produces();
        if !produced.is_empty() && !media::accepts(headers, produced, self.is_exact) {
            return Err(Miss::NotAcceptable { produces: produced.join(", ") });
        }
        Ok(found)
    }

    /// Whether the endpoint accepts the body's media type, which is usually exactly `usual`.
    fn consumes(&self, endpoint: &Endpoint, usual: &str, headers: &HeaderMap) -> bool {
        if headers.get(CONTENT_TYPE).is_some_and(|given| given.as_bytes() == usual.as_bytes()) {
            return true;
        }
        let given = media::content_type(headers);
        given.is_some_and(|given| endpoint.accepts_type(&given, self.is_exact))
    }
}

fn split(path: &str) -> std::str::Split<'_, char> {
    path.trim_prefix('/').split('/')
}

fn segment(literal: &'static str) -> Segment {
    match literal.strip_circumfix('{', '}') {
        Some(name) => Segment::Variable(name),
        None => Segment::Literal(literal),
    }
}

impl Row {
    fn matches<'p>(&self, path: &'p str) -> Option<Found<'p>> {
        if !path.ends_with(self.ending) {
            return None;
        }
        let mut variables = [None; 2];
        let mut free = 0..;
        for (expected, given) in self.segments.iter().zip(split(path)) {
            match expected {
                Segment::Literal(literal) if *literal == given => {}
                // `search` is an operation, never a key. It is a valid name.
                Segment::Variable(name)
                    if given == "search" && name.ends_with("Key") && self.endpoint.after_8_6 =>
                {
                    return None;
                }
                Segment::Variable(name) if !given.is_empty() => {
                    *variables.get_mut(free.next()?)? = Some((*name, given));
                }
                _ => return None,
            }
        }
        Some(Found { index: self.index, endpoint: self.endpoint, variables })
    }
}

#[cfg(test)]
mod tests {
    use super::super::v2::ENDPOINTS;
    use super::*;

    impl Router {
        /// Lookup and negotiation in one step.
        pub(in crate::http) fn find<'p>(
            &self,
            method: &Method,
            path: &'p str,
            headers: &HeaderMap,
        ) -> Result<Found<'p>, Miss> {
            self.negotiate(self.lookup(method, path), path, headers)
        }
    }

    fn find(method: Method, path: &str) -> Result<&'static str, Miss> {
        let mut headers = HeaderMap::new();
        headers.insert(
            actix_web::http::header::CONTENT_TYPE,
            actix_web::http::header::HeaderValue::from_static("application/json"),
        );
        Router::new(ENDPOINTS, false).find(&method, path, &headers).map(|found| found.endpoint.path)
    }

    #[test]
    fn a_path_belongs_to_the_endpoint_with_its_method() {
        assert_eq!(find(Method::POST, "/v2/jobs/activation"), Ok("/v2/jobs/activation"));
        assert_eq!(find(Method::PATCH, "/v2/jobs/activation"), Ok("/v2/jobs/{jobKey}"));
        let allowed = vec![Method::PATCH, Method::POST];
        assert_eq!(find(Method::DELETE, "/v2/jobs/activation"), Err(Miss::Method { allowed }));
        assert_eq!(find(Method::HEAD, "/v2/topology"), Ok("/v2/topology"));
    }

    #[test]
    fn search_is_a_name_but_no_key() {
        assert_eq!(find(Method::DELETE, "/v2/users/search"), Ok("/v2/users/{username}"));
        assert_eq!(find(Method::PUT, "/v2/roles/search"), Ok("/v2/roles/{roleId}"));
        let allowed = vec![Method::POST];
        assert_eq!(
            find(Method::DELETE, "/v2/authorizations/search"),
            Err(Miss::Method { allowed })
        );
    }

    #[test]
    fn paths_match_exactly() {
        for path in
            ["/", "/v2", "/v2/topology/", "//v2/topology", "/v2/%2e%2e/topology", "/V2/topology"]
        {
            assert_eq!(find(Method::GET, path), Err(Miss::NotFound), "{path}");
        }
        assert_eq!(find(Method::POST, "/v2/jobs//completion"), Err(Miss::NotFound));
    }

    #[test]
    fn paths_may_name_a_physical_tenant() {
        let found = |path, is_exact| {
            let router = Router::new(ENDPOINTS, is_exact);
            router.find(&Method::GET, path, &HeaderMap::new()).map(|found| found.endpoint.path)
        };
        assert_eq!(found("/physical-tenants/default/v2/topology", false), Ok("/v2/topology"));
        assert_eq!(found("/physical-tenants/other/v2/topology", false), Ok("/v2/topology"));
        assert_eq!(found("/physical-tenants/default/v2/status", false), Ok("/v2/status"));
        assert_eq!(found("/physical-tenants/other/v2/status", false), Err(Miss::NotFound));
        assert_eq!(found("/physical-tenants/default/v2/topology", true), Err(Miss::NotFound));
        let tenant = |path, is_exact| Router::new(ENDPOINTS, is_exact).tenant(path);
        assert_eq!(tenant("/physical-tenants/other/v2/topology", false), "other");
        assert_eq!(tenant("/v2/topology", false), DEFAULT_PHYSICAL_TENANT);
        assert_eq!(tenant("/physical-tenants/other/v2/topology", true), DEFAULT_PHYSICAL_TENANT);
    }

    #[test]
    fn paths_outside_the_base_path_do_not_match() {
        let base = BasePath::try_from("/zeebe".to_owned()).expect("a path");
        let router = Router::new(ENDPOINTS, false).below(base);
        let headers = HeaderMap::new();
        let find = |path| router.find(&Method::GET, path, &headers).map(|found| found.variables[0]);
        assert_eq!(find("/zeebe/v2/topology"), Ok(None));
        assert_eq!(find("/zeebe/v2/documents/a"), Ok(Some(("documentId", "a"))));
        assert_eq!(find("/v2/topology"), Err(Miss::NotFound));
        assert_eq!(router.methods("/zeebe/v2/jobs/1"), [Method::PATCH]);
        assert!(router.methods("/v2/jobs/1").is_empty());
    }
}
