//! `beegate test -- COMMAND`: runs an existing test suite against the broker.

use std::ffi::OsString;
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use ignore::DirEntry;
use tokio::net::TcpListener;
use tokio::sync::Mutex;

use super::broker::{Addresses, Broker};
use super::environment::connect;
use super::observer::{self, Observer};
use super::project::Project;
use crate::error::CallError;
use crate::output::{print, warn};
use crate::project::models;
use beegate_runtime::os::{self, Signal, Signals};

/// The file from which Camunda Process Test reads its settings, on the class path.
const PROPERTIES: &str = "camunda-container-runtime.properties";

/// Runs the command, and prints what was left open if it fails. Returns its exit code, which is 1 if
/// it has passed without the broker.
pub(super) async fn run<'a>(
    broker: &Broker,
    project: &'a Project,
    line: &[OsString],
) -> Result<(u8, Observer<'a>), CallError> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let monitoring = format!("http://{}", listener.local_addr()?);
    let folder = tempfile::tempdir()?;
    let mut command = os::command(&line[0]);
    command.args(&line[1..]);
    connect(&mut command, &broker.addresses, &monitoring);
    // c8ctl prefers its active profile to the variables.
    command.env("C8CTL_DATA_DIR", folder.path().join("c8ctl"));
    command.env("JAVA_TOOL_OPTIONS", java_options(folder.path(), &broker.addresses, &monitoring)?);

    let observer = Mutex::new(Observer::new(project));
    let status = tokio::select! {
        status = supervise(command) => status?,
        error = observer::serve(listener, broker, &observer) => return Err(error.into()),
    };
    let mut observer = observer.into_inner();
    let is_unused = broker.is_unused().await?;
    if is_unused {
        warn("the command never called this broker; it may have used another one");
    }
    observer.look(broker, "At the end").await;
    if !status.success() {
        print(observer.open.join("\n"));
    }
    let code = os::exit_code(status).and_then(|code| u8::try_from(code).ok()).unwrap_or(1);
    Ok((if code == 0 && is_unused { 1 } else { code }, observer))
}

/// Options that put a properties file in front of every class path. The library's 8.8 reads no
/// variables, and later releases prefer the file. The project's own settings are kept.
fn java_options(
    folder: &Path,
    addresses: &Addresses,
    monitoring: &str,
) -> Result<OsString, CallError> {
    // The file may be ignored, and what else is ignored need not be readable.
    let mut files = models::walker(".".as_ref()).build().flatten().map(DirEntry::into_path);
    let own = files.find(|path| path.ends_with(Path::new("resources").join(PROPERTIES)));
    let read = |path: &PathBuf| std::fs::read(path).map_err(|error| CallError::file(path, error));
    let mut properties =
        without_placeholders(&own.as_ref().map(read).transpose()?.unwrap_or_default());
    let Addresses { grpc, rest, .. } = addresses;
    let remote = format!(
        "\n\nruntimeMode=remote\nremote.client.mode=selfManaged\nremote.client.auth.method=none\n\
         remote.client.grpcAddress=http://{grpc}\nremote.client.restAddress={rest}\n\
         remote.camundaMonitoringApiAddress={monitoring}\n"
    );
    properties.extend(remote.bytes());
    std::fs::write(folder.join(PROPERTIES), properties)?;
    let mut options = std::env::var_os("JAVA_TOOL_OPTIONS").unwrap_or_default();
    options.push(format!(" \"-Xbootclasspath/a:{}\"", folder.display()));
    Ok(options)
}

/// Leaves out the lines that the build would have filled in, so that their defaults apply.
fn without_placeholders(properties: &[u8]) -> Vec<u8> {
    let lines = properties.split_inclusive(|byte| *byte == b'\n');
    lines.filter(|line| !line.windows(2).any(|pair| pair == b"${")).flatten().copied().collect()
}

/// Runs the command to its end, and passes on the signals that ask for that.
async fn supervise(mut command: Command) -> Result<ExitStatus, CallError> {
    const POLL: Duration = Duration::from_millis(20);
    let mut signals = Signals::watch(&[Signal::Interrupt, Signal::Terminate, Signal::Hangup])?;
    let spawned = command.spawn();
    let mut child =
        spawned.map_err(|error| CallError::file(command.get_program().as_ref(), error))?;
    // A terminal sends Ctrl-C to the command itself, and a second one would abort its cleanup.
    let mut is_on_terminal = io::stdin().is_terminal();
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        let Ok(received) = tokio::time::timeout(POLL, signals.next()).await else { continue };
        if received == Signal::Interrupt && std::mem::take(&mut is_on_terminal) {
            continue;
        }
        if let Err(error) = os::send(&mut child, received) {
            warn(format!("cannot pass on the signal: {error}"));
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_finished_properties_are_kept() {
        let kept = super::without_placeholders(b"a=1\r\nb=${project.build.directory}/c\nd=$2");
        assert_eq!(kept, b"a=1\r\nd=$2");
    }
}
