//! Linux and macOS.

use std::ffi::OsStr;
use std::fs::{self, DirBuilder, File, Metadata, Permissions};
use std::future::poll_fn;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, MetadataExt as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::task::Poll;

use rustix::io::Errno;
use rustix::process::{self, Pid};
use sd_notify::NotifyState;
use tokio::signal::unix::{self, SignalKind};

use super::signal::Signal;

/// The file that is always empty.
pub const NULL_DEVICE: &str = "/dev/null";

/// Once it exists, its signals no longer end the process.
#[derive(Debug)]
pub struct Signals(Vec<(Signal, unix::Signal)>);

impl Signals {
    /// Starts to receive these signals.
    pub fn watch(signals: &[Signal]) -> io::Result<Self> {
        let stream = |signal| unix::signal(SignalKind::from_raw(native(signal).as_raw()));
        let streams = signals.iter().map(|&signal| Ok((signal, stream(signal)?)));
        streams.collect::<io::Result<_>>().map(Self)
    }

    /// Waits for the next one.
    pub async fn next(&mut self) -> Signal {
        poll_fn(|cx| {
            let streams = self.0.iter_mut();
            let mut polled = streams.map(|(signal, stream)| stream.poll_recv(cx).map(|_| *signal));
            polled.find(Poll::is_ready).unwrap_or(Poll::Pending)
        })
        .await
    }
}

const fn native(signal: Signal) -> process::Signal {
    match signal {
        Signal::Interrupt => process::Signal::INT,
        Signal::Terminate => process::Signal::TERM,
        Signal::Hangup => process::Signal::HUP,
        Signal::FileTooLarge => process::Signal::XFSZ,
        Signal::Kill => process::Signal::KILL,
        Signal::Freeze => process::Signal::STOP,
        Signal::Resume => process::Signal::CONT,
    }
}

/// Sends a signal to a child that has not been waited for.
pub fn send(child: &mut Child, signal: Signal) -> io::Result<()> {
    Ok(process::kill_process(Pid::from_child(child), native(signal))?)
}

/// Resumes this process if its parent dies while it is frozen. Every Unix does so for an orphaned
/// process group, but a group is not orphaned if the init process of a container adopts it.
pub fn resume_when_orphaned() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    process::set_parent_process_death_signal(Some(process::Signal::CONT))?;
    Ok(())
}

/// How many files and sockets this process may have open, if that is limited.
pub fn open_files_limit() -> Option<usize> {
    process::getrlimit(process::Resource::Nofile).current?.try_into().ok()
}

/// The id of the process's user, if that user may not write to this file or folder. It opens nothing,
/// because closing a file would release the process's locks on it.
pub fn user_denied_writing(path: &Path) -> Option<u32> {
    let checked = rustix::fs::access(path, rustix::fs::Access::WRITE_OK);
    matches!(checked, Err(Errno::ACCESS | Errno::PERM | Errno::ROFS))
        .then(|| process::getuid().as_raw())
}

/// The number of a socket's file descriptor.
pub fn descriptor(socket: &impl AsRawFd) -> Option<usize> {
    socket.as_raw_fd().try_into().ok()
}

/// Tells systemd, if it started the process, that the service is ready or else stopping.
pub fn notify_service_manager(is_ready: bool) -> io::Result<()> {
    sd_notify::notify(&[if is_ready { NotifyState::Ready } else { NotifyState::Stopping }])
}

/// A command for a program that a user has named.
pub fn command(program: &OsStr) -> Command {
    Command::new(program)
}

/// Keeps the terminal's Ctrl-C from a command.
pub fn detach(command: &mut Command) -> &mut Command {
    command.process_group(0)
}

/// The exit code that a shell would report.
pub fn exit_code(status: ExitStatus) -> Option<i32> {
    status.code().or(status.signal().map(|signal| 128 + signal))
}

/// A shell's command line, whose output goes to standard error. It ends with all its descendants
/// when it is stopped, or when this process is killed.
#[derive(Debug)]
pub struct Shell {
    /// The shell's process.
    pub child: Child,
}

impl Shell {
    /// Runs `$1`, and ends its process group when standard input closes.
    const SUPERVISOR: &str = r#"exec 3<&0 </dev/null
        (trap '' TERM; read -r _ <&3; kill -TERM 0; sleep 5; kill -KILL 0) >/dev/null 2>&1 &
        exec /bin/sh -c "$1" 3<&- >&2"#;

    /// Starts the line, with the variables that `prepare` sets.
    pub fn start(line: &str, prepare: impl FnOnce(&mut Command)) -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        prepare(shell.args(["-c", Self::SUPERVISOR, "sh", line]));
        Ok(Self { child: detach(&mut shell).stdin(Stdio::piped()).spawn()? })
    }

    /// Ends it, and waits for that.
    pub fn stop(mut self) -> io::Result<ExitStatus> {
        drop(self.child.stdin.take());
        self.child.wait()
    }
}

/// Creates a folder and its missing parents, for their owner only.
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Creates a new file, for its owner only.
pub fn create_private_file(path: &Path) -> io::Result<File> {
    File::options().write(true).create_new(true).mode(0o600).open(path)
}

/// Takes away other users' access to a folder.
pub fn make_private(folder: &Path) -> io::Result<()> {
    if folder.metadata()?.mode() & 0o077 == 0 {
        return Ok(());
    }
    fs::set_permissions(folder, Permissions::from_mode(0o700))
}

/// Makes a file's content or a folder's entries durable.
pub fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Overwrites the beginning of a file.
pub fn write_at_start(file: &File, bytes: &[u8]) -> io::Result<()> {
    file.write_all_at(bytes, 0)
}

/// The device and the inode, which stay when a file is renamed.
pub fn identity(file: &Metadata) -> Option<(u64, u64)> {
    Some((file.dev(), file.ino()))
}

/// The seconds and nanoseconds of a file's last change, which no program can set back.
pub fn change_time(file: &Metadata) -> Option<(i64, i64)> {
    Some((file.ctime(), file.ctime_nsec()))
}
