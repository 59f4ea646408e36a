//! The admin page, which presents the admin port's JSON. Its files in `page/` are compiled in.

use actix_web::HttpRequest;

use beegate_api::assets::{File, Page, files};

const PAGE: Page = Page(files!(
    "page": "page.html", "main.js", "gateway.js", "cluster.js", "fleet.js", "clients.js", "requests.js",
    "settings.js", "verdict.js", "charts.js", "workers.js", "admin.css", "map.js", "map-lanes.js",
    "map.css", "actor-panel.js", "events.js", "access.js", "router.js", "notices.js", "steady.js"
));

/// The page or one of its files, if the request is for that rather than for data.
pub(super) fn file(request: &HttpRequest) -> Option<&'static File> {
    PAGE.find(request.path(), request.headers())
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_page_is_complete_and_small() {
        harness::page::check(super::PAGE.files().map(|file| (file.name, file.body)), 158_000);
    }
}
