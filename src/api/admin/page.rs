//! The page that shows the admin port's JSON to people: files of the folder `page`, compiled in.

use actix_web::{HttpRequest, HttpResponse};

use crate::assets::{Page, files, respond};

const PAGE: Page = Page(files!(
    "page": "page.html", "main.js", "gateway.js", "cluster.js", "fleet.js", "clients.js", "requests.js",
    "settings.js"
));

/// Whether the request is for the page and not for data.
pub(super) fn is_asked(request: &HttpRequest) -> bool {
    PAGE.find(request.path(), request.headers()).is_some()
}

/// The page or one of its files; `None` for any other path.
pub(super) fn handle(request: &HttpRequest) -> Option<HttpResponse> {
    PAGE.find(request.path(), request.headers()).map(|file| respond(file, request))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_page_is_whole_and_small() {
        crate::assets::check(&super::PAGE, 60_000);
    }
}
