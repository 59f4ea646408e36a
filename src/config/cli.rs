//! The command line.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Parser, Subcommand};

use crate::error::ConfigError;
use crate::jvm;
use crate::sources::encoding;
use crate::sources::layers::{Layers, Loaded};
use crate::value::duration;

/// Configuration file that is read when it exists and `--config` is not given.
const DEFAULT_FILE: &str = "config.toml";

const ABOUT: &str = "A gateway for Zeebe: gRPC and REST in front of the brokers, with an embedded \
                     broker for development";

const AFTER: &str = "\
Without a command beegate serves, until SIGTERM or SIGINT. Without a configuration it is a gateway with a
broker of its own, in memory, for development: gRPC on 26500, REST on 8080, monitoring on 9600, admin on
127.0.0.1:9601.

Every key of the configuration can be set in a file, by BEEGATE_<TABLE>_<KEY>, by the JVM gateway's own
environment variables, and by --set; the later wins. `--print-config` shows all keys, their values and
where each is from.

Examples:
  beegate --data ./data
  beegate --set cluster.initial_contact_points=zeebe-0:26502,zeebe-1:26502
  beegate check --config /etc/beegate/config.toml
  beegate check order.bpmn price.dmn
  beegate deploy --watch models/
  beegate events --process order
  beegate start order --variables '{\"orderId\": 7}'
  beegate status --address gateway:26500
  beegate convert application.yaml > config.toml
  beegate hash-password < password.txt

Exit codes: 0 fine, 1 failed, 78 the configuration cannot be used.";

/// A gateway for Zeebe, with an embedded broker.
#[derive(Debug, Parser)]
#[command(name = "beegate", version, about = ABOUT, after_help = AFTER)]
pub struct Arguments {
    /// Configuration file [default: `config.toml` in the working directory, if there is one].
    #[arg(long, value_name = "FILE", global = true)]
    pub config: Option<PathBuf>,

    /// Sets one key, over file and environment.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_and_value, global = true)]
    pub set: Vec<(String, String)>,

    /// Folder where the embedded broker keeps everything; the same as `--set broker.data=FOLDER`.
    #[arg(long, value_name = "FOLDER", global = true)]
    pub data: Option<String>,

    /// Processes and instances to begin with; the same as `--set broker.seed=PATH`.
    #[arg(long, value_name = "FILE|FOLDER")]
    pub seed: Option<String>,

    /// The same as the command `check`.
    #[arg(long, hide = true)]
    pub check_config: bool,

    /// Prints the configuration in force, the source of each value beside it, and exits.
    #[arg(long)]
    pub print_config: bool,

    /// Prints every configuration key with its default and description, and exits.
    #[arg(long)]
    pub print_defaults: bool,

    /// What to do instead of serving.
    #[command(subcommand)]
    pub task: Option<Task>,
}

/// What the binary does besides serving.
#[derive(Debug, Subcommand)]
pub enum Task {
    /// Checks the configuration, or with files what a deployment of them would be refused for.
    ///
    /// Of the configuration it prints what is wrong and what has no effect; of processes, decisions and
    /// forms where the embedded broker would refuse them.
    Check {
        /// Processes, decisions and forms.
        files: Vec<PathBuf>,
        /// Fail on warnings, too.
        #[arg(long)]
        strict: bool,
    },
    /// Deploys processes, decisions and forms; with --watch again and again.
    Deploy(DeployArguments),
    /// Starts a process and prints the key of the instance.
    Start(StartArguments),
    /// Takes jobs and prints each as a line of JSON, or completes them.
    Jobs(JobsArguments),
    /// Publishes a message.
    Publish(PublishArguments),
    /// Lets an incident go on, after the job got new retries.
    Resolve(ResolveArguments),
    /// Tells what happens at an embedded broker, as it happens.
    Events(EventsArguments),
    /// Shows the brokers and partitions that a gateway, ours or a JVM one, knows.
    Status(StatusArguments),
    /// Asks the gateway of this configuration on this machine whether it is ready; for containers.
    Health(HealthArguments),
    /// Reads a password from standard input and prints what `authentication.users` needs of it.
    HashPassword,
    /// Turns a JVM gateway's YAML file into a config.toml, on standard output.
    Convert {
        /// The file, for example application.yaml; `-` reads standard input.
        file: PathBuf,
    },
}

/// Of `beegate health`.
#[derive(Args, Debug)]
#[command(after_help = "Exit codes: 0 it answers 200 (with monitoring.tls: it listens), 1 not so.")]
pub struct HealthArguments {
    /// What to ask for on the monitoring port.
    #[arg(long, default_value = "/actuator/health/readiness")]
    pub path: String,

    /// How long connecting may take, and then the answer.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = duration::parse)]
    pub timeout: Duration,
}

/// Which gateway is asked, and how.
#[derive(Args, Clone, Debug)]
pub struct GatewayArguments {
    /// Host and port of the gateway's gRPC.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:26500")]
    pub address: String,

    /// Connect with TLS.
    #[arg(long)]
    pub tls: bool,

    /// File with the certificates (PEM) of the authorities to trust, instead of the system's.
    #[arg(long, value_name = "FILE", requires = "tls")]
    pub ca_file: Option<PathBuf>,

    /// File with the token to prove who asks.
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,

    /// How long the answer may take.
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = duration::parse)]
    pub timeout: Duration,
}

/// Of `beegate deploy`.
#[derive(Args, Debug)]
pub struct DeployArguments {
    /// Processes, decisions and forms; of a folder all that it holds.
    #[arg(required = true)]
    pub files: Vec<PathBuf>,

    /// Goes on, and deploys what changes.
    #[arg(long)]
    pub watch: bool,

    /// The tenant.
    #[arg(long, value_name = "ID", default_value = "")]
    pub tenant: String,

    #[command(flatten)]
    #[allow(missing_docs, reason = "its members say it")]
    pub gateway: GatewayArguments,
}

/// Of `beegate start`.
#[derive(Args, Debug)]
pub struct StartArguments {
    /// Id of the process.
    pub process: String,

    /// A JSON object, or @FILE with one.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    pub variables: String,

    /// Its version [default: the latest].
    #[arg(long = "process-version", value_name = "NUMBER")]
    pub version: Option<i32>,

    /// Waits for the end and prints the variables.
    #[arg(long)]
    pub wait: bool,

    /// The tenant.
    #[arg(long, value_name = "ID", default_value = "")]
    pub tenant: String,

    #[command(flatten)]
    #[allow(missing_docs, reason = "its members say it")]
    pub gateway: GatewayArguments,
}

/// Of `beegate jobs`.
#[derive(Args, Debug)]
pub struct JobsArguments {
    /// Their type.
    pub job_type: String,

    /// How many at most.
    #[arg(long, value_name = "NUMBER", default_value_t = 10)]
    pub max: i32,

    /// Completes each, with these variables: a JSON object, or @FILE with one.
    #[arg(long, value_name = "JSON")]
    pub complete: Option<String>,

    /// How long they are taken for, so that no worker gets them.
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = duration::parse)]
    pub hold: Duration,

    #[command(flatten)]
    #[allow(missing_docs, reason = "its members say it")]
    pub gateway: GatewayArguments,
}

/// Of `beegate publish`.
#[derive(Args, Debug)]
pub struct PublishArguments {
    /// Name of the message.
    pub name: String,

    /// Its correlation key.
    #[arg(long, value_name = "KEY", default_value = "")]
    pub key: String,

    /// A JSON object, or @FILE with one.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    pub variables: String,

    /// How long it waits for somebody who wants it.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = duration::parse)]
    pub ttl: Duration,

    /// The tenant.
    #[arg(long, value_name = "ID", default_value = "")]
    pub tenant: String,

    #[command(flatten)]
    #[allow(missing_docs, reason = "its members say it")]
    pub gateway: GatewayArguments,
}

/// Of `beegate resolve`.
#[derive(Args, Debug)]
pub struct ResolveArguments {
    /// Key of the incident.
    pub incident: i64,

    /// Key of its job, which gets `--retries` first.
    #[arg(long, value_name = "KEY")]
    pub job: Option<i64>,

    /// How often the job may be tried again.
    #[arg(long, value_name = "NUMBER", default_value_t = 1, requires = "job")]
    pub retries: i32,

    #[command(flatten)]
    #[allow(missing_docs, reason = "its members say it")]
    pub gateway: GatewayArguments,
}

/// Of `beegate events`.
#[derive(Args, Debug, Default)]
pub struct EventsArguments {
    /// Only of processes with this id; can be given several times, as all of these.
    #[arg(long, value_name = "ID")]
    pub process: Vec<String>,

    /// Only of the process instance with this key.
    #[arg(long, value_name = "KEY")]
    pub instance: Vec<i64>,

    /// Only about these: job, incident, variable, user-task, process-instance and so on.
    #[arg(long, value_name = "TYPE")]
    pub about: Vec<String>,

    /// The records as lines of JSON, as exporters give them.
    #[arg(long)]
    pub json: bool,

    /// Host and port of the gateway's admin port.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:9601")]
    pub address: String,

    /// File with `admin.token`, if there is one.
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
}

/// Of `beegate status`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 every partition has a healthy leader (--fleet: every gateway serves), 1 not\n\
                  so, 2 no answer."
)]
pub struct StatusArguments {
    #[command(flatten)]
    #[allow(missing_docs, reason = "its members say it")]
    pub gateway: GatewayArguments,

    /// The gateways that know of each other and which is best for which partition, instead of brokers.
    #[arg(long)]
    pub fleet: bool,

    /// JSON instead of tables.
    #[arg(long)]
    pub json: bool,
}

fn key_and_value(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("is not KEY=VALUE")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

impl Arguments {
    /// Reads the file and the environment and merges them with these arguments.
    ///
    /// # Errors
    /// A [`ConfigError`]; the rules between keys are not checked here.
    pub fn load(&self) -> Result<Loaded, ConfigError> {
        let environment: Vec<_> = std::env::vars_os()
            .filter_map(|(name, text)| Some((name.into_string().ok()?, text)))
            .map(|(name, text)| (name, text.to_string_lossy().into_owned()))
            .collect();
        let jvm_files = jvm_files(&environment)?;
        let (file, unread) = match self.file() {
            // Whoever starts beegate somewhere may not know what lies there.
            Err(error) if self.config.is_none() => (None, Some(error)),
            file => (file?, None),
        };
        let data = self.data.iter().map(|folder| ("broker.data".to_owned(), folder.clone()));
        let seed = self.seed.iter().map(|path| ("broker.seed".to_owned(), path.clone()));
        let command_line = self.set.iter().cloned().chain(data).chain(seed).collect();
        let layers = Layers { jvm_files, file, environment, command_line };
        let mut loaded = layers.load()?;
        if let Some(error) = unread {
            let warning = "the file is passed over, for nobody named it with --config";
            loaded.warnings.insert(0, format!("{error}: {warning}"));
        }
        Ok(loaded)
    }

    /// The file that is read, whether it exists or not.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.config.clone().unwrap_or_else(|| PathBuf::from(DEFAULT_FILE))
    }

    fn file(&self) -> Result<Option<(String, String)>, ConfigError> {
        read(&self.path(), self.config.is_none())
    }
}

/// The files that a JVM gateway in this environment would read.
fn jvm_files(environment: &[(String, String)]) -> Result<Vec<(String, String)>, ConfigError> {
    let locations = jvm::files::locations(environment)?;
    let read =
        |location: &jvm::files::Location| read(&location.path, location.optional).transpose();
    locations.iter().filter_map(read).collect()
}

/// Name and text of a file.
fn read(path: &Path, optional: bool) -> Result<Option<(String, String)>, ConfigError> {
    let name = path.display().to_string();
    match encoding::read(path) {
        Ok(text) => Ok(Some((name, text))),
        Err(e) if optional && e.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(ConfigError::Unreadable { name, cause: e.to_string() }),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn arguments_are_consistent_and_help_names_every_command() {
        Arguments::command().debug_assert();
        let help = Arguments::command().render_help().to_string();
        let commands = [
            "check",
            "deploy",
            "start",
            "jobs",
            "publish",
            "resolve",
            "events",
            "status",
            "health",
            "convert",
            "hash-password",
        ];
        for word in commands.into_iter().chain(["--config", "--set", "Examples:"]) {
            assert!(help.contains(word), "{word} in {help}");
        }
        assert!(help.lines().all(|line| line.chars().count() <= 120), "{help}");
    }

    #[test]
    fn a_file_that_cannot_be_read_ends_the_start_only_if_it_was_named() {
        let folder = tempfile::tempdir().expect("a folder");
        let named = folder.path().join("gate.toml");
        std::fs::create_dir(&named).expect("a folder where a file should be");
        let line = ["beegate".as_ref(), "--config".as_ref(), named.as_os_str()];
        let arguments = Arguments::try_parse_from(line).expect("understood");
        let error = arguments.load().expect_err("cannot be read").to_string();
        assert!(error.contains("gate.toml"), "{error}");
        assert!(matches!(read(&named, true), Err(ConfigError::Unreadable { .. })));
    }

    #[test]
    fn what_is_common_may_stand_before_and_after_the_command() {
        for line in [["beegate", "--config", "a", "check"], ["beegate", "check", "--config", "a"]] {
            let arguments = Arguments::try_parse_from(line).expect("understood");
            assert_eq!(arguments.path(), PathBuf::from("a"));
            let Some(Task::Check { strict: false, files }) = arguments.task else {
                panic!("another task")
            };
            assert!(files.is_empty());
        }
        let kept = Arguments::try_parse_from(["beegate", "--data", "here"]).expect("understood");
        let loaded = kept.load().expect("a configuration");
        assert_eq!(loaded.config.broker.data, "here");
        let status = ["beegate", "status", "--timeout", "250ms", "--tls"];
        let arguments = Arguments::try_parse_from(status).expect("understood");
        let Some(Task::Status(status)) = arguments.task else { panic!("another task") };
        assert_eq!(
            (status.gateway.timeout, status.gateway.tls),
            (Duration::from_millis(250), true)
        );
    }
}
