//! Runs `beegate dev` and other long-running commands as child processes.

use std::io::{BufRead as _, BufReader, Read};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};

use harness::models::{element, end, flows, process, script_task, start, task};
use harness::{Retry, TEST_TIMEOUT};
use serde_json::Value;

use crate::process::{beegate, run};

/// The lines of a child's output.
pub struct Lines(Receiver<String>);

impl Lines {
    fn of(pipe: impl Read + Send + 'static) -> Self {
        let (sender, lines) = mpsc::channel();
        let read = BufReader::new(pipe).lines().map_while(Result::ok);
        std::thread::spawn(move || {
            read.inspect(|line| eprintln!("{line}")).try_for_each(|line| sender.send(line))
        });
        Self(lines)
    }

    /// The lines up to and including the first that contains `text`.
    #[track_caller]
    pub fn until(&self, text: &str) -> String {
        let mut read = String::new();
        loop {
            let Ok(line) = self.0.recv_timeout(TEST_TIMEOUT) else { panic!("no {text}: {read}") };
            read += &format!("{line}\n");
            if line.contains(text) {
                return read;
            }
        }
    }

    /// Whether a line has arrived. It is dropped.
    pub fn has_more(&self) -> bool {
        self.0.try_recv().is_ok()
    }

    /// The remaining lines of a child that has exited.
    pub fn rest(&self) -> String {
        self.0.iter().map(|line| line + "\n").collect()
    }
}

/// A child process, killed when it is dropped.
pub struct Running {
    pub child: Child,
    pub out: Lines,
    pub err: Lines,
}

impl Running {
    pub fn start(command: &mut Command) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("starts");
        let out = Lines::of(child.stdout.take().expect("a pipe"));
        let err = Lines::of(child.stderr.take().expect("a pipe"));
        Self { child, out, err }
    }

    /// Waits for the exit code.
    pub async fn ended(&mut self) -> Option<i32> {
        let mut retry = Retry::default();
        loop {
            if let Some(status) = self.child.try_wait().expect("a child") {
                return status.code();
            }
            retry.pause("the process has not exited").await;
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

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
        let (new, path) = (self.0.path().join(".new"), self.0.path().join(name));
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
