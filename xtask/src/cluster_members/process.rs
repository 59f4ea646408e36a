//! The peers' JVM: built by Maven into the cache, controlled through its standard input and
//! observed through its standard output.

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail};

use crate::interop::{compiled, require_program};
use crate::{cache, java, ports};

const SOURCES: &str = "tests/interop/peers";
/// The timeout of every wait in this suite.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A broker version and the library versions that its peers are built from. Not every library was
/// published for every release.
pub struct Version {
    /// The minor version, as in 8.minor.
    pub minor: u32,
    /// The version that members announce, and that of `zeebe-protocol`.
    pub full: &'static str,
    cluster: &'static str,
    utils: &'static str,
}

/// The supported versions, oldest first.
pub const VERSIONS: [Version; 4] = [
    Version { minor: 7, full: "8.7.26", cluster: "8.7.15", utils: "8.7.15" },
    Version { minor: 8, full: "8.8.21", cluster: "8.8.9", utils: "8.8.9" },
    Version { minor: 9, full: "8.9.0-rc2", cluster: "8.8.9", utils: "8.8.9" },
    Version { minor: 10, full: "8.10.0", cluster: "8.10.0-alpha5-rc3", utils: "8.8.9" },
];

impl Version {
    /// Builds the peers of this version unless they are cached, and returns their directory.
    pub fn build(&self) -> Result<PathBuf> {
        let options = [
            format!("-Dcluster.version={}", self.cluster),
            format!("-Dutils.version={}", self.utils),
            format!("-Dprotocol.version={}", self.full),
        ];
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        let name = format!("peers-8.{}", self.minor);
        compiled(SOURCES, &name, &options)
    }
}

/// Fails if the programs that build peers are missing.
pub fn tools() -> Result<()> {
    java::home()?;
    require_program("mvn", "--version")
}

/// A running cluster of peers.
pub struct Peers {
    child: Child,
    input: ChildStdin,
    /// The events reported so far: the kind, then its fields.
    events: Arc<Mutex<Vec<Vec<String>>>>,
    /// The members' addresses.
    pub contact_points: Vec<String>,
    /// The URL of their REST API.
    pub rest: String,
    /// The file with their log, at the level that brokers have by default.
    pub log: PathBuf,
}

/// A command that a peer received.
#[derive(Clone, Debug)]
pub struct Received {
    /// The prefix of the subject.
    pub prefix: String,
    /// The addressed partition.
    pub partition: u16,
    /// Value type and intent, as this version names them.
    pub kind: (String, String),
    /// How the caller was encoded: `jwt`, `msgpack` or `none`.
    pub encoding: String,
    /// `ACCEPTED`, an error code or a rejection type.
    pub outcome: String,
    /// Why it was not accepted.
    pub reason: String,
}

impl Received {
    /// Its physical tenant, unless that is the default one.
    pub fn tenant(&self) -> Option<&str> {
        self.prefix.strip_suffix('-').filter(|name| *name != "default")
    }
}

impl Peers {
    /// Starts members with one partition and no cluster configuration. With `zoned` they are
    /// spread over zones and detect failures quickly.
    pub fn start(version: &Version, members: u16, zoned: bool) -> Result<Self> {
        Self::start_with(version, members, zoned, &[])
    }

    /// Like [`Peers::start`], with the properties that `Peer.java` reads.
    pub fn start_with(
        version: &Version,
        members: u16,
        zoned: bool,
        properties: &[(&str, &str)],
    ) -> Result<Self> {
        let layout = if zoned { "zoned" } else { "plain" };
        let log = cache()?.join(format!("peers-8.{}-{layout}.err", version.minor));
        let built = version.build()?;
        let port = consecutive_ports(members)?;
        let mut command = Command::new(java::home()?.join("bin").join("java"));
        command.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m"]);
        // Kryo and the MsgPack library access these by reflection.
        for package in ["java.util", "java.nio", "sun.nio.ch", "jdk.internal.misc"] {
            command.arg(format!("--add-opens=java.base/{package}=ALL-UNNAMED"));
        }
        command
            .arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=info")
            .arg(format!("-Dpeer.version={}", version.full))
            .args(properties.iter().map(|(name, value)| format!("-Dpeer.{name}={value}")))
            .arg("-cp")
            .arg(format!("{0}/classes:{0}/libraries/*", built.display()))
            .args(["beegate.peers.Main", version.full])
            .args([&port.to_string(), &members.to_string(), "1", layout])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(std::fs::File::create(&log)?);
        let mut child = command.spawn().context("cannot start the peers")?;
        let input = child.stdin.take().context("no standard input")?;
        let output = BufReader::new(child.stdout.take().context("no standard output")?);
        let events: Arc<Mutex<Vec<Vec<String>>>> = Arc::default();
        let sink = Arc::clone(&events);
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let fields = line.split('\t').map(str::to_owned).collect();
                sink.lock().unwrap_or_else(PoisonError::into_inner).push(fields);
            }
        });
        let contact_points = (port..port + members).map(|it| format!("127.0.0.1:{it}")).collect();
        let mut peers = Self { child, input, events, contact_points, rest: String::new(), log };
        let ready = peers.wait_for("ready", 0, |_| true);
        let ready = ready.with_context(|| format!("see {}", peers.log.display()))?;
        peers.rest = format!("http://127.0.0.1:{}", ready[0]);
        Ok(peers)
    }

    /// Sends a control command (see `Main.java`) and waits until it has been executed.
    pub fn control(&mut self, command: &str) -> Result<()> {
        let before = self.mark();
        writeln!(self.input, "{command}")?;
        self.input.flush()?;
        self.wait_for("done", before, |_| true).with_context(|| format!("after `{command}`"))?;
        Ok(())
    }

    /// Suspends all members for a while.
    pub fn pause(&self, span: Duration) -> Result<()> {
        for (signal, wait) in [("-STOP", span), ("-CONT", Duration::ZERO)] {
            let status =
                Command::new("kill").args([signal, &self.child.id().to_string()]).status()?;
            anyhow::ensure!(status.success(), "kill {signal} failed");
            std::thread::sleep(wait);
        }
        Ok(())
    }

    /// The current position in the list of events.
    pub fn mark(&self) -> usize {
        self.lock().len()
    }

    /// The fields of all events of this kind since `mark`.
    pub fn events(&self, kind: &str, mark: usize) -> Vec<Vec<String>> {
        let events = self.lock();
        let matching = events.iter().skip(mark).filter(|fields| fields[0] == kind);
        matching.map(|fields| fields[1..].to_vec()).collect()
    }

    /// Waits for the first matching event since `mark` and returns its fields.
    pub fn wait_for(
        &self,
        kind: &str,
        mark: usize,
        matches: impl Fn(&[String]) -> bool,
    ) -> Result<Vec<String>> {
        let mut found = None;
        xtask::until(&format!("the peers report `{kind}`"), TIMEOUT, || {
            found = self.events(kind, mark).into_iter().find(|fields| matches(fields));
            Ok(found.is_some())
        })?;
        found.context("no event")
    }

    /// The commands received since `mark`. A peer reports a command before it responds, but this
    /// process may read the report later, so the call first waits for the output to catch up.
    pub fn commands(&mut self, mark: usize) -> Result<Vec<Received>> {
        self.control("flush")?;
        let parse = |fields: Vec<String>| {
            let Ok([prefix, partition, value_type, intent, encoding, outcome, reason]) =
                <[String; 7]>::try_from(fields.clone())
            else {
                bail!("unexpected report of a command: {fields:?}");
            };
            let partition = partition.parse()?;
            let kind = (value_type, intent);
            Ok(Received { prefix, partition, kind, encoding, outcome, reason })
        };
        self.events("command", mark).into_iter().map(parse).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Vec<String>>> {
        self.events.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Peers {
    fn drop(&mut self) {
        // An error only means that the process has already exited.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// The first of `count` consecutive free ports.
fn consecutive_ports(count: u16) -> Result<u16> {
    let free = ports::free(usize::from(count) * 20)?;
    let consecutive = |run: &&[u16]| run.windows(2).all(|pair| pair[1] == pair[0] + 1);
    let found = free.windows(usize::from(count)).find(consecutive);
    found.and_then(|run| run.first().copied()).context("no consecutive free ports")
}
