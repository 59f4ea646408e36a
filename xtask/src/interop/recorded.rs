//! Replays the exchanges recorded with 8.6.0 against the shipped binary and its embedded broker.

use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::tours::{Target, Tours, url};
use crate::gateway::{Backend, Gateway, get};
use crate::{cache, ports, root};

/// The startup timeout of the identity provider.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Runs each suite against a gateway configured like the recorded one.
pub fn run(tours: &Tours, binary: &Path) -> Result<()> {
    let suites = [plain, multitenancy, no_brokers, identity, hard_times];
    xtask::concurrently(suites, |suite| suite(tours, binary)).map(drop)
}

fn log(suite: &str) -> Result<PathBuf> {
    Ok(cache()?.join(format!("interop-recorded-{suite}.log")))
}

fn replay(tours: &Tours, suite: &str, start: impl Fn(PathBuf) -> Result<Gateway>) -> Result<()> {
    let gateway = start(log(suite)?)?;
    tours.replay(&Target::beegate(&gateway), suite)?;
    gateway.stop().map(drop)
}

fn plain(tours: &Tours, binary: &Path) -> Result<()> {
    replay(tours, "plain", |log| Gateway::start(binary, Backend::Embedded, &[], log))
}

fn multitenancy(tours: &Tours, binary: &Path) -> Result<()> {
    let settings = ["multi_tenancy.enabled=true", "compatibility.exact=true"];
    replay(tours, "multitenancy", |log| Gateway::start(binary, Backend::Embedded, &settings, log))
}

fn no_brokers(tours: &Tours, binary: &Path) -> Result<()> {
    replay(tours, "no-brokers", |log| Gateway::start(binary, Backend::Nothing, &[], log))
}

fn identity(tours: &Tours, binary: &Path) -> Result<()> {
    let provider = Provider::start(tours)?;
    let base = url(provider.port);
    let realm = format!("{base}/realm");
    let environment = [
        ("ZEEBE_GATEWAY_MULTITENANCY_ENABLED", "true"),
        ("ZEEBE_GATEWAY_SECURITY_AUTHENTICATION_MODE", "identity"),
        ("CAMUNDA_IDENTITY_ISSUERBACKENDURL", realm.as_str()),
        ("CAMUNDA_IDENTITY_BASEURL", base.as_str()),
        ("CAMUNDA_IDENTITY_AUDIENCE", "zeebe-api"),
    ];
    replay(tours, "identity", |log| {
        Gateway::start_with_env(&environment, binary, Backend::Embedded, &[], log)
    })
}

/// Checks the recordings of an overloaded broker and of a lost one.
fn hard_times(tours: &Tours, binary: &Path) -> Result<()> {
    let mut broker = Gateway::start(binary, Backend::Embedded, &[], log("broker")?)?;
    let contact = [format!("127.0.0.1:{}", broker.internal)];
    let exact = ["compatibility.exact=true"];
    let gateway = Gateway::start(binary, Backend::Cluster(&contact), &exact, log("hard-times")?)?;
    tours.hard_times(&Target::beegate(&gateway), None)?;
    tours.hard_times(&Target::beegate(&gateway), Some(broker.pid()))?;
    broker.kill()?;
    gateway.stop().map(drop)
}

/// A mock identity provider, stopped on drop.
struct Provider {
    child: Child,
    port: u16,
}

impl Provider {
    fn start(tours: &Tours) -> Result<Self> {
        let port = ports::free(1)?.into_iter().sum::<u16>();
        let mut script = tours.script("identity_provider.py");
        let child = script.current_dir(root()).arg(port.to_string()).spawn()?;
        let provider = Self { child, port };
        let began = Instant::now();
        while !get(port, "/realm/.well-known/openid-configuration").is_ok_and(|code| code == 200) {
            ensure!(began.elapsed() < TIMEOUT, "the provider does not respond on port {port}");
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(provider)
    }
}

impl Drop for Provider {
    fn drop(&mut self) {
        // An error means that it has already exited.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
