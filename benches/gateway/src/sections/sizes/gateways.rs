//! Scenes of gateways in front of a stub broker. Only the gateways and the commands count.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use beegate_proto::gateway as pb;
use pb::gateway_client::GatewayClient;
use serde_json::Value as Json;
use tempfile::TempDir;
use tonic::Code;
use xtask::gateway::http_request;
use xtask::load::usage::CpuTimer;
use xtask::load::{Call, Clients, Load, Mode, Rig, Security, Setup, Target};

use super::{CONSTANT, LINEAR, Scene, Servers, command, rows, time_repeated};
use crate::run::Run;
use crate::sections::broker::TIMEOUT;

/// A busy machine must not make a gateway refuse calls.
const NO_SHEDDING: &str = "limits.max_queue_time=0s";

const DENY_CREATIONS: &str = "[[access.rules]]\neffect = \"deny\"\noperations = [\"start\"]\n";
/// The ideal ratio of work for each gateway of the two fleets.
const EACH_GATEWAY: u8 = 6;

const FLEETS: [Scene<Gateways>; 3] = [
    Scene {
        sizes: [2, 12],
        start: |run, gateways| fleet(run, gateways, ""),
        operations: &[
            ("gRPC: a creation, in a fleet of N", CONSTANT, grpc_creation),
            ("gRPC: the same with a new idempotency key", CONSTANT, keyed_grpc_creation),
            ("REST: the same with a new idempotency key", CONSTANT, keyed_rest_creation),
        ],
    },
    Scene {
        sizes: [2, 12],
        start: |run, gateways| fleet(run, gateways, DENY_CREATIONS),
        operations: &[(
            "gRPC: a denied creation whose key is looked up in a fleet of N",
            EACH_GATEWAY,
            denied_keyed_creation,
        )],
    },
    Scene {
        sizes: [20, 200],
        start: fleet_with_limits,
        operations: &[(
            "an idle second of a gateway with N limits, in a fleet of ten",
            LINEAR,
            idle,
        )],
    },
];

const TEAMS: [Scene<Gateways>; 2] = [
    Scene {
        sizes: [10, 100],
        start: with_access_rules,
        operations: &[
            ("gRPC: a creation, with N access rules", CONSTANT, grpc_creation),
            ("REST: the same", CONSTANT, rest_creation),
        ],
    },
    Scene {
        sizes: [20, 200],
        start: with_callers,
        operations: &[
            ("gRPC: a creation, beside N other callers", CONSTANT, grpc_creation),
            ("`/metrics` with N callers", LINEAR, metrics),
            ("`callers` with N callers", LINEAR, callers),
        ],
    },
];

pub fn fleets(run: &Run) -> Result<Vec<String>> {
    rows(run, &FLEETS)
}

pub fn teams(run: &Run) -> Result<Vec<String>> {
    rows(run, &TEAMS)
}

/// Gateways with one configuration file. Clients call the first.
struct Gateways {
    rigs: Vec<Rig>,
    security: Option<Security>,
    _folder: TempDir,
}

impl Servers for Gateways {
    type Operation = fn(&Run, &Self) -> Result<Duration>;

    fn time(&self, run: &Run, operation: Self::Operation) -> Result<Duration> {
        operation(run, self)
    }

    fn stop(self) -> Result<()> {
        self.rigs.into_iter().try_for_each(Rig::stop)
    }
}

impl Gateways {
    fn start(run: &Run, count: usize, config: &str, security: Option<Security>) -> Result<Self> {
        let folder = TempDir::new()?;
        let file = folder.path().join("config.toml");
        std::fs::write(&file, config)?;
        let settings = [&format!("--config={}", file.display()), NO_SHEDDING];
        let setup = Setup { settings: &settings, security: security.as_ref(), ..Setup::default() };
        let mut rigs = vec![Rig::start(&run.binary, setup)?];
        while rigs.len() < count {
            rigs.push(rigs[0].with_another_gateway(&run.binary, setup)?);
        }
        Ok(Self { rigs, security, _folder: folder })
    }

    fn pids(&self) -> Vec<u32> {
        self.rigs.iter().map(|rig| rig.gateway.pid()).collect()
    }

    /// The CPU time of all gateways for one call under full load.
    fn cost(&self, run: &Run, load: Load) -> Result<Duration> {
        let target = Target { pids: self.pids(), ..self.rigs[0].target() };
        let mut clients = Clients::connect(&target, load)?;
        clients.run_for(run.seconds(0.3))?;
        Ok(Duration::from_secs_f64(clients.cost(None, run.seconds(1.0))? / 1e6))
    }

    fn time_repeated(&self, run: &Run, work: impl FnMut() -> Result<()>) -> Result<Duration> {
        time_repeated(run, self.rigs[0].gateway.pid(), work, || Ok(()))
    }
}

fn admin(rig: &Rig, path: &str) -> Result<String> {
    let (status, body) = http_request("GET", rig.gateway.admin, path, TIMEOUT)?;
    ensure!(status == 200, "{path} returned {status}: {body}");
    Ok(body)
}

/// Starts a fleet, and waits until its gateways know each other.
fn fleet(run: &Run, count: usize, more_config: &str) -> Result<Gateways> {
    let config = "[fleet]\ncluster_id = \"bench\"\nsecret = \"the-secret-of-a-benchmark\"\n";
    let gateways = Gateways::start(run, count, &format!("{config}{more_config}"), None)?;
    for rig in &gateways.rigs {
        xtask::until("the fleet is complete", TIMEOUT, || {
            let fleet: Json = serde_json::from_str(&admin(rig, "/fleet")?)?;
            Ok(fleet["members"].as_array().is_some_and(|known| known.len() == count))
        })?;
    }
    Ok(gateways)
}

fn fleet_with_limits(run: &Run, limits: usize) -> Result<Gateways> {
    let limits: Vec<_> = (0..limits).map(|n| format!("type-{n} concurrent=5")).collect();
    let gateways = fleet(run, run.count(10), &format!("[workers]\nlimits = {limits:?}\n"))?;
    // The gateways first have to exchange their rules.
    std::thread::sleep(run.seconds(3.0));
    Ok(gateways)
}

/// Only the last two rules match the benchmark's client, so each call passes all others.
fn with_access_rules(run: &Run, rules: usize) -> Result<Gateways> {
    let mut config = String::new();
    for team in 2..rules {
        writeln!(
            config,
            r#"[[access.rules]]
               effect = "allow"
               callers = ["team-{team}-*"]
               operations = ["deploy", "start", "work"]
               names = ["{team}-*"]"#
        )?;
    }
    config.push_str(
        r#"[[access.rules]]
           effect = "allow"
           callers = ["worker"]
           operations = ["start"]
           names = ["order"]
           [[access.rules]]
           effect = "deny"
           operations = ["deploy", "start", "work"]"#,
    );
    let gateways = Gateways::start(run, 1, &config, Some(Security::new(Mode::Oidc)?))?;
    let poll = gateways.rigs[0].clients(Load::sequential(Call::RestActivate))?.run(1);
    let is_denied = poll.as_ref().is_err_and(|error| error.to_string().contains("HTTP 403"));
    ensure!(is_denied, "expected that the last rule denies a poll, got {poll:?}");
    Ok(gateways)
}

/// Each caller has started one instance.
fn with_callers(run: &Run, callers: usize) -> Result<Gateways> {
    let gateways = Gateways::start(run, 1, "", Some(Security::new(Mode::Oidc)?))?;
    for number in 0..callers {
        let credentials = gateways.security.as_ref().map(|it| it.credentials_of(&caller(number)));
        let target = Target { credentials: credentials.transpose()?, ..gateways.rigs[0].target() };
        Clients::connect(&target, Load::sequential(Call::Create))?.run(1)?;
    }
    Ok(gateways)
}

fn caller(number: usize) -> String {
    format!("team-{number}")
}

fn grpc_creation(run: &Run, gateways: &Gateways) -> Result<Duration> {
    gateways.cost(run, Load::full(Call::Create))
}

fn rest_creation(run: &Run, gateways: &Gateways) -> Result<Duration> {
    gateways.cost(run, Load::full(Call::RestCreate))
}

fn keyed_grpc_creation(run: &Run, gateways: &Gateways) -> Result<Duration> {
    gateways.cost(run, Load { has_keys: true, ..Load::full(Call::Create) })
}

fn keyed_rest_creation(run: &Run, gateways: &Gateways) -> Result<Duration> {
    gateways.cost(run, Load { has_keys: true, ..Load::full(Call::RestCreate) })
}

/// An earlier attempt with the key would get its reply, so each call asks the other gateways.
fn denied_keyed_creation(run: &Run, gateways: &Gateways) -> Result<Duration> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let address = format!("http://127.0.0.1:{}", gateways.rigs[0].gateway.grpc);
    let mut client = runtime.block_on(GatewayClient::connect(address))?;
    let calls = u32::try_from(run.count(500))?;
    let cpu = CpuTimer::start(&gateways.pids())?;
    for key in 0..calls {
        let mut request = tonic::Request::new(pb::CreateProcessInstanceRequest {
            bpmn_process_id: "order".to_owned(),
            version: -1,
            ..Default::default()
        });
        request.metadata_mut().insert("x-idempotency-key", key.into());
        let result = runtime.block_on(client.create_process_instance(request));
        let is_denied = result.as_ref().is_err_and(|it| it.code() == Code::PermissionDenied);
        ensure!(is_denied, "expected that the rule denies a creation, got {result:?}");
    }
    Ok(cpu.elapsed()? / calls)
}

fn idle(run: &Run, gateways: &Gateways) -> Result<Duration> {
    let cpu = CpuTimer::start(&gateways.pids())?;
    let began = Instant::now();
    std::thread::sleep(run.seconds(3.0));
    Ok(cpu.elapsed()?.div_f64(began.elapsed().as_secs_f64() * gateways.rigs.len() as f64))
}

fn metrics(run: &Run, gateways: &Gateways) -> Result<Duration> {
    let label = format!("caller=\"{}\"", caller(0));
    gateways.time_repeated(run, || {
        ensure!(admin(&gateways.rigs[0], "/metrics")?.contains(&label), "no series has {label}");
        Ok(())
    })
}

fn callers(run: &Run, gateways: &Gateways) -> Result<Duration> {
    let address = format!("--address=127.0.0.1:{}", gateways.rigs[0].gateway.admin);
    gateways.time_repeated(run, || command(run, &["callers", &address], &caller(0)))
}
