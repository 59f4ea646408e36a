//! A log file or a standard stream, written by a dedicated thread so that no call waits for a disk.
//!
//! Invariant: lines that do not fit into the queue are counted, and the count is logged.

use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, Sender, SyncSender, TryRecvError, channel, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use beegate_model::event;
use beegate_runtime::os;
use beegate_runtime::subsystem::Subsystem;

/// Capacity of the queue, in lines.
const QUEUE: usize = 16 * 1024;

/// Timeout of a flush.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// How often to check whether the file has been rotated.
const ROTATION_CHECK: Duration = Duration::from_secs(1);

/// A pipe does not mix writes up to this size with those of another log.
const BUFFER_BYTES: usize = 4096;

/// The name of the process log.
pub(super) const PROCESS: &str = "process";

/// The writer of the process log, once it is started.
pub(super) static STANDARD_ERROR: OnceLock<Option<Lines>> = OnceLock::new();

enum Item {
    Line(String),
    /// Reopen the file after rotation.
    Reopen,
    /// Acknowledge once all earlier lines are written.
    Flush(Sender<()>),
}

/// The writer of one log. Dropping it writes the queued lines.
#[derive(Debug)]
pub struct Lines {
    queue: Option<SyncSender<Item>>,
    lost: Arc<AtomicU64>,
    /// Lines dropped since the start.
    lost_total: AtomicU64,
    thread: Option<JoinHandle<()>>,
}

impl Lines {
    /// Appends to `file`, or to standard output if that is empty. `name` identifies the log.
    ///
    /// # Errors
    /// When the file cannot be opened or the thread cannot be started.
    pub fn open(name: &'static str, file: &str) -> io::Result<Self> {
        match file {
            "" => Self::to(name, Output::Other(Box::new(io::stdout()))),
            file => Self::to(name, Output::open(name, PathBuf::from(file))?),
        }
    }

    /// The one writer to standard error; `None` if its thread cannot be started.
    pub fn standard_error() -> Option<&'static Self> {
        let start = || Self::to(PROCESS, Output::Other(Box::new(io::stderr()))).ok();
        STANDARD_ERROR.get_or_init(start).as_ref()
    }

    fn to(name: &'static str, out: Output) -> io::Result<Self> {
        let (queue, lines) = sync_channel(QUEUE);
        let lost = Arc::new(AtomicU64::new(0));
        let unreported = Arc::clone(&lost);
        let out = BufWriter::with_capacity(BUFFER_BYTES, out);
        let write = move || write(name, &lines, &unreported, out, Instant::now());
        let subsystem = Subsystem::optional(format!("the {name} log"));
        let thread = subsystem.start_thread(format!("{name}-log"), write)?;
        Ok(Self { queue: Some(queue), lost, lost_total: AtomicU64::new(0), thread: Some(thread) })
    }

    /// Queues a line, which must end with a line feed.
    pub fn push(&self, line: String) {
        let queued =
            self.queue.as_ref().is_some_and(|queue| queue.try_send(Item::Line(line)).is_ok());
        if !queued {
            self.lost.fetch_add(1, Relaxed);
            self.lost_total.fetch_add(1, Relaxed);
        }
    }

    /// Reopens the file after rotation.
    pub fn reopen(&self) {
        let queued = self.queue.as_ref().is_some_and(|q| q.try_send(Item::Reopen).is_ok());
        if !queued {
            // The queue is full, so the writer is active and its periodic check will notice.
            event!(Debug, "log_reopen_later");
        }
    }

    /// Waits up to two seconds for the queued lines to be written.
    pub fn flush(&self) {
        if !self.flush_within(FLUSH_TIMEOUT) {
            event!(Warn, "log_not_flushed");
        }
    }

    /// Waits for the queued lines to be written, and returns whether that happened in time.
    pub fn flush_within(&self, timeout: Duration) -> bool {
        let started = Instant::now();
        let (ack, acked) = channel();
        while self.queue.as_ref().is_none_or(|q| q.try_send(Item::Flush(ack.clone())).is_err()) {
            if started.elapsed() >= timeout {
                return false;
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        acked.recv_timeout(timeout.saturating_sub(started.elapsed())).is_ok()
    }

    /// Whether the caller runs on the thread that writes the lines.
    pub fn is_on_writer(&self) -> bool {
        let current = std::thread::current().id();
        self.thread.as_ref().is_some_and(|writer| writer.thread().id() == current)
    }

    /// The number of lines dropped so far.
    pub fn lost(&self) -> u64 {
        self.lost_total.load(Relaxed)
    }
}

impl Drop for Lines {
    fn drop(&mut self) {
        drop(self.queue.take());
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            event!(Error, "log_thread_panicked");
        }
    }
}

/// The destination of a log.
enum Output {
    File { name: &'static str, path: PathBuf, file: File },
    Other(Box<dyn Write + Send>),
}

impl Output {
    fn open(name: &'static str, path: PathBuf) -> io::Result<Self> {
        let file = OpenOptions::new().create(true).append(true).open(&path)?;
        Ok(Self::File { name, path, file })
    }

    /// Whether the open file has been renamed or removed.
    fn is_moved(&self) -> bool {
        let Self::File { path, file, .. } = self else { return false };
        match (std::fs::metadata(path), file.metadata()) {
            (Ok(at_path), Ok(ours)) => os::identity(&at_path) != os::identity(&ours),
            (Err(error), _) => error.kind() == io::ErrorKind::NotFound,
            (Ok(_), Err(_)) => false,
        }
    }

    /// Switches to the file now at the path, or keeps the old one if that cannot be opened.
    fn reopen(&mut self) {
        let Self::File { name, path, .. } = self else { return };
        match Self::open(name, path.clone()) {
            Ok(new) => {
                event!(Info, "log_reopened", log = name, file = path.display());
                *self = new;
            }
            Err(error) => event!(
                Error,
                "log_not_reopened",
                log = name,
                file = path.display(),
                cause = quoted(error)
            ),
        }
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::File { file, .. } => file.write(bytes),
            Self::Other(out) => out.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::File { file, .. } => file.flush(),
            Self::Other(out) => out.flush(),
        }
    }
}

fn write(
    name: &str,
    lines: &Receiver<Item>,
    lost: &AtomicU64,
    mut out: BufWriter<Output>,
    mut checked: Instant,
) {
    while let Ok(first) = lines.recv() {
        if checked.elapsed() >= ROTATION_CHECK {
            checked = Instant::now();
            // The buffer was flushed after the previous batch, unless the disk was full.
            if out.get_ref().is_moved() {
                out.get_mut().reopen();
            }
        }
        let mut next = Ok(first);
        let mut waiting = Vec::new();
        let written = loop {
            match next {
                Ok(Item::Flush(ack)) => waiting.push(ack),
                Ok(Item::Line(line)) => {
                    if let Err(error) = out.write_all(line.as_bytes()) {
                        break Err(error);
                    }
                }
                Ok(Item::Reopen) => {
                    if let Err(error) = out.flush() {
                        break Err(error);
                    }
                    out.get_mut().reopen();
                }
                Err(TryRecvError::Empty | TryRecvError::Disconnected) => break out.flush(),
            }
            next = lines.try_recv();
        };
        // The process log would fail again on the report of its own failure.
        if let Err(error) = written
            && name != PROCESS
        {
            event!(Error, "log_not_written", log = name, cause = quoted(error));
        }
        // A receiver may have timed out in the meantime.
        for ack in waiting {
            let _gone = ack.send(());
        }
        let count = lost.swap(0, Relaxed);
        if count > 0 {
            event!(Error, "log_lines_lost", log = name, count);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Condvar, Mutex, PoisonError};

    use super::*;

    /// Whether writes are unblocked, and the bytes written.
    type State = (bool, Vec<u8>);

    /// Blocks writes until it is opened.
    #[derive(Clone, Default)]
    struct BlockingWriter(Arc<(Mutex<State>, Condvar)>);

    impl BlockingWriter {
        fn open(&self) {
            self.0.0.lock().unwrap().0 = true;
            self.0.1.notify_all();
        }

        fn written(&self) -> usize {
            self.0.0.lock().unwrap().1.iter().filter(|byte| **byte == b'\n').count()
        }
    }

    impl Write for BlockingWriter {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let state = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
            let mut state = self.0.1.wait_while(state, |state| !state.0).unwrap();
            state.1.extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_stalled_disk_blocks_no_caller_and_dropped_lines_are_counted() {
        let events = harness::events::Events::capture();
        let gate = BlockingWriter::default();
        let lines = Lines::to("test", Output::Other(Box::new(gate.clone()))).unwrap();
        let pushed = QUEUE * 2;
        for _ in 0..pushed {
            lines.push("x\n".to_owned());
        }
        let lost = usize::try_from(lines.lost()).unwrap();
        // Some may be in the writer's buffer already.
        assert!(lost > 0 && lost <= QUEUE, "{lost}");
        gate.open();
        drop(lines);
        assert_eq!(gate.written() + lost, pushed);
        let event = "ERROR event=log_lines_lost log=test";
        assert_eq!(events.with(event), [format!("{event} count={lost}")]);
    }

    #[test]
    fn a_file_is_appended_to() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("access.log").display().to_string();
        for line in ["one\n", "two\n"] {
            Lines::open("test", &file).unwrap().push(line.to_owned());
        }
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "one\ntwo\n");
        let lines = Lines::open("test", &file).unwrap();
        lines.push("three\n".to_owned());
        lines.flush();
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "one\ntwo\nthree\n");
        assert!(Lines::open("test", "/nowhere/at/all").is_err());
    }

    #[test]
    fn a_rotated_file_is_reopened_on_request() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("access.log");
        let old = folder.path().join("access.log.1");
        let lines = Lines::open("test", &file.display().to_string()).unwrap();
        let write = |line: &str| {
            lines.push(line.to_owned());
            lines.flush();
        };
        write("one\n");
        std::fs::rename(&file, &old).unwrap();
        lines.reopen();
        write("two\n");
        let read = |path| std::fs::read_to_string(path).unwrap();
        assert_eq!((read(&old).as_str(), read(&file).as_str()), ("one\n", "two\n"));
        drop(lines);
        assert_eq!(read(&file), "two\n");
    }

    #[test]
    fn rotation_is_detected_without_a_request() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("audit.log");
        let old = folder.path().join("audit.log.1");
        let out = Output::open("test", file.clone()).unwrap();
        assert!(!out.is_moved());
        std::fs::rename(&file, &old).unwrap();
        assert!(out.is_moved(), "the path is empty");
        std::fs::write(&file, "").unwrap();
        assert!(out.is_moved(), "the path has another file");

        let lines = Lines::open("test", &file.display().to_string()).unwrap();
        std::fs::rename(&file, &old).unwrap();
        let begin = Instant::now();
        let mut written = 0;
        while !file.exists() {
            assert!(begin.elapsed() < Duration::from_secs(60), "not reopened");
            lines.push(format!("{written}\n"));
            lines.flush();
            written += 1;
            std::thread::sleep(Duration::from_millis(20));
        }
        drop(lines);
        let all: String = [old, file].map(|file| std::fs::read_to_string(file).unwrap()).concat();
        let expected: String = (0..written).map(|line| format!("{line}\n")).collect();
        assert_eq!(all, expected, "no line is lost between the two");
    }
}
