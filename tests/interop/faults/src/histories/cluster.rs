//! The processes of a history, and how a step is applied to them.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, PipeReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result};
use xtask::cluster::{Dev, Shape, Status};

use super::history::{GATEWAYS, KEY_TTL, Time, now};
use super::models::PROTECTED;
use super::schedule::{Member, Step};

/// The exceptions rest on debug events of these modules.
const LOG_MODULES: &str = "actix_server=warn,beegate_broker::jobs::delivery=debug";

/// The ports of a gateway, as the first one's offsets from the cluster's first port.
#[derive(Clone, Copy)]
pub enum Port {
    Grpc = 50,
    Rest,
    Monitoring,
    Admin,
}

impl Port {
    pub fn of(self, shape: &Shape, gateway: u16) -> u16 {
        shape.ports + self as u16 + 10 * gateway
    }
}

pub struct Cluster {
    dev: Dev,
    status: Status,
    config: PathBuf,
    reloads: u32,
    /// The members whose end `dev` may not have noticed. It would take them for running.
    crashed: Vec<Member>,
    log: JoinHandle<io::Result<Vec<(Time, String)>>>,
}

impl Cluster {
    pub fn start(binary: &Path, settings: &[String], shape: &Shape, folder: &Path) -> Result<Self> {
        let config = folder.join("config.toml");
        fs::write(&config, "")?;
        let mut arguments = vec![
            format!("--config={}", config.display()),
            format!("--gateways={GATEWAYS}"),
            // Gateways gossip on a free port, which a gateway of another seed may just have had.
            format!("--set=cluster.name=history-{}", shape.ports),
            format!("--set=grpc.port={}", Port::Grpc.of(shape, 0)),
            format!("--set=rest.port={}", Port::Rest.of(shape, 0)),
            format!("--set=monitoring.port={}", Port::Monitoring.of(shape, 0)),
            format!("--set=admin.port={}", Port::Admin.of(shape, 0)),
            format!("--set=idempotency.ttl={KEY_TTL}ms"),
            "--set=idempotency.enabled=true".to_owned(),
            format!("--set=workers.protected={PROTECTED}"),
            format!("--set=log.modules={LOG_MODULES}"),
        ];
        arguments.extend(settings.iter().map(|setting| format!("--set={setting}")));
        let (reader, writer) = io::pipe()?;
        let file = File::create(folder.join("cluster.log"))?;
        let log = std::thread::spawn(|| read_log(reader, file));
        let dev = Dev::start(binary, shape, &arguments, writer.into())?;
        Ok(Self { status: dev.fault("status")?, dev, config, reloads: 0, crashed: Vec::new(), log })
    }

    pub fn apply(&mut self, step: Step) -> Result<()> {
        match step {
            Step::Kill(member) => self.fault(&format!("kill {member}")),
            Step::Crash(member) => {
                self.crashed.push(member);
                self.signal("-KILL", member)
            }
            Step::Stop(member) => self.fault(&format!("stop {member}")),
            Step::Freeze(member) => self.fault(&format!("freeze {member}")),
            Step::Start(member) => self.fault(&format!("start {member}")),
            Step::Move { partition, broker } => self.fault(&format!("move {partition} {broker}")),
            Step::Panic { gateway, actor } => {
                self.fault(&format!("panic {actor} --gateway {gateway}"))
            }
            Step::Reload { gateway } => {
                self.reloads += 1;
                let text = format!("[cluster]\nleader_wait = \"{}s\"\n", 60 + self.reloads);
                fs::write(&self.config, text)?;
                self.signal("-HUP", Member::Gateway(gateway))
            }
            Step::Wait(time) => {
                std::thread::sleep(Duration::from_millis(time.unsigned_abs()));
                Ok(())
            }
        }
    }

    /// Stops the cluster, and returns its log.
    pub fn stop(self) -> Result<Vec<(Time, String)>> {
        drop(self.dev);
        Ok(self.log.join().expect("reading does not panic")?)
    }

    fn fault(&mut self, words: &str) -> Result<()> {
        let crashed = std::mem::take(&mut self.crashed);
        if !crashed.is_empty() {
            xtask::until("the processes have ended", Duration::from_secs(60), || {
                self.status = self.dev.fault("status")?;
                Ok(crashed.iter().all(|member| self.pid(*member).is_none()))
            })?;
        }
        self.status = self.dev.fault(words)?;
        Ok(())
    }

    fn pid(&self, member: Member) -> Option<u32> {
        match member {
            Member::Broker(id) => self.status.brokers[usize::from(id)].pid,
            Member::Gateway(id) => self.status.gateways[usize::from(id)].pid,
        }
    }

    fn signal(&self, signal: &str, member: Member) -> Result<()> {
        let pid = self.pid(member).with_context(|| format!("{member} is down"))?;
        xtask::output(Command::new("kill").args([signal, &pid.to_string()])).map(drop)
    }
}

fn read_log(reader: PipeReader, mut file: File) -> io::Result<Vec<(Time, String)>> {
    let stamp = |line: io::Result<String>| {
        let at = now();
        let line = line?;
        writeln!(file, "{at} {line}")?;
        Ok((at, line))
    };
    BufReader::new(reader).lines().map(stamp).collect()
}
