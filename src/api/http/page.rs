//! The page for people who develop processes: files of the folder `page`, compiled in. All that it shows it
//! asks the REST API for, as any client does; so it is for everybody, and shows nothing to who may not call.

use actix_web::http::Method;
use actix_web::{HttpRequest, HttpResponse};

use crate::assets::{Page, files, respond};
use beegate_config::BasePath;

const PAGE: Page = Page(files!(
    "page": "page.html", "processes.css", "main.js", "api.js", "bpmn.js", "changes.js", "deploy.js",
    "diagram.js", "dialog.js", "form.js", "heading.js", "history.js", "icons.js", "incidents.js",
    "instance.js", "jobs.js", "json.js", "layout.js", "live.js", "models.js", "notice.js", "pager.js",
    "process.js", "processes.js", "start.js", "states.js", "task.js", "tasks.js", "times.js",
    "variables.js", "waits.js"
));

/// The page or one of its files; `None` for any other request.
pub(super) fn handle(request: &HttpRequest, base: &BasePath) -> Option<HttpResponse> {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return None;
    }
    let path = base.within(request.path())?;
    PAGE.find(path, request.headers()).map(|file| respond(file, request))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_page_is_whole_and_small() {
        crate::assets::check(&super::PAGE, 120_000);
    }
}
