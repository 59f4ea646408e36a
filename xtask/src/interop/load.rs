//! A script that runs real clients continuously while gateways are stopped or killed.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::root;

/// The running script, which stops when its input closes.
pub(super) struct Load {
    child: Child,
    output: BufReader<ChildStdout>,
}

impl Load {
    /// Starts the script against this port, and waits until it makes calls.
    pub(super) fn start(script: &mut Command, grpc: u16) -> Result<Self> {
        script.current_dir(root()).env("TEST_TOUR_GRPC", format!("127.0.0.1:{grpc}"));
        let mut child = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let output = BufReader::new(child.stdout.take().context("no output")?);
        let mut load = Self { child, output };
        load.expect("load begins")?;
        Ok(load)
    }

    /// Sends the script a line, and waits for its acknowledgement.
    pub(super) fn notify(&mut self, line: &str) -> Result<()> {
        writeln!(self.child.stdin.as_mut().context("no input")?, "{line}")?;
        self.expect("noted")
    }

    /// Stops the script once all created instances are done.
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
        ensure!(line.trim_end() == wanted, "the load script printed {line:?}, not `{wanted}`");
        Ok(())
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        // An error means that it has already exited.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
