//! The coverage report as one HTML file. Its diagrams are drawn by the modules of the broker's web
//! page, which it embeds.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::Request;
use serde_json::{Value, json};

use super::broker::Broker;
use super::coverage::Coverage;
use crate::error::CallError;

const SCRIPT: &str = include_str!("page/coverage.js");
const STYLE: &str = include_str!("page/coverage.css");

/// Renders the report.
pub(super) async fn render(broker: &Broker, coverage: &Coverage<'_>) -> Result<String, CallError> {
    let mut imports = BTreeMap::new();
    let script = bare("", SCRIPT);
    let mut wanted = imported(&script);
    while let Some(name) = wanted.pop() {
        if imports.contains_key(&name) {
            continue;
        }
        let module = bare(&name, &page_file(broker, &name).await?);
        wanted.extend(imported(&module));
        let url = format!("data:text/javascript;base64,{}", STANDARD.encode(module));
        imports.insert(name, url);
    }
    let styles =
        page_file(broker, "page.css").await? + &page_file(broker, "diagram/diagram.css").await?;
    let models = coverage.models.iter();
    let models =
        models.map(|model| json!({"coverage": model, "xml": model.xml, "counts": model.counts}));
    let data = json!({"percent": coverage.percent, "models": Vec::from_iter(models)});
    Ok(format!(
        r#"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Process coverage</title>
<style>{styles}{STYLE}</style>
<script type="importmap">{}</script>
<script type="application/json" id="data">{}</script>
<script type="module">{}</script>
<main id="report"><noscript>This report needs JavaScript.</noscript></main>
</html>
"#,
        script_data(&json!({"imports": imports})),
        script_data(&data),
        script,
    ))
}

async fn page_file(broker: &Broker, name: &str) -> Result<String, CallError> {
    let request = Request::get(format!("{}/page/{name}", broker.addresses.rest));
    let response = broker.client.http().await?.send(request, "").await?;
    if !response.status().is_success() {
        return Err(CallError::status(&response, format!("/page/{name}")));
    }
    Ok(String::from_utf8_lossy(response.body()).into_owned())
}

/// The names of the modules that a module imports.
fn imported(module: &str) -> Vec<String> {
    let names = module.split("} from '").skip(1).filter_map(|rest| rest.split('\'').next());
    names.map(str::to_owned).collect()
}

/// A module in a `data:` URL cannot resolve relative imports, but it can use the import map.
fn bare(name: &str, module: &str) -> String {
    let folder = &name[..name.find('/').map_or(0, |slash| slash + 1)];
    module.replace(" from './", &format!(" from '{folder}")).replace(" from '../", " from '")
}

/// JSON that cannot end its `script` element.
fn script_data(value: &Value) -> String {
    value.to_string().replace('<', "\\u003c")
}
