//! The admin page, which presents the admin port's JSON. Its files in `page/` are compiled in.

use actix_web::{HttpRequest, HttpResponse};

use beegate_api::assets::{Page, files, respond};

const PAGE: Page = Page(files!(
    "page": "page.html", "main.js", "gateway.js", "cluster.js", "fleet.js", "clients.js", "requests.js",
    "settings.js", "verdict.js", "charts.js", "workers.js", "admin.css", "map.js", "map-lanes.js",
    "map.css"
));

/// Whether the request is for the page rather than for data.
pub(super) fn is_requested(request: &HttpRequest) -> bool {
    PAGE.find(request.path(), request.headers()).is_some()
}

/// The page or one of its files; `None` for any other path.
pub(super) fn handle(request: &HttpRequest) -> Option<HttpResponse> {
    PAGE.find(request.path(), request.headers()).map(|file| respond(file, request))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_page_is_complete_and_small() {
        harness::page::check(super::PAGE.files().map(|file| (file.name, file.body)), 120_000);
    }
}
