//! Checks that `beegate test` overrides an application's addresses in the Spring starters of 8.5.
//! Those of 8.7 and 8.8 declare Apache-2.0, but contain a file under the Camunda License.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::libraries::{compiled, java_and_maven};
use crate::run;

const FOLDER: &str = "tests/interop/spring-starters";

/// Group, artifact and version, the version of Spring Boot, and the files of settings that it reads.
const STARTERS: [(&str, &str, &str); 2] = [
    ("io.camunda.spring:spring-boot-starter-camunda:8.5.0", "3.2.3", "gateway-address urls"),
    ("io.camunda:spring-boot-starter-camunda-sdk:8.5.0", "3.2.3", "gateway-address broker"),
];

/// Runs the application with each starter, if Java is installed.
pub fn check(binary: &Path) -> Result<()> {
    let Some(java) = java_and_maven()? else { return Ok(()) };
    for (index, (starter, boot, settings)) in STARTERS.into_iter().enumerate() {
        let values =
            ["group", "starter", "release", "boot"].iter().zip(starter.split(':').chain([boot]));
        let options = Vec::from_iter(values.map(|(name, value)| format!("-D{name}={value}")));
        let options = Vec::from_iter(options.iter().map(String::as_str));
        let built = compiled(FOLDER, &format!("starter-{index}"), &options)?;
        let mut test = Command::new(binary.canonicalize()?);
        test.args(["test", "examples/json", "--"]).arg(java.join("bin/java"));
        test.args(["-XX:TieredStopAtLevel=1", "-cp"]);
        test.arg(format!("{0}/classes:{0}/libraries/*", built.display()));
        run(test.arg("Application").args(settings.split(' ')))?;
    }
    println!("starters passed");
    Ok(())
}
