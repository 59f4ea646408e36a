//! `beegate example`: prints a small process, or writes it with its test cases and its release.

use std::fs;
use std::path::Path;
use std::process::ExitCode;

use crate::error::CallError;
use crate::output::{print, printable};
use crate::project::CONFIG_FILE;
use crate::project::releases::Releases;
use beegate_config::Loader;
use beegate_model::Release;

const MODEL: &str = include_str!("order.bpmn");
const PROJECT: [(&str, &str); 2] =
    [("order.bpmn", MODEL), ("order.test.json", include_str!("order.test.json"))];

pub(super) fn run(folder: Option<&Path>) -> ExitCode {
    match folder.map_or_else(|| Ok(MODEL.to_owned()), write_project) {
        Ok(text) => print(text),
        Err(error) => return error.report(),
    }
    ExitCode::SUCCESS
}

fn write_project(folder: &Path) -> Result<String, CallError> {
    let files = PROJECT.map(|(name, content)| (folder.join(name), content));
    if let Some((path, _)) = files.iter().find(|(path, _)| path.symlink_metadata().is_ok()) {
        return Err(CallError::file(path, "it exists already; name another folder"));
    }
    fs::create_dir_all(folder).map_err(|error| CallError::file(folder, error))?;
    for (path, content) in &files {
        fs::write(path, content).map_err(|error| CallError::file(path, error))?;
    }
    let mut written = "order.bpmn and order.test.json";
    let config = folder.join(CONFIG_FILE);
    if config.symlink_metadata().is_err() {
        // With a release of its own, it could not be tested together with the project around it.
        let outer = Releases::new(&Loader::default()).of(folder);
        let text = if outer.is_ok_and(|release| release.file.is_some()) {
            "# This folder is a project. It follows the release of the project around it.\n"
                .to_owned()
        } else {
            format!(
                "[broker]\n\
                 # Your cluster's release. `beegate dev`, `check` and `test` follow it in this folder.\n\
                 camunda_version = \"{}\"\n",
                Release::SUPPORTED
            )
        };
        fs::write(&config, text).map_err(|error| CallError::file(&config, error))?;
        written = "order.bpmn, order.test.json and config.toml";
    }
    let folder = printable(&folder.display().to_string());
    Ok(format!("wrote {written}; `cd {folder} && beegate test` runs the cases"))
}
