//! The tours of Camunda's client libraries: Java (old and new), Go with zbctl, and Node.
//!
//! They are built in the cache; each uses its own process and job names.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::licences;
use super::tours::{Target, point};
use crate::{cache, java, root, run, skipped};

const JAVA_FOLDER: &str = "tests/interop/java-client";
const GO_FOLDER: &str = "tests/interop/go-client";
const ZBCTL: &str = "github.com/camunda/zeebe/clients/go/v8/cmd/zbctl";
/// The modules of the Java tour, one per library.
const JAVA_MODULES: [&str; 2] = ["zeebe-client", "camunda-client"];
/// Older versions of those libraries: tour name, module, version. Each has its own wire format: only
/// gRPC; keys as numbers; keys by the media type; and the status of before 8.10.
const JAVA_VERSIONS: [(&str, &str, &str); 4] = [
    ("zeebe-client-8.5", "zeebe-client-8.5", "8.5.25"),
    ("zeebe-client-8.6", "zeebe-client", "8.6.0"),
    ("zeebe-client-8.7", "zeebe-client", "8.7.26"),
    ("camunda-client-8.8", "camunda-client", "8.8.14"),
];
/// Builds download their dependencies, which sometimes fails.
const ATTEMPTS: u32 = 3;

/// The libraries that could be built on this machine.
pub struct Libraries {
    java: Option<Java>,
    go: Option<PathBuf>,
    node: Option<PathBuf>,
}

struct Java {
    home: PathBuf,
    /// The build directories of the tours.
    tours: Vec<PathBuf>,
}

impl Libraries {
    /// Builds the libraries whose toolchains are installed. The others are skipped with a message,
    /// unless skipping is disabled.
    pub fn prepare() -> Result<Self> {
        Ok(Self { java: java()?, go: go()?, node: node()? })
    }

    /// Like [`Libraries::prepare`], plus the older versions of the Java libraries.
    pub fn prepare_more() -> Result<Self> {
        let mut libraries = Self::prepare()?;
        if let Some(java) = &mut libraries.java {
            for (name, module, version) in JAVA_VERSIONS {
                let chosen = ["-pl", module, &format!("-Dlibrary.version={version}")];
                let built = compiled(JAVA_FOLDER, name, &chosen)?;
                java.tours.push(built.join(module));
            }
        }
        Ok(libraries)
    }

    /// The directory with the Node libraries.
    pub fn node(&self) -> Option<&Path> {
        self.node.as_deref()
    }

    /// The directory with the jars of the newest Java client.
    pub fn newest_jars(&self) -> Option<PathBuf> {
        Some(self.java.as_ref()?.tours[JAVA_MODULES.len() - 1].join("libraries"))
    }

    /// Runs the tours one after another. They guess the keys of incidents and user tasks, and would
    /// otherwise hit each other's.
    pub fn run(&self, target: &Target) -> Result<()> {
        let mut commands = Vec::new();
        if let Some(Java { home, tours }) = &self.java {
            commands.extend(tours.iter().map(|folder| program(home, folder, "beegate.tour.Main")));
        }
        if let Some(folder) = &self.go {
            let mut command = Command::new(folder.join("go-client"));
            command.env("TEST_TOUR_ZBCTL", folder.join("zbctl"));
            commands.push(command);
        }
        if let Some(folder) = &self.node {
            let mut command = Command::new("node");
            command.arg(folder.join("main.js"));
            commands.push(command);
        }
        commands.iter_mut().try_for_each(|command| {
            point(command, target);
            run(command)
        })
    }
}

/// A command that runs `class` from a build directory.
fn program(home: &Path, folder: &Path, class: &str) -> Command {
    let path = format!("{0}/classes:{0}/libraries/*", folder.display());
    let mut command = Command::new(home.join("bin").join("java"));
    // A tour is too short for the optimizing compiler to pay off.
    command.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m"]);
    command.arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=error");
    command.arg("-cp").arg(path).arg(class);
    command
}

/// The Java home, if both Java and Maven are installed.
pub(super) fn java_and_maven() -> Result<Option<PathBuf>> {
    let home = java::home();
    if skipped(home.as_ref().map_err(|error| anyhow::anyhow!("{error:#}")))? {
        return Ok(None);
    }
    if skipped(require_program("mvn", "--version"))? {
        return Ok(None);
    }
    home.map(Some)
}

/// Builds the Java tours with Maven.
fn java() -> Result<Option<Java>> {
    let Some(home) = java_and_maven()? else { return Ok(None) };
    let built = compiled(JAVA_FOLDER, "java-client", &["-pl", &JAVA_MODULES.join(",")])?;
    let tours = JAVA_MODULES.map(|module| built.join(module));
    Ok(Some(Java { home, tours: tours.into() }))
}

/// The command that runs a class with the newest Java client, or `None` without Java or Maven.
pub(super) fn newest_java(class: &str) -> Result<Option<Command>> {
    let Some(Java { home, tours }) = java()? else { return Ok(None) };
    let folder = tours.last().context("no Java client")?;
    Ok(Some(program(&home, folder, class)))
}

/// Builds a Java program and returns the command that runs it, or `None` without Java or Maven.
pub(crate) fn java_program(sources: &str, name: &str, class: &str) -> Result<Option<Command>> {
    let Some(home) = java_and_maven()? else { return Ok(None) };
    let built = compiled(sources, name, &[])?.join(name);
    Ok(Some(program(&home, &built, class)))
}

/// Builds a Maven project into the cache directory `name`, unless that is up to date. The licences
/// of its dependencies are checked first.
pub(crate) fn compiled(folder: &str, name: &str, options: &[&str]) -> Result<PathBuf> {
    let built = cache()?.join(name);
    let stamp = built.join("checked-sources.txt");
    let sources = format!("{options:?}\n{}", sources(&root().join(folder))?);
    if fs::read_to_string(&stamp).is_ok_and(|compiled| compiled == sources) {
        return Ok(built);
    }
    // Remove libraries of other versions. The directory may not exist yet.
    fs::remove_dir_all(&built).ok();
    let java = java::home()?;
    let maven = || {
        let mut maven = maven(folder, &java);
        maven.arg(format!("-Dout={}", built.display())).args(options);
        maven
    };
    attempt(|| licences::check_maven(maven(), &built))?;
    attempt(|| run(maven().arg("process-classes")))?;
    fs::write(&stamp, sources)?;
    Ok(built)
}

/// A Maven command for the project in `folder`, without goals.
pub(super) fn maven(folder: &str, java: &Path) -> Command {
    let mut maven = Command::new("mvn");
    maven.env("JAVA_HOME", java);
    maven.args(["-q", "-B", "-f"]).arg(format!("{folder}/pom.xml"));
    maven
}

/// Builds the Go tour and zbctl, and returns their directory.
fn go() -> Result<Option<PathBuf>> {
    if skipped(require_program("go", "version"))? {
        return Ok(None);
    }
    let built = cache()?.join("go-client");
    fs::create_dir_all(&built)?;
    attempt(|| licences::check_go(&root().join(GO_FOLDER)))?;
    attempt(|| {
        let mut build = Command::new("go");
        build.env("CGO_ENABLED", "0").args(["build", "-C", GO_FOLDER, "-mod=readonly", "-o"]);
        // The trailing slash makes it a directory.
        run(build.arg(format!("{}/", built.display())).arg(".").arg(ZBCTL))
    })?;
    Ok(Some(built))
}

/// Builds a program beside the Go tour and returns the command that runs it, or `None` without Go.
pub(super) fn go_program(package: &str) -> Result<Option<Command>> {
    if skipped(require_program("go", "version"))? {
        return Ok(None);
    }
    let program = cache()?.join(format!("go-{package}"));
    attempt(|| {
        let mut build = Command::new("go");
        build.env("CGO_ENABLED", "0").args(["build", "-C", GO_FOLDER, "-mod=readonly", "-o"]);
        run(build.arg(&program).arg(format!("./{package}")))
    })?;
    Ok(Some(Command::new(program)))
}

/// Installs the JavaScript tours with their dependencies, and returns their directory.
pub(crate) fn node() -> Result<Option<PathBuf>> {
    npm_project("node-client")
}

/// Copies a folder of `tests/interop` into the cache, installs its dependencies and returns the copy.
pub(crate) fn npm_project(name: &str) -> Result<Option<PathBuf>> {
    if skipped(
        require_program("node", "--version").and_then(|()| require_program("npm", "--version")),
    )? {
        return Ok(None);
    }
    let built = cache()?.join(name);
    fs::create_dir_all(&built)?;
    for entry in fs::read_dir(root().join("tests/interop").join(name))? {
        let entry = entry?;
        fs::copy(entry.path(), built.join(entry.file_name()))?;
    }
    let stamp = built.join("installed.json");
    let locked = fs::read_to_string(built.join("package-lock.json"))?;
    licences::check_npm(&locked)?;
    if !fs::read_to_string(&stamp).is_ok_and(|installed| installed == locked) {
        attempt(|| {
            let mut npm = Command::new("npm");
            npm.args(["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix"]);
            run(npm.arg(&built))
        })?;
        fs::write(&stamp, locked)?;
    }
    Ok(Some(built))
}

pub(super) fn attempt(mut build: impl FnMut() -> Result<()>) -> Result<()> {
    for attempt in 1..ATTEMPTS {
        match build() {
            Ok(()) => return Ok(()),
            Err(error) => println!("attempt {attempt} failed: {error:#}"),
        }
    }
    build()
}

/// Fails unless `program` is installed.
pub(crate) fn require_program(program: &str, argument: &str) -> Result<()> {
    let output = Command::new(program).arg(argument).output();
    let output = output.with_context(|| format!("this suite needs {program}"))?;
    ensure!(output.status.success(), "{program} {argument} exited with {}", output.status);
    Ok(())
}

/// The names and contents of all files below a directory.
fn sources(folder: &Path) -> Result<String> {
    let mut entries: Vec<PathBuf> =
        fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<Result<_>>()?;
    entries.sort();
    let mut text = String::new();
    for path in entries {
        if path.is_dir() {
            text.push_str(&sources(&path)?);
        } else {
            text.push_str(&format!("== {}\n{}", path.display(), fs::read_to_string(&path)?));
        }
    }
    Ok(text)
}
