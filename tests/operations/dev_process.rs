//! Runs `beegate dev` as a child process, and writes models for it.

use std::process::Command;

use harness::models::{element, end, flows, process, script_task, start, task};
use reqwest::RequestBuilder;
use serde_json::Value;

use crate::process::{Running, beegate, run};
use crate::requests::{request, success};

/// `beegate dev --ephemeral`.
pub struct Dev {
    pub process: Running,
    addresses: Value,
}

impl Dev {
    pub fn start(arguments: &[&str]) -> Self {
        Self::of(beegate().args(["dev", "--ephemeral"]).args(arguments))
    }

    /// With these models, each a file name and its content.
    pub fn with(models: &[(&str, String)]) -> (Self, Folder) {
        let folder = Folder::new();
        models.iter().for_each(|(name, content)| drop(folder.write(name, content)));
        (Self::start(&["--seed", folder.path()]), folder)
    }

    pub fn of(command: &mut Command) -> Self {
        let process = Running::start(command);
        let addresses = serde_json::from_str(&process.out.until("")).expect("a line of JSON");
        Self { process, addresses }
    }

    /// The address of `grpc`, `rest`, `monitoring` or `admin`.
    pub fn address(&self, name: &str) -> &str {
        self.addresses[name].as_str().expect("an address")
    }

    /// Closes its input, and expects it to exit without an error.
    pub async fn stop(&mut self) {
        drop(self.process.child.stdin.take());
        assert_eq!(self.process.ended().await, Some(0));
    }

    /// A request such as `POST /path` to one of its ports.
    pub fn request(&self, port: &str, line: &str, body: Value) -> RequestBuilder {
        request(self.address(port), line, body)
    }

    /// The response to a GET request below `/v2`, which must succeed.
    pub async fn get(&self, path: &str) -> Value {
        success(self.request("rest", &format!("GET /v2/{path}"), Value::Null)).await
    }

    /// The response to a POST request below `/v2`, which must succeed.
    pub async fn post(&self, path: &str, body: Value) -> Value {
        success(self.request("rest", &format!("POST /v2/{path}"), body)).await
    }

    /// A command that knows only the gRPC address. Its arguments are separated by spaces.
    pub fn command(&self, arguments: &str) -> Command {
        let mut command = beegate();
        command.env("ZEEBE_ADDRESS", self.address("grpc")).args(arguments.split(' '));
        if !arguments.contains("--timeout") {
            command.args(["--timeout", "90s"]);
        }
        command
    }

    /// The output of a command that must succeed.
    #[track_caller]
    pub fn ok(&self, arguments: &str) -> String {
        let (code, out, err) = run(&mut self.command(arguments));
        assert_eq!(code, 0, "{arguments}: {out}{err}");
        out
    }

    /// The errors of a command that must exit with this code.
    #[track_caller]
    pub fn fails(&self, arguments: &str, expected: i32) -> String {
        let (code, out, err) = run(&mut self.command(arguments));
        assert_eq!(code, expected, "{arguments}: {out}{err}");
        err
    }

    /// Starts an instance and returns its key.
    #[track_caller]
    pub fn instance(&self, process: &str, variables: &str) -> String {
        self.ok(&format!("start {process} --variables {variables}")).trim().to_owned()
    }

    /// A field of the first item of a list.
    #[track_caller]
    pub fn first(&self, list: &str, field: &str) -> String {
        self.json(list)[0][field].as_str().expect("an item with this field").to_owned()
    }

    /// The output of a command that must succeed, with `--json`.
    #[track_caller]
    pub fn json(&self, arguments: &str) -> Value {
        serde_json::from_str(&self.ok(&format!("{arguments} --json"))).expect("JSON")
    }
}

/// A folder for models.
pub struct Folder(tempfile::TempDir);

impl Folder {
    pub fn new() -> Self {
        Self(tempfile::tempdir().expect("a folder"))
    }

    pub fn path(&self) -> &str {
        self.0.path().to_str().expect("UTF-8")
    }

    /// Writes a file atomically, so that a watcher never sees a part of it. Returns its path.
    pub fn write(&self, name: &str, content: &str) -> String {
        let new = self.0.path().join(".new");
        let path = self.0.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        std::fs::write(&new, content).expect("written");
        std::fs::rename(new, &path).expect("renamed");
        path.display().to_string()
    }
}

/// A process whose only step has the id `step`, and is on line 6.
pub fn one_step(id: &str, step: &str) -> String {
    let body = [&start("start"), "\n", step, &end("end"), &flows("start>step>end")];
    process(id, &body.concat())
}

/// [`one_step`] with this tag and these extension elements.
pub fn model(id: &str, tag: &str, extensions: &str) -> String {
    one_step(id, &element(tag, "step", extensions))
}

/// A process with one job, whose type is the process id.
pub fn service(id: &str) -> String {
    one_step(id, &task("step", id))
}

/// A process that stores the value of an expression in `result`.
pub fn script(id: &str, expression: &str) -> String {
    one_step(id, &script_task("step", expression, "result"))
}

/// A process that gets an incident, because its job type is not a string.
pub fn failing(id: &str) -> String {
    one_step(id, &task("step", "=missing"))
}

/// The process `loan` without its overlapping conditions, and its decision `risk`.
pub fn loan() -> [(&'static str, String); 2] {
    let process = include_str!("../interop/resources/page/loan.bpmn");
    [
        ("loan.bpmn", process.replace("&lt; 5000", r#"&lt; 5000 and risk != "low""#)),
        ("risk.dmn", include_str!("../interop/resources/page/risk.dmn").to_owned()),
    ]
}

#[track_caller]
pub fn assert_has(text: &str, expected: &str) {
    assert!(text.contains(expected), "{expected:?} is not in:\n{text}");
}
