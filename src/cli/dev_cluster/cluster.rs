//! The members together: their start, the faults, and what each of those waits for.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use super::member::Member;
use super::messages::{Fault, Name, Order, Role, State, Status};
use super::settings;
use beegate_config::Loaded;
use beegate_runtime::os::Signal;

/// How long a step may take, on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(10);

#[derive(Debug, thiserror::Error)]
pub(super) enum ClusterError {
    #[error("{0} did not start ({1}); the output of `beegate dev` has the cause")]
    NotStarted(Name, ExitStatus),
    #[error("waited {TIMEOUT:?} in vain for {0}")]
    Timeout(&'static str),
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    System(#[from] io::Error),
}

type Result<T = ()> = std::result::Result<T, ClusterError>;

pub(super) struct Cluster<'a> {
    loaded: &'a Loaded,
    /// Read once, because the file may be replaced while the cluster runs.
    program: PathBuf,
    /// The brokers, then the gateways.
    members: Vec<Member>,
    /// The data directory, unless the user has named one.
    temporary: Option<TempDir>,
    fleet_secret: String,
    control: SocketAddr,
}

impl<'a> Cluster<'a> {
    pub(super) fn new(
        loaded: &'a Loaded,
        brokers: u16,
        gateways: u16,
        control: SocketAddr,
    ) -> Result<Self> {
        let names = |role, count| (0..count).map(move |id| Name { role, id });
        let member = |name| {
            let ports = settings::ports(&loaded.config, name).map_err(ClusterError::Refused)?;
            Ok(Member::new(name, ports))
        };
        let members = names(Role::Broker, brokers).chain(names(Role::Gateway, gateways));
        let is_temporary = loaded.config.broker.data.is_empty();
        Ok(Self {
            loaded,
            program: std::env::current_exe()?,
            members: members.map(member).collect::<Result<_>>()?,
            temporary: is_temporary.then(|| TempDir::with_prefix("beegate-dev-")).transpose()?,
            fleet_secret: uuid::Uuid::new_v4().to_string(),
            control,
        })
    }

    /// Starts all members, and waits until they agree on the leaders.
    pub(super) async fn start(&mut self) -> Result {
        let brokers: Vec<Name> = self.of(Role::Broker).map(|member| member.name).collect();
        let gateways: Vec<Name> = self.of(Role::Gateway).map(|member| member.name).collect();
        // The first broker loads the seed into all partitions, and the others need its address.
        self.launch(&brokers[..1], false).await?;
        self.launch(&brokers[1..], false).await?;
        let partitions = 1..=self.loaded.config.broker.partitions;
        let round_robin: Vec<_> = partitions.zip(brokers.iter().copied().cycle()).collect();
        self.move_leaders(&round_robin).await?;
        self.launch(&gateways, false).await
    }

    /// Causes a fault, and waits until it has taken effect.
    pub(super) async fn apply(&mut self, fault: Fault) -> Result {
        self.members.iter_mut().try_for_each(Member::reap)?;
        match fault {
            Fault::Kill(name) => self.end(name, Signal::Kill).await,
            Fault::Stop(name) => self.end(name, Signal::Terminate).await,
            Fault::Freeze(name) => Ok(self.running(name)?.signal(Signal::Freeze)?),
            Fault::Start { name, new_ports } => match self.member(name)?.state() {
                State::Down if new_ports && !self.has_running_broker() => {
                    Err(ClusterError::Refused(
                        "--new-ports needs a running broker, which tells the others the address"
                            .to_owned(),
                    ))
                }
                State::Down => self.launch(&[name], new_ports).await,
                _ if new_ports => Err(ClusterError::Refused(format!("stop {name} first"))),
                _ => Ok(self.member(name)?.signal(Signal::Resume)?),
            },
            Fault::Move { partition, broker } => {
                self.move_leaders(&[(partition, Name { role: Role::Broker, id: broker })]).await
            }
            Fault::Panic { kind, gateway } => {
                self.panic(Name { role: Role::Gateway, id: gateway }, kind).await
            }
            Fault::Status => Ok(()),
        }
    }

    /// Ends the gateways, and then the brokers.
    pub(super) async fn stop(&mut self, signal: Signal) -> Result {
        for role in [Role::Gateway, Role::Broker] {
            let mut members = self.members.iter_mut().filter(|member| member.name.role == role);
            members.try_for_each(|member| member.signal(signal))?;
            let have_ended = |cluster: &Self| cluster.of(role).all(|it| it.state() == State::Down);
            self.wait_for("the processes to end", have_ended).await?;
        }
        Ok(())
    }

    pub(super) fn status(&self) -> Status {
        let of = |role| self.of(role).map(Member::status).collect();
        Status { brokers: of(Role::Broker), gateways: of(Role::Gateway) }
    }

    /// The Camunda version that the brokers announce.
    pub(super) fn version(&self) -> String {
        self.members[0].report().version.clone()
    }

    /// The notice that the brokers' clock is stopped. A frozen broker's report may be out of date.
    pub(super) fn stopped_clock(&self) -> Option<String> {
        let mut running = self.of(Role::Broker).filter(|broker| broker.state() == State::Running);
        running.find_map(|broker| broker.report().stopped_clock.clone())
    }

    /// Passes that notice to the gateways, because Zeebe's protocol has no way to read the clock.
    pub(super) fn relay_clock(&mut self) -> Result {
        self.members.iter_mut().try_for_each(Member::reap)?;
        let notice = self.stopped_clock();
        for member in &mut self.members {
            if member.name.role == Role::Gateway {
                member.send_clock(notice.clone())?;
            }
        }
        Ok(())
    }

    async fn launch(&mut self, names: &[Name], new_ports: bool) -> Result {
        names.iter().try_for_each(|name| self.spawn(*name, new_ports))?;
        let are_up = |cluster: &Self| {
            let mut running = cluster.members.iter().filter(|it| it.state() == State::Running);
            running.all(Member::has_reported)
        };
        self.wait_for("the processes to start", are_up).await?;
        for name in names {
            let member = self.member(*name)?;
            if let (State::Down, Some(exit)) = (member.state(), member.exit) {
                return Err(ClusterError::NotStarted(*name, exit));
            }
            // Clients must find it again after a restart, even if it has picked free ports.
            if !new_ports {
                let ports = member.report().ports.clone();
                member.ports.extend(ports);
            }
        }
        self.wait_for("the members to find each other", Self::agrees).await
    }

    fn spawn(&mut self, name: Name, new_ports: bool) -> Result {
        let temporary = self.temporary.as_ref().map(|folder| folder.path().to_owned());
        let data = temporary.as_deref().unwrap_or(Path::new(&self.loaded.config.broker.data));
        let brokers: Vec<_> = self.of(Role::Broker).map(|it| it.report().urls.clone()).collect();
        let settings = match name.role {
            Role::Broker => settings::broker(self.loaded, data, name.id, &brokers),
            Role::Gateway => settings::gateway(self.loaded, data, name, &brokers),
        };
        let mut command = Command::new(&self.program);
        command.args(std::env::args_os().skip(1)).arg("--member=port_offset=0");
        command.args(settings.iter().map(|(key, value)| format!("--member={key}={value}")));
        if name.role == Role::Gateway {
            command.arg(format!("--control={}", self.control));
            // Not an argument, which other users could read.
            command.env("BEEGATE_FLEET_SECRET", &self.fleet_secret);
        }
        let member = self.member(name)?;
        for (key, port) in &member.ports {
            command.arg(format!("--member={key}={}", if new_ports { 0 } else { *port }));
        }
        member.spawn(command)?;
        match temporary.map(|folder| member.order(&Order::CleanUp(folder))) {
            // If it has exited already, its exit code says more.
            Some(Err(error)) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
            _ => Ok(()),
        }
    }

    async fn end(&mut self, name: Name, signal: Signal) -> Result {
        self.member(name)?.signal(signal)?;
        let has_ended = |it: &Member| it.name == name && it.state() == State::Down;
        self.wait_for("the process to end", |cluster| cluster.members.iter().any(has_ended))
            .await?;
        if name.role == Role::Broker && settings::has_failover(self.loaded) {
            self.wait_for("all members to know the new leaders", Self::agrees).await?;
        }
        // Whoever sets this timeout wants to rehearse the time before it ends.
        if self.loaded.is_set(settings::FAILURE_TIMEOUT) {
            return Ok(());
        }
        let id = settings::member_id(name);
        let lists_it =
            |it: &Member| it.state() == State::Running && it.report().peers.contains(&id);
        self.wait_for("the gateways to miss it", |cluster| !cluster.of(Role::Gateway).any(lists_it))
            .await
    }

    async fn panic(&mut self, name: Name, kind: String) -> Result {
        let gateway = self.running(name)?;
        let before = gateway.report().panic_orders;
        gateway.order(&Order::Panic(kind.clone()))?;
        // Too many panics of an essential actor end the process.
        let is_done = |it: &Member| {
            it.name == name && (it.report().panic_orders > before || it.state() == State::Down)
        };
        self.wait_for("the actors to panic", |cluster| cluster.members.iter().any(is_done)).await?;
        let report = self.member(name)?.report();
        match &report.known_kinds {
            Some(kinds) if report.panic_orders > before => Err(ClusterError::Refused(format!(
                "{name} has no `{kind}` actor at the moment, only: {}",
                kinds.join(", ")
            ))),
            _ => Ok(()),
        }
    }

    async fn move_leaders(&mut self, moves: &[(u16, Name)]) -> Result {
        let count = self.loaded.config.broker.partitions;
        for &(partition, to) in moves {
            self.running(to)?;
            let from = self.leader(partition).ok_or_else(|| {
                ClusterError::Refused(match (1..=count).contains(&partition) {
                    true => format!("partition {partition} has no leader that could hand it over"),
                    false => format!("there is no partition {partition}, only 1 to {count}"),
                })
            })?;
            if from != to {
                self.running(from)?.order(&Order::HandOver { partition, broker: to.id })?;
            }
        }
        let have_moved = |cluster: &Self| {
            moves.iter().all(|(id, to)| cluster.leader(*id) == Some(*to)) && cluster.agrees()
        };
        self.wait_for("the partitions to move", have_moved).await
    }

    async fn wait_for(&mut self, what: &'static str, holds: impl Fn(&Self) -> bool) -> Result {
        let started = Instant::now();
        while started.elapsed() < TIMEOUT {
            self.members.iter_mut().try_for_each(Member::reap)?;
            if holds(self) {
                return Ok(());
            }
            tokio::time::sleep(POLL).await;
        }
        Err(ClusterError::Timeout(what))
    }

    /// Whether all running members know the running brokers and what they lead, and the gateways
    /// know each other.
    fn agrees(&self) -> bool {
        let running = || self.members.iter().filter(|member| member.state() == State::Running);
        // A new gateway is not ready until it reaches a leader, and its peers list it only then.
        let awaits_gateways = !self.are_all_leaders_frozen();
        let is_known = |member: &Member| {
            let name = member.name;
            let led = member.partitions();
            running().filter(|other| other.name != name).all(|other| {
                let report = other.report();
                let must_list_it = name.role == Role::Broker
                    || (awaits_gateways && other.name.role == Role::Gateway);
                (!must_list_it || report.peers.contains(&settings::member_id(name)))
                    && led.iter().all(|id| report.leaders.get(id) == Some(&name.id.into()))
            })
        };
        // Gateways find each other through a broker.
        !self.has_running_broker() || (self.has_failed_over() && running().all(is_known))
    }

    /// Whether no partition is about to be taken over.
    fn has_failed_over(&self) -> bool {
        let led: usize = self.members.iter().map(|member| member.partitions().len()).sum();
        led == usize::from(self.loaded.config.broker.partitions)
            || !settings::has_failover(self.loaded)
    }

    /// Whether each partition is led by a frozen broker.
    fn are_all_leaders_frozen(&self) -> bool {
        let frozen = self.of(Role::Broker).filter(|broker| broker.state() == State::Frozen);
        let led: Vec<u16> = frozen.flat_map(Member::partitions).collect();
        (1..=self.loaded.config.broker.partitions).all(|partition| led.contains(&partition))
    }

    fn has_running_broker(&self) -> bool {
        self.of(Role::Broker).any(|broker| broker.state() == State::Running)
    }

    fn leader(&self, partition: u16) -> Option<Name> {
        let leader = self.members.iter().find(|member| member.partitions().contains(&partition));
        leader.map(|member| member.name)
    }

    fn of(&self, role: Role) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(move |member| member.name.role == role)
    }

    fn member(&mut self, name: Name) -> Result<&mut Member> {
        let last = self.of(name.role).count() - 1;
        let member = self.members.iter_mut().find(|member| member.name == name);
        member.ok_or_else(|| ClusterError::Refused(format!("there is no {name}, only 0 to {last}")))
    }

    fn running(&mut self, name: Name) -> Result<&mut Member> {
        let problem = format!("{name} is not running; `beegate fault start {name}` brings it back");
        let member = Some(self.member(name)?).filter(|member| member.state() == State::Running);
        member.ok_or(ClusterError::Refused(problem))
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use crate::dev_cluster::messages::Report;
    use beegate_config::Layers;

    const BROKERS: [&str; 3] = ["0", "1", "2"];

    /// Whether three brokers and two gateways agree, if the gateways list only `listed`. All know
    /// the `leaders` of the three partitions. The members are processes that report once.
    async fn agrees(leaders: [i32; 3], frozen: &[u16], listed: &[&str]) -> bool {
        let mut loaded = Layers::default().load().expect("the defaults");
        loaded.config.broker.partitions = 3;
        let mut cluster = Cluster::new(&loaded, 3, 2, ([127, 0, 0, 1], 0).into()).expect("valid");
        for member in &mut cluster.members {
            let peers = if member.name.role == Role::Broker { &BROKERS } else { listed };
            let report = Report {
                ports: member.ports.clone(),
                leaders: (1..).zip(leaders).collect(),
                peers: peers.iter().map(|id| (*id).to_owned()).collect(),
                ..Report::default()
            };
            let mut command = Command::new("sh");
            command.args(["-c", r#"echo "$0"; exec cat"#, &crate::output::json_line(&report)]);
            member.spawn(command).expect("started");
        }
        let have_reported = |cluster: &Cluster| cluster.members.iter().all(Member::has_reported);
        cluster.wait_for("the reports", have_reported).await.expect("reported");
        for &id in frozen {
            cluster.apply(Fault::Freeze(Name { role: Role::Broker, id })).await.expect("frozen");
        }
        let agrees = cluster.agrees();
        cluster.stop(Signal::Kill).await.expect("ended");
        agrees
    }

    #[tokio::test]
    async fn gateways_must_list_each_other_unless_all_leaders_are_frozen() {
        assert!(agrees([2, 2, 2], &[2], &BROKERS).await);
        assert!(agrees([1, 2, 2], &[1, 2], &BROKERS).await);
        assert!(!agrees([2, 2, 2], &[2], &["0", "2"]).await, "a running broker is missing");

        assert!(!agrees([2, 2, 2], &[], &BROKERS).await, "no broker is frozen");
        assert!(!agrees([2, 2, 2], &[1], &BROKERS).await, "the frozen broker leads nothing");
        assert!(!agrees([1, 2, 2], &[2], &BROKERS).await, "one leader runs");
        assert!(agrees([1, 2, 2], &[2], &["0", "1", "gateway-0", "gateway-1"]).await);
    }
}
