//! The peers' process: built by Maven into the cache, ordered on its standard input, heard on its output.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::Version;
use crate::interop::{answers, compiled};
use crate::{cache, java};

const SOURCES: &str = "tests/interop/peers";
/// What the vendor's libraries are compiled for.
const JAVA: u32 = 21;
const PATIENCE: Duration = Duration::from_secs(60);

/// Peers that run.
pub struct Peers {
    child: Child,
    orders: ChildStdin,
    /// What they told: kind and parts.
    lines: Arc<Mutex<Vec<Vec<String>>>>,
}

/// A command that arrived.
#[derive(Clone, Debug)]
pub struct Arrived {
    /// What the subject began with.
    pub prefix: String,
    /// Where it went.
    pub partition: u16,
    /// Value type and intent, as the version names them.
    pub what: (String, String),
    /// Who it said that calls: the claims of its token, as JSON.
    pub claims: String,
}

impl Arrived {
    /// Its physical tenant, unless that is the default one.
    pub fn tenant(&self) -> Option<&str> {
        self.prefix.strip_suffix('-').filter(|name| *name != "default")
    }
}

/// Whether peers can be built here.
pub fn tools() -> Result<()> {
    java::home_since(JAVA)?;
    answers("mvn", "--version")
}

impl Peers {
    /// Builds and starts them; gives them back when they listen.
    pub fn start(version: &Version, port: u16, members: u16, partitions: u16) -> Result<Self> {
        let home = java::home_since(JAVA)?;
        let options = [
            format!("-Dcluster.version={}", version.cluster),
            format!("-Dutils.version={}", version.utils),
            format!("-Dprotocol.version={}", version.full),
        ];
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        let built = compiled(SOURCES, &format!("peers-{}", version.name), &options, Some(&home))?;
        let log = cache()?.join(format!("peers-{}.err", version.name));
        let mut command = Command::new(home.join("bin").join("java"));
        command.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m"]);
        // Kryo looks into these.
        for package in ["java.util", "java.nio", "sun.nio.ch", "jdk.internal.misc"] {
            command.arg(format!("--add-opens=java.base/{package}=ALL-UNNAMED"));
        }
        command
            .arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=warn")
            .arg(format!("-Dpeer.version={}", version.full))
            .arg("-cp")
            .arg(format!("{0}/classes:{0}/libraries/*", built.display()))
            .args(["beegate.peers.Main", version.full])
            .args([port, members, partitions].map(|number| number.to_string()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(std::fs::File::create(&log)?);
        let mut child = command.spawn().context("cannot start the peers")?;
        let (orders, output) = (child.stdin.take(), child.stdout.take());
        let lines: Arc<Mutex<Vec<Vec<String>>>> = Arc::default();
        let heard = Arc::clone(&lines);
        let output = BufReader::new(output.context("no output")?);
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let parts = line.split('\t').map(str::to_owned).collect();
                heard.lock().unwrap_or_else(PoisonError::into_inner).push(parts);
            }
        });
        let peers = Self { child, orders: orders.context("no input")?, lines };
        peers.until("ready", |_| true).with_context(|| format!("see {}", log.display()))?;
        Ok(peers)
    }

    /// Gives an order and waits until it is carried out.
    pub fn order(&mut self, order: &str) -> Result<()> {
        let before = self.mark();
        writeln!(self.orders, "{order}")?;
        self.orders.flush()?;
        self.since(before, "done", |_| true).with_context(|| format!("after `{order}`"))?;
        Ok(())
    }

    /// How much they have told so far.
    pub fn mark(&self) -> usize {
        self.told().len()
    }

    /// The first of these lines, which may still have to come; without its kind.
    pub fn until(&self, kind: &str, wanted: impl Fn(&[String]) -> bool) -> Result<Vec<String>> {
        self.since(0, kind, wanted)
    }

    fn since(
        &self,
        mark: usize,
        kind: &str,
        wanted: impl Fn(&[String]) -> bool,
    ) -> Result<Vec<String>> {
        let began = Instant::now();
        loop {
            let found = self.of(kind, mark).into_iter().find(|parts| wanted(parts));
            if let Some(parts) = found {
                return Ok(parts);
            }
            ensure!(began.elapsed() < PATIENCE, "the peers did not tell `{kind}`");
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Commands that arrived since then.
    pub fn commands(&self, mark: usize) -> Vec<Arrived> {
        let read = |parts: Vec<String>| {
            let [_member, prefix, partition, value_type, intent, claims] = parts.try_into().ok()?;
            let (partition, what) = (partition.parse().ok()?, (value_type, intent));
            Some(Arrived { prefix, partition, what, claims })
        };
        self.of("command", mark).into_iter().filter_map(read).collect()
    }

    /// What became of gateways as members: event and id.
    pub fn membership(&self) -> Vec<(String, String)> {
        let read = |parts: Vec<String>| {
            let [_member, event, id] = parts.try_into().ok()?;
            Some((event, id))
        };
        self.of("member", 0).into_iter().filter_map(read).collect()
    }

    fn of(&self, kind: &str, mark: usize) -> Vec<Vec<String>> {
        let told = self.told();
        let lines = told.iter().skip(mark).filter(|parts| parts[0] == kind);
        lines.map(|parts| parts[1..].to_vec()).collect()
    }

    fn told(&self) -> std::sync::MutexGuard<'_, Vec<Vec<String>>> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Peers {
    fn drop(&mut self) {
        // They end with their input, too; an error only means that they are gone.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
