//! Tests the forms and diagrams of the processes page in Chromium, and compares them with form-js
//! and bpmn-js, which npm installs into the cache.

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::gateway::{self, Backend, Gateway};
use crate::interop::npm_project;
use crate::interop::tours::{Target, point, python, script};
use crate::{cache, page, run, skipped};

/// Runs the tour and compares the project's own models and forms, or only compares those below
/// `folder`.
pub fn run_suite(folder: Option<PathBuf>) -> Result<()> {
    if skipped(page::browser())? {
        return Ok(());
    }
    let Some(references) = npm_project("page-reference")? else { return Ok(()) };
    let artifacts = page::artifacts()?;
    let python = python()?;
    let log = cache()?.join("page-forms.log");
    let gateway = Gateway::start(&gateway::build()?, Backend::Embedded, &[], log)?;
    let command = |name: &str| -> Command {
        let mut command = script(&python, name);
        point(&mut command, &Target::beegate(&gateway));
        command.env("TEST_ARTIFACTS", &artifacts);
        command
    };
    let folder = folder.map(std::path::absolute).transpose()?;
    if folder.is_none() {
        run(&mut command("page/forms_tour.py"))?;
    }
    run(command("page/page_comparison.py").arg(references.join("node_modules")).args(folder))?;
    gateway.stop()?;
    Ok(())
}
