//! Windows. `unix.rs` describes each item; the comments here say what differs.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io::{self, Seek as _, Write as _};
use std::os::windows::io::AsRawHandle as _;
use std::os::windows::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};

use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};
use win32job::{ExtendedLimitInfo, Job};

use super::signal::Signal;

/// The file that is always empty.
pub const NULL_DEVICE: &str = "NUL";

/// The console's events.
#[derive(Debug)]
pub struct Signals {
    interrupt: Option<CtrlC>,
    terminate: Option<CtrlBreak>,
    close: Option<CtrlClose>,
}

impl Signals {
    /// Starts to receive the events that stand for these signals.
    pub fn watch(signals: &[Signal]) -> io::Result<Self> {
        Ok(Self {
            interrupt: signals.contains(&Signal::Interrupt).then(ctrl_c).transpose()?,
            terminate: signals.contains(&Signal::Terminate).then(ctrl_break).transpose()?,
            close: signals.contains(&Signal::Terminate).then(ctrl_close).transpose()?,
        })
    }

    /// Waits for the next one.
    pub async fn next(&mut self) -> Signal {
        tokio::select! {
            Some(()) = async { self.interrupt.as_mut()?.recv().await } => Signal::Interrupt,
            Some(()) = async { self.terminate.as_mut()?.recv().await } => Signal::Terminate,
            Some(()) = async { self.close.as_mut()?.recv().await } => Signal::Terminate,
            else => std::future::pending().await,
        }
    }
}

/// A single process cannot be asked to stop, so it is killed.
pub fn send(child: &mut Child, signal: Signal) -> io::Result<()> {
    match signal {
        Signal::Freeze => Err(io::Error::other("freezing a process needs Linux or macOS")),
        Signal::Resume => Ok(()),
        _ => child.kill(),
    }
}

/// Does nothing, because no process is frozen.
pub fn resume_when_orphaned() -> io::Result<()> {
    Ok(())
}

/// There is no such limit.
pub fn open_files_limit() -> Option<usize> {
    None
}

/// Unknown, because access lists decide, and users have no numbers.
pub fn user_denied_writing(_: &Path) -> Option<u32> {
    None
}

/// Sockets and files have handles, which are not numbered in order.
pub fn descriptor<T>(_: &T) -> Option<usize> {
    None
}

/// Does nothing, because beegate does not run as a Windows service.
pub fn notify_service_manager(_is_ready: bool) -> io::Result<()> {
    Ok(())
}

/// Also finds scripts such as `mvn.cmd`, where [`Command`] finds only `.exe` files. If there is
/// none, starting the command reports that.
pub fn command(program: &OsStr) -> Command {
    let found = which::which(program).or_else(|_| which::which(Path::new(".").join(program)));
    Command::new(found.unwrap_or_else(|_| program.into()))
}

/// A new process group ignores Ctrl-C.
pub fn detach(command: &mut Command) -> &mut Command {
    const CREATE_NEW_PROCESS_GROUP: u32 = 0x200;
    command.creation_flags(CREATE_NEW_PROCESS_GROUP)
}

/// Even a killed process has a code.
pub fn exit_code(status: ExitStatus) -> Option<i32> {
    status.code()
}

/// A line for `cmd.exe`, in a job whose processes are killed when its handle closes.
#[derive(Debug)]
pub struct Shell {
    /// The shell's process.
    pub child: Child,
    job: Job,
}

impl Shell {
    /// Starts the line, with the variables that `prepare` sets.
    pub fn start(line: &str, prepare: impl FnOnce(&mut Command)) -> io::Result<Self> {
        let job = Job::create_with_limit_info(ExtendedLimitInfo::new().limit_kill_on_job_close())?;
        let mut shell = Command::new("cmd.exe");
        // `set /p` waits for standard input, so that nothing starts outside the job.
        prepare(shell.raw_arg(format!(r#"/d /s /c "set /p _=& {line}""#)));
        let mut child = detach(&mut shell).stdin(Stdio::piped()).stdout(io::stderr()).spawn()?;
        job.assign_process(child.as_raw_handle() as isize)?;
        drop(child.stdin.take());
        Ok(Self { child, job })
    }

    /// Kills it, and waits for that.
    pub fn stop(mut self) -> io::Result<ExitStatus> {
        drop(self.job);
        self.child.wait()
    }
}

/// The folder inherits the access rights of its parent.
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)
}

/// The file inherits the access rights of its folder.
pub fn create_private_file(path: &Path) -> io::Result<File> {
    File::create_new(path)
}

/// Leaves the inherited access rights.
pub fn make_private(_folder: &Path) -> io::Result<()> {
    Ok(())
}

/// Only a file that is open for writing can be flushed. NTFS has a journal for folders.
pub fn sync(path: &Path) -> io::Result<()> {
    if path.is_dir() { Ok(()) } else { File::options().write(true).open(path)?.sync_all() }
}

/// Also moves the file's position.
pub fn write_at_start(mut file: &File, bytes: &[u8]) -> io::Result<()> {
    file.rewind()?;
    file.write_all(bytes)
}

/// Unknown, because stable Rust does not expose it.
pub fn identity(_: &Metadata) -> Option<(u64, u64)> {
    None
}

/// Unknown, because a program can set every time of a file.
pub fn change_time(_: &Metadata) -> Option<(i64, i64)> {
    None
}
