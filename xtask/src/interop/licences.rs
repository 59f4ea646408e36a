//! Fails the installation of test dependencies if one of Camunda's is not open source.
//!
//! Camunda publishes its clients under Apache-2.0, but other artifacts under the Camunda License,
//! and the former sometimes depend on the latter. Maven and npm dependencies are checked from their
//! metadata, before any code is downloaded.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use roxmltree::{Document, Node};
use serde_json::Value;

use crate::run;

/// Lists the dependency graph. It downloads POMs only.
const TREE: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:tree";
const EVALUATE: &str = "org.apache.maven.plugins:maven-help-plugin:3.6.0:evaluate";

/// Checks the direct and transitive dependencies of a Maven build. `maven` has all its options but
/// no goal; `output` is a directory for temporary files.
pub fn check_maven(mut maven: Command, output: &Path) -> Result<()> {
    let tree = output.join("dependencies.txt");
    let repository = output.join("repository.txt");
    fs::create_dir_all(output)?;
    fs::write(&tree, "")?;
    maven.args([TREE, "-DappendOutput"]).arg(format!("-DoutputFile={}", tree.display()));
    maven.args([EVALUATE, "-Dexpression=settings.localRepository"]);
    run(maven.arg(format!("-Doutput={}", repository.display())))?;
    let repository = fs::read_to_string(repository)?;
    check_maven_tree(&fs::read_to_string(tree)?, Path::new(repository.trim()))
}

fn check_maven_tree(tree: &str, repository: &Path) -> Result<()> {
    // The lines of the project's own modules start with a letter, those of dependencies do not.
    let dependencies = tree.lines().filter(|line| !line.starts_with(char::is_alphabetic));
    for line in dependencies.filter(|line| is_camundas(line)) {
        // group:artifact:type[:classifier]:version:scope
        let coordinates = line.trim_start_matches([' ', '|', '+', '\\', '-']);
        let parts: Vec<&str> = coordinates.split(':').collect();
        let [group, artifact, _, .., version, _] = parts[..] else {
            anyhow::bail!("unexpected line in the dependency tree: {line}");
        };
        require_open_source(coordinates, &pom_licences(repository, group, artifact, version)?)?;
    }
    Ok(())
}

/// The licences in a POM. One that lists none inherits those of its parent.
fn pom_licences(
    repository: &Path,
    group: &str,
    artifact: &str,
    version: &str,
) -> Result<Vec<String>> {
    let directory = repository.join(group.replace('.', "/")).join(artifact).join(version);
    let path = directory.join(format!("{artifact}-{version}.pom"));
    let pom =
        fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
    let pom = Document::parse(&pom).with_context(|| format!("cannot parse {}", path.display()))?;
    let project = pom.root_element();
    let listed = child(project, "licenses").into_iter().flat_map(|licences| licences.children());
    let listed: Vec<String> =
        listed.filter(Node::is_element).map(|licence| text(licence, "name").to_owned()).collect();
    match child(project, "parent") {
        Some(parent) if listed.is_empty() => {
            let [group, artifact, version] =
                ["groupId", "artifactId", "version"].map(|name| text(parent, name));
            pom_licences(repository, group, artifact, version)
        }
        _ => Ok(listed),
    }
}

fn child<'a>(node: Node<'a, 'a>, name: &str) -> Option<Node<'a, 'a>> {
    node.children().find(|child| child.tag_name().name() == name)
}

fn text<'a>(node: Node<'a, 'a>, name: &str) -> &'a str {
    child(node, name).and_then(|child| child.text()).unwrap_or_default().trim()
}

/// Checks the packages in a `package-lock.json`.
pub fn check_npm(lock: &str) -> Result<()> {
    let lock: Value = serde_json::from_str(lock)?;
    for (path, package) in lock["packages"].as_object().context("a lock file without packages")? {
        let name = path.rsplit("node_modules/").next().unwrap_or(path);
        if is_camundas(name) {
            require_open_source(name, package["license"].as_str().as_slice())?;
        }
    }
    Ok(())
}

/// Checks the packages in the virtual environment of this Python.
pub fn check_python(python: &Path) -> Result<()> {
    let report = Command::new(python).args(["-m", "pip", "inspect"]).output()?;
    ensure!(report.status.success(), "pip inspect: {}", String::from_utf8_lossy(&report.stderr));
    check_pip_report(&serde_json::from_slice(&report.stdout)?)
}

fn check_pip_report(report: &Value) -> Result<()> {
    for package in report["installed"].as_array().context("pip lists no packages")? {
        let metadata = &package["metadata"];
        let name = metadata["name"].as_str().context("a package without a name")?;
        if !is_camundas(name) {
            continue;
        }
        let classifiers = metadata["classifier"].as_array().into_iter().flatten();
        let classifiers =
            classifiers.filter_map(Value::as_str).filter(|it| it.starts_with("License"));
        let fields = ["license", "license_expression"].map(|field| metadata[field].as_str());
        let mut licences: Vec<&str> = fields.into_iter().flatten().chain(classifiers).collect();
        if licences.is_empty() {
            // Camunda's Python client names its licence only in its README.
            let section =
                metadata["description"].as_str().and_then(|it| it.split_once("# License\n"));
            licences.extend(section.and_then(|(_, section)| section.trim().lines().next()));
        }
        require_open_source(name, &licences)?;
    }
    Ok(())
}

/// Checks the modules that the Go project in `directory` has downloaded.
pub fn check_go(directory: &Path) -> Result<()> {
    let mut list = Command::new("go");
    list.current_dir(directory).args(["list", "-mod=readonly", "-deps", "-f"]);
    let list =
        list.arg("{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}").output()?;
    ensure!(list.status.success(), "go list: {}", String::from_utf8_lossy(&list.stderr));
    let list = String::from_utf8(list.stdout)?;
    let modules: BTreeSet<_> = list.lines().filter_map(|line| line.split_once(' ')).collect();
    for (module, directory) in modules.into_iter().filter(|(module, _)| is_camundas(module)) {
        let licence = fs::read_to_string(Path::new(directory).join("LICENSE"));
        let licence = licence.with_context(|| format!("cannot read the licence of {module}"))?;
        require_open_source(module, licence.trim().lines().next().as_slice())?;
    }
    Ok(())
}

fn is_camundas(name: &str) -> bool {
    let name = name.to_lowercase();
    name.contains("camunda") || name.contains("zeebe")
}

/// An allowlist, so that a renamed or undeclared licence does not pass.
fn require_open_source(name: &str, licences: &[impl AsRef<str>]) -> Result<()> {
    ensure!(!licences.is_empty(), "{name} declares no licence, so tests must not use it");
    for licence in licences.iter().map(AsRef::as_ref) {
        let mut words = licence.split(|c: char| !c.is_alphabetic());
        let open = !is_camundas(licence) && words.any(|word| matches!(word, "Apache" | "MIT"));
        ensure!(open, "{name} is licensed under \"{licence}\", so tests must not use it");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const APACHE: &str = "Apache License, Version 2.0";
    const CAMUNDA: &str = "Camunda License Version 1.0";

    fn write_pom(repository: &Path, artifact: &str, parent: Option<&str>, licences: &[&str]) {
        let parent = parent.map_or(String::new(), |parent| {
            format!(
                "<parent><groupId>io.camunda</groupId><artifactId>{parent}</artifactId>\
                 <version>1</version></parent>"
            )
        });
        let licence = |name| format!("<license><name>{name}</name></license>");
        let licences: String = licences.iter().map(licence).collect();
        let directory = repository.join("io/camunda").join(artifact).join("1");
        fs::create_dir_all(&directory).unwrap();
        let pom = format!("<project>{parent}<licenses>{licences}</licenses></project>");
        fs::write(directory.join(format!("{artifact}-1.pom")), pom).unwrap();
    }

    #[test]
    fn transitive_maven_dependencies_are_checked_through_their_parents() {
        let repository = tempfile::tempdir().unwrap();
        let repository = repository.path();
        write_pom(repository, "root", None, &[CAMUNDA]);
        write_pom(repository, "parent", Some("root"), &[]);
        write_pom(repository, "client", Some("parent"), &[APACHE]);
        write_pom(repository, "inherits", Some("parent"), &[]);
        write_pom(repository, "both", None, &[APACHE, CAMUNDA]);
        write_pom(repository, "undeclared", None, &[]);
        let tree = "beegate:camunda-client:jar:1\n+- io.camunda:client:jar:1:compile\n";
        check_maven_tree(tree, repository).unwrap();
        for (artifact, reason) in
            [("inherits", CAMUNDA), ("both", CAMUNDA), ("undeclared", "no licence")]
        {
            let tree = format!("{tree}|  \\- io.camunda:{artifact}:jar:tests:1:test\n");
            let error = check_maven_tree(&tree, repository).unwrap_err().to_string();
            assert!(error.contains(artifact) && error.contains(reason), "{error}");
        }
    }

    #[test]
    fn nested_npm_packages_are_checked() {
        let check = |licence: &str| {
            check_npm(
                &json!({"packages": {
                    "node_modules/@camunda8/sdk/node_modules/other": {"license": "ISC"},
                    "node_modules/other/node_modules/@camunda8/api": {"license": licence},
                }})
                .to_string(),
            )
        };
        check("Apache-2.0").unwrap();
        assert!(check("LicenseRef-Camunda-1.0").is_err());
        assert!(check("SEE LICENSE IN LICENSE").is_err());
    }

    #[test]
    fn python_packages_are_checked() {
        for field in ["license", "license_expression", "description"] {
            let check = |licence: &str| {
                let heading = if field == "description" { "# SDK\n## License\n\n" } else { "" };
                let metadata = json!({"name": "camunda-sdk", field: format!("{heading}{licence}")});
                check_pip_report(&json!({"installed": [{"metadata": metadata}]}))
            };
            check(APACHE).unwrap();
            assert!(check(CAMUNDA).is_err(), "{field}");
        }
    }
}
