//! One broker or gateway, as a child process of the supervisor.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Read, Write as _};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread::JoinHandle;

use tokio::sync::watch;

use super::messages::{MemberStatus, Name, Order, Report, Role, State};
use crate::output::{json_line, print, printable};
use beegate_runtime::os::{self, Signal};

/// A member, whether or not it has a process at the moment.
pub(super) struct Member {
    pub(super) name: Name,
    /// The ports for its next start, by configuration key.
    pub(super) ports: BTreeMap<String, u16>,
    /// How its last process ended.
    pub(super) exit: Option<ExitStatus>,
    process: Option<Process>,
    report: watch::Receiver<Report>,
}

struct Process {
    child: Child,
    is_frozen: bool,
    /// The last [`Order::StoppedClock`] that it got.
    stopped_clock: Option<String>,
    log: JoinHandle<()>,
}

impl Member {
    pub(super) fn new(name: Name, ports: BTreeMap<String, u16>) -> Self {
        Self { name, ports, exit: None, process: None, report: watch::channel(Report::default()).1 }
    }

    /// Starts its process, whose log appears in ours under the member's name.
    pub(super) fn spawn(&mut self, mut command: Command) -> io::Result<()> {
        let (output, stdout) = io::pipe()?;
        let (log, stderr) = io::pipe()?;
        os::detach(&mut command);
        let child = command.stdin(Stdio::piped()).stdout(stdout).stderr(stderr).spawn()?;
        let (reports, report) = watch::channel(Report::default());
        read_lines(output, move |line| match serde_json::from_str(line) {
            Ok(report) => drop(reports.send_replace(report)),
            // Such as the access log.
            Err(_) => print(line),
        });
        let name = self.name;
        let log = read_lines(log, move |line| {
            let line = printable(line.trim_start_matches("beegate: "));
            // There is nowhere to report a closed terminal.
            let _closed = writeln!(io::stderr(), "{name}: {line}");
        });
        self.process = Some(Process { child, is_frozen: false, stopped_clock: None, log });
        self.report = report;
        Ok(())
    }

    /// Notices the end of its process. A member that failed at startup first has its say.
    pub(super) fn reap(&mut self) -> io::Result<()> {
        let has_served = self.has_reported();
        if let Some(process) = &mut self.process
            && (has_served || process.log.is_finished())
            && let Some(exit) = process.child.try_wait()?
        {
            (self.process, self.exit) = (None, Some(exit));
        }
        Ok(())
    }

    /// Signals its process, if it has one.
    pub(super) fn signal(&mut self, signal: Signal) -> io::Result<()> {
        let Some(process) = &mut self.process else { return Ok(()) };
        os::send(&mut process.child, signal)?;
        process.is_frozen = signal == Signal::Freeze;
        // A frozen process shuts down only once it runs.
        if signal == Signal::Terminate {
            os::send(&mut process.child, Signal::Resume)
        } else {
            Ok(())
        }
    }

    pub(super) fn order(&mut self, order: &Order) -> io::Result<()> {
        let input = self.process.as_mut().and_then(|process| process.child.stdin.as_mut());
        writeln!(input.ok_or(io::ErrorKind::BrokenPipe)?, "{}", json_line(order))
    }

    /// Sends the notice if it has changed. A frozen process gets it later, so its pipe cannot fill up.
    pub(super) fn send_clock(&mut self, notice: Option<String>) -> io::Result<()> {
        let Some(process) = &mut self.process else { return Ok(()) };
        if process.is_frozen || process.stopped_clock == notice {
            return Ok(());
        }
        process.stopped_clock.clone_from(&notice);
        match self.order(&Order::StoppedClock(notice)) {
            // It has just exited.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            result => result,
        }
    }

    pub(super) const fn state(&self) -> State {
        match &self.process {
            None => State::Down,
            Some(Process { is_frozen: true, .. }) => State::Frozen,
            Some(_) => State::Running,
        }
    }

    /// The last report of its last process; empty before the first.
    pub(super) fn report(&self) -> watch::Ref<'_, Report> {
        self.report.borrow()
    }

    pub(super) fn has_reported(&self) -> bool {
        !self.report().ports.is_empty()
    }

    /// The partitions that it leads, by its own account.
    pub(super) fn partitions(&self) -> Vec<u16> {
        if self.name.role == Role::Gateway || self.process.is_none() {
            return Vec::new();
        }
        let report = self.report();
        let own = report.leaders.iter().filter(|(_, leader)| **leader == i32::from(self.name.id));
        own.map(|(partition, _)| *partition).collect()
    }

    pub(super) fn status(&self) -> MemberStatus {
        let partitions = self.partitions().into_iter().map(i32::from).collect();
        MemberStatus {
            id: self.name.id,
            state: self.state(),
            pid: self.process.as_ref().map(|process| process.child.id()),
            partitions: (self.name.role == Role::Broker).then_some(partitions),
            urls: self.report().urls.clone(),
        }
    }
}

/// Handles each line of a pipe, on a thread that ends with it.
fn read_lines(
    pipe: impl Read + Send + 'static,
    handle: impl Fn(&str) + Send + 'static,
) -> JoinHandle<()> {
    let lines = BufReader::new(pipe).split(b'\n').map_while(Result::ok);
    std::thread::spawn(move || lines.for_each(|line| handle(&String::from_utf8_lossy(&line))))
}
