//! A script with real clients that call without pause, while something happens to gateways.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::root;

/// It runs until its input ends.
pub(super) struct Load {
    child: Child,
    output: BufReader<ChildStdout>,
}

impl Load {
    /// Starts it for the gateways behind this port, and waits until it calls.
    pub(super) fn start(script: &mut Command, grpc: u16) -> Result<Self> {
        script.current_dir(root()).env("BEEGATE_TOUR_GRPC", format!("127.0.0.1:{grpc}"));
        let mut child = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let output = BufReader::new(child.stdout.take().context("no output")?);
        let mut load = Self { child, output };
        load.expect("load begins")?;
        Ok(load)
    }

    /// Gives it a line, and waits until it has taken note.
    pub(super) fn tell(&mut self, line: &str) -> Result<()> {
        writeln!(self.child.stdin.as_mut().context("no input")?, "{line}")?;
        self.expect("noted")
    }

    /// Ends it when all that was created is done.
    ///
    /// # Errors
    /// A call failed, or a job was lost.
    pub(super) fn end(mut self) -> Result<()> {
        drop(self.child.stdin.take());
        let ended = || Ok(self.child.try_wait()?.is_some());
        xtask::until("the end of the load", Duration::from_secs(90), ended)?;
        print!("{}", std::io::read_to_string(&mut self.output)?);
        ensure!(self.child.wait()?.success(), "calls failed or jobs were lost");
        Ok(())
    }

    fn expect(&mut self, wanted: &str) -> Result<()> {
        let mut line = String::new();
        self.output.read_line(&mut line)?;
        ensure!(line.trim_end() == wanted, "the load said {line:?}, not `{wanted}`");
        Ok(())
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        // An error means that it has ended.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
