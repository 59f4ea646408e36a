//! The web page for process developers: the files in `assets/`, compiled in. It fetches all data
//! from the REST API like any client, so the page itself is public and shows nothing to unauthenticated
//! users.

pub(super) mod links;
pub(super) mod markdown;

use actix_web::http::Method;
use actix_web::{HttpRequest, HttpResponse};

use crate::assets::{Page, files, respond};
use beegate_config::BasePath;

const PAGE: Page = Page(files!(
    "assets": "page.html",
    // Diagrams, forms and tasks.
    "diagram.css", "badges.js", "shapes.js", "viewport.js", "form.css", "documents.js", "feel.js",
    "form-controls.js", "form-data.js", "form-displays.js", "form-validation.js", "form-values.js",
    "markup.js", "template.js", "user-tasks.js",
    // Finding instances, and explanations.
    "address.js", "find.js", "instances.js", "instance-list.js", "selection.js", "triggers.js",
    "events.js", "embedded.js", "why.js", "blocks.js", "gateways.js", "decision.js", "decisions.js",
    "messages.js", "expression.js", "try-decision.js", "reads.js",
    // The view of one instance.
    "instance.css", "instance.js", "cluster-tree.js", "details.js", "nodes.js", "reruns.js",
    "resolution.js", "tree.js", "variables.js", "waits.js",
    // The views.
    "processes.css", "main.js", "api.js", "bpmn.js", "changes.js", "deploy.js",
    "diagram.js", "dialog.js", "form.js", "heading.js", "icons.js", "incidents.js",
    "job-types.js", "jobs.js", "json.js", "layout.js", "live.js", "models.js", "notice.js", "pager.js",
    "process.js", "processes.js", "start.js", "states.js", "task.js", "tasks.js", "times.js"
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
    fn the_page_is_complete_and_small() {
        crate::assets::check(&super::PAGE, 340_000);
    }
}
