//! `beegate check FILE…`: reports why the embedded broker would reject these files.

use std::path::PathBuf;
use std::process::ExitCode;

use super::hints::file_hint;
use beegate_broker::dry_run;
use beegate_runtime::clock::Clock;

/// Prints the rejection, if any, with the line number of each element.
#[must_use]
pub fn check(files: &[PathBuf]) -> ExitCode {
    let mut resources = Vec::new();
    for file in files {
        if let Some(hint) = file_hint(&file.display().to_string()) {
            eprintln!("beegate: {hint}");
            return ExitCode::FAILURE;
        }
        match std::fs::read(file) {
            Ok(content) => resources.push((file.display().to_string(), content)),
            Err(error) => {
                eprintln!("beegate: {}: {error}", file.display());
                return ExitCode::FAILURE;
            }
        }
    }
    match dry_run(Clock::system().now(), resources.clone()) {
        Ok(()) => {
            println!("can be deployed");
            ExitCode::SUCCESS
        }
        Err(reason) => {
            println!("{}", with_lines(&reason, &resources));
            ExitCode::FAILURE
        }
    }
}

/// Appends the line number to each element that the reason names.
fn with_lines(reason: &str, resources: &[(String, Vec<u8>)]) -> String {
    let mut content: &[u8] = &[];
    let mut lines = Vec::new();
    for line in reason.lines() {
        for (name, bytes) in resources {
            if line.contains(&format!("'{name}'")) {
                content = bytes;
            }
        }
        let element = line.split_once("- Element: ").map(|(_, path)| path);
        let id = element.map(|path| path.split(" > ").next().unwrap_or(path));
        match id.and_then(|id| line_of(&String::from_utf8_lossy(content), id)) {
            Some(number) => lines.push(format!("{line} (line {number})")),
            None => lines.push(line.to_owned()),
        }
    }
    lines.join("\n")
}

/// The line on which the element with this id starts.
fn line_of(xml: &str, id: &str) -> Option<usize> {
    let at = xml.find(&format!("id=\"{id}\""))?;
    Some(xml.get(..at)?.matches('\n').count() + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_get_their_line_numbers() {
        let xml = "<definitions>\n<process id=\"p\">\n<task id=\"a\"/>\n</process>";
        let reason =
            "errors:\n'x.bpmn': - Element: a > extensionElements\n    - ERROR: b\n- Element: gone";
        let resources = [("x.bpmn".to_owned(), xml.as_bytes().to_vec())];
        assert_eq!(
            with_lines(reason, &resources),
            "errors:\n'x.bpmn': - Element: a > extensionElements (line 3)\n    - ERROR: b\n- Element: gone"
        );
    }
}
