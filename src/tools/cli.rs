//! The command line. Doc comments here are the text of `--help`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};

use beegate_config::{Loader, parse_duration};

const ABOUT: &str = "A gateway for Zeebe: gRPC and REST in front of the brokers, with an embedded \
                     broker for development";

const AFTER: &str = "\
Without a command, beegate serves until SIGTERM or SIGINT. Without a configuration, it runs an in-memory
embedded broker for development: gRPC on 26500, REST on 8080, monitoring on 9600, admin on 127.0.0.1:9601.

Configuration keys come from the file, the JVM gateway's environment variables, BEEGATE_<TABLE>_<KEY> and
--set; later sources win. --print-config shows every key with its value and source.

Examples:
  beegate --data ./data
  beegate --set cluster.initial_contact_points=zeebe-0:26502,zeebe-1:26502
  beegate check --config /etc/beegate/config.toml
  beegate check order.bpmn price.dmn
  beegate deploy --watch models/
  beegate events --process order
  beegate start order --variables '{\"orderId\": 7}'
  beegate status --address gateway:26500
  beegate verify --address gateway:26500 --user demo --password-file password.txt
  beegate convert application.yaml > config.toml
  beegate hash-password < password.txt

Exit codes: 0 success, 1 failure, 2 invalid arguments or a failed call, 78 invalid configuration.";

/// A gateway for Zeebe, with an embedded broker.
#[derive(Debug, Parser)]
#[command(name = "beegate", version, about = ABOUT, after_help = AFTER)]
pub struct Arguments {
    /// Configuration file [default: `config.toml` in the working directory, if it exists].
    #[arg(long, value_name = "FILE", global = true)]
    pub config: Option<PathBuf>,

    /// Sets a configuration key, overriding the file and the environment.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_and_value, global = true)]
    pub set: Vec<(String, String)>,

    /// Data directory of the embedded broker; short for `--set broker.data=FOLDER`.
    #[arg(long, value_name = "FOLDER", global = true)]
    pub data: Option<String>,

    /// Processes and instances to load at startup; short for `--set broker.seed=PATH`.
    #[arg(long, value_name = "FILE|FOLDER")]
    pub seed: Option<String>,

    /// Alias of the `check` command.
    #[arg(long, hide = true)]
    pub check_config: bool,

    /// Prints the effective configuration with the source of each value, and exits.
    #[arg(long)]
    pub print_config: bool,

    /// Prints every configuration key with its default and description, and exits.
    #[arg(long)]
    pub print_defaults: bool,

    /// The command to run instead of serving.
    #[command(subcommand)]
    pub task: Option<Task>,
}

/// The commands other than serving.
#[derive(Debug, Subcommand)]
pub enum Task {
    /// Validates the configuration, or the given model files.
    ///
    /// For the configuration it prints errors and settings that have no effect. For processes,
    /// decisions and forms it prints why the embedded broker would reject them.
    Check {
        /// Processes, decisions and forms.
        files: Vec<PathBuf>,
        /// Fails on warnings too.
        #[arg(long)]
        strict: bool,
    },
    /// Deploys processes, decisions and forms; with --watch, whenever they change.
    Deploy(DeployArguments),
    /// Starts a process instance and prints its key.
    Start(StartArguments),
    /// Activates jobs and prints each as a line of JSON; optionally completes them.
    Jobs(JobsArguments),
    /// Publishes a message.
    Publish(PublishArguments),
    /// Resolves an incident. With --job, sets that job's retries first.
    Resolve(ResolveArguments),
    /// Streams the events of an embedded broker.
    Events(EventsArguments),
    /// Shows the brokers and partitions behind a gateway (beegate or the JVM gateway).
    Status(StatusArguments),
    /// Checks that a gateway and its cluster work for a client. Read-only by default.
    Verify(VerifyArguments),
    /// Checks whether the local gateway with this configuration is ready; for containers.
    Health(HealthArguments),
    /// Reads a password from standard input and prints its hash for `authentication.users`.
    HashPassword,
    /// Converts a JVM gateway's YAML file and prints it as a config.toml.
    Convert {
        /// The file, for example application.yaml; `-` reads standard input.
        file: PathBuf,
    },
}

/// Arguments of `beegate health`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if the status is 200 (with monitoring.tls: if the port is open), otherwise 1."
)]
pub struct HealthArguments {
    /// The path to request on the monitoring port.
    #[arg(long, default_value = "/actuator/health/readiness")]
    pub(crate) path: String,

    /// Timeout for connecting, and again for the response.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_duration)]
    pub(crate) timeout: Duration,
}

/// How to reach a gateway.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Connection")]
pub(crate) struct GatewayArguments {
    /// The gateway's gRPC address.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:26500")]
    pub(crate) address: String,

    /// Connects with TLS.
    #[arg(long)]
    pub(crate) tls: bool,

    /// Certificate authorities (PEM) to trust instead of the system's.
    #[arg(long, value_name = "FILE", requires = "tls")]
    pub(crate) ca_file: Option<PathBuf>,

    /// Timeout for a call.
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = parse_duration)]
    pub(crate) timeout: Duration,

    #[command(flatten)]
    pub(crate) credentials: CredentialArguments,
}

/// The caller's credentials.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Credentials")]
pub(crate) struct CredentialArguments {
    /// File with a bearer token.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["user", "client_id"])]
    pub(crate) token_file: Option<PathBuf>,

    /// User name for Basic authentication.
    #[arg(long, value_name = "NAME", conflicts_with = "client_id")]
    pub(crate) user: Option<String>,

    /// File with the user's password [default: $CAMUNDA_BASIC_AUTH_PASSWORD].
    #[arg(long, value_name = "FILE", requires = "user")]
    pub(crate) password_file: Option<PathBuf>,

    /// OAuth client id, for the client credentials grant.
    #[arg(long, value_name = "ID", requires = "token_url")]
    pub(crate) client_id: Option<String>,

    /// File with the client's secret [default: $CAMUNDA_CLIENT_SECRET].
    #[arg(long, value_name = "FILE", requires = "client_id")]
    pub(crate) client_secret_file: Option<PathBuf>,

    /// The identity provider's token endpoint.
    #[arg(long, value_name = "URL", requires = "client_id")]
    pub(crate) token_url: Option<String>,

    /// Audience to request.
    #[arg(long, requires = "client_id")]
    pub(crate) audience: Option<String>,

    /// Scope to request.
    #[arg(long, requires = "client_id")]
    pub(crate) scope: Option<String>,

    /// Certificate authorities (PEM) to trust for the token endpoint instead of the system's.
    #[arg(long, value_name = "FILE", requires = "client_id")]
    pub(crate) token_ca_file: Option<PathBuf>,
}

/// Arguments of `beegate deploy`.
#[derive(Args, Debug)]
pub struct DeployArguments {
    /// Processes, decisions and forms, or directories that contain them.
    #[arg(required = true)]
    pub(crate) files: Vec<PathBuf>,

    /// Keeps running and deploys files when they change.
    #[arg(long)]
    pub(crate) watch: bool,

    /// The tenant.
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) tenant: String,

    #[command(flatten)]
    pub(crate) gateway: GatewayArguments,
}

/// Arguments of `beegate start`.
#[derive(Args, Debug)]
pub struct StartArguments {
    /// The process id.
    pub(crate) process: String,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    pub(crate) variables: String,

    /// The process version [default: the latest].
    #[arg(long = "process-version", value_name = "NUMBER")]
    pub(crate) version: Option<i32>,

    /// Waits for the instance to complete and prints its variables.
    #[arg(long)]
    pub(crate) wait: bool,

    /// The tenant.
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) tenant: String,

    #[command(flatten)]
    pub(crate) gateway: GatewayArguments,
}

/// Arguments of `beegate jobs`.
#[derive(Args, Debug)]
pub struct JobsArguments {
    /// The job type.
    pub(crate) job_type: String,

    /// The maximum number of jobs to activate.
    #[arg(long, value_name = "NUMBER", default_value_t = 10)]
    pub(crate) max: i32,

    /// Completes each job with these variables: a JSON object, or @FILE.
    #[arg(long, value_name = "JSON")]
    pub(crate) complete: Option<String>,

    /// The job timeout: how long other workers cannot activate the jobs.
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = parse_duration)]
    pub(crate) hold: Duration,

    #[command(flatten)]
    pub(crate) gateway: GatewayArguments,
}

/// Arguments of `beegate publish`.
#[derive(Args, Debug)]
pub struct PublishArguments {
    /// The message name.
    pub(crate) name: String,

    /// The correlation key.
    #[arg(long, value_name = "KEY", default_value = "")]
    pub(crate) key: String,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    pub(crate) variables: String,

    /// How long the message is buffered for correlation.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = parse_duration)]
    pub(crate) ttl: Duration,

    /// The tenant.
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) tenant: String,

    #[command(flatten)]
    pub(crate) gateway: GatewayArguments,
}

/// Arguments of `beegate resolve`.
#[derive(Args, Debug)]
pub struct ResolveArguments {
    /// The incident key.
    pub(crate) incident: i64,

    /// The key of the incident's job, whose retries are set first.
    #[arg(long, value_name = "KEY")]
    pub(crate) job: Option<i64>,

    /// The job's new number of retries.
    #[arg(long, value_name = "NUMBER", default_value_t = 1, requires = "job")]
    pub(crate) retries: i32,

    #[command(flatten)]
    pub(crate) gateway: GatewayArguments,
}

/// Arguments of `beegate events`.
#[derive(Args, Debug, Default)]
pub struct EventsArguments {
    /// Only events of this process id. Each filter can be repeated.
    #[arg(long, value_name = "ID")]
    pub(crate) process: Vec<String>,

    /// Only events of this process instance.
    #[arg(long, value_name = "KEY")]
    pub(crate) instance: Vec<i64>,

    /// Only this value type: job, incident, variable, user-task, process-instance and so on.
    #[arg(long, value_name = "TYPE")]
    pub(crate) about: Vec<String>,

    /// Prints the records as JSON lines, in the exporters' format.
    #[arg(long)]
    pub(crate) json: bool,

    /// The gateway's admin address.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:9601")]
    pub(crate) address: String,

    /// File with the gateway's `admin.token`, if it has one.
    #[arg(long, value_name = "FILE")]
    pub(crate) token_file: Option<PathBuf>,
}

/// Arguments of `beegate status`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if every partition has a healthy leader (--fleet: no gateway is draining), 1 if not,\n\
                  2 if the call failed."
)]
pub struct StatusArguments {
    /// Shows the gateways of the fleet and the best one for each partition, instead of brokers.
    #[arg(long)]
    pub(crate) fleet: bool,

    /// Prints JSON instead of tables.
    #[arg(long)]
    pub(crate) json: bool,

    #[command(flatten)]
    pub(crate) gateway: GatewayArguments,
}

/// Arguments of `beegate verify`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if no check failed, 1 if a check failed, 2 if the gateway was not reached."
)]
pub struct VerifyArguments {
    /// The gateway's REST address, with its base path [default: port 8080 on the host of --address].
    #[arg(long, value_name = "URL")]
    pub(crate) rest_address: Option<String>,

    /// Also deploys and runs a small process and stores a document, then deletes both.
    #[arg(long)]
    pub(crate) run_process: bool,

    /// How long --run-process waits for instances, jobs and messages at each step.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = parse_duration)]
    pub(crate) wait: Duration,

    /// The tenant for --run-process.
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) tenant: String,

    /// The physical tenant to check, instead of the default one.
    #[arg(long, value_name = "ID")]
    pub(crate) physical_tenant: Option<String>,

    /// Prints one JSON document instead of lines.
    #[arg(long)]
    pub(crate) json: bool,

    #[command(flatten)]
    pub(crate) gateway: GatewayArguments,
}

fn key_and_value(argument: &str) -> Result<(String, String), String> {
    let (key, value) = argument.split_once('=').ok_or("is not KEY=VALUE")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

impl Arguments {
    /// Loads the configuration that these arguments describe.
    #[must_use]
    pub fn loader(&self) -> Loader {
        let data = self.data.iter().map(|folder| ("broker.data".to_owned(), folder.clone()));
        let seed = self.seed.iter().map(|path| ("broker.seed".to_owned(), path.clone()));
        let overrides = self.set.iter().cloned().chain(data).chain(seed).collect();
        Loader { file: self.config.clone(), overrides }
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn help_and_manual_name_every_command() {
        let mut command = Arguments::command();
        command.clone().debug_assert();
        let help = command.render_help().to_string();
        let manual = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/cli.md");
        let manual = std::fs::read_to_string(manual).expect("the manual");
        for name in command.get_subcommands().map(clap::Command::get_name) {
            assert!(help.contains(name), "{name} in {help}");
            assert!(name == "help" || manual.contains(&format!("`beegate {name}")), "{name}");
        }
        assert!(help.lines().all(|line| line.chars().count() <= 120), "{help}");
    }

    #[test]
    fn global_options_work_before_and_after_the_command() {
        for line in [["beegate", "--config", "a", "check"], ["beegate", "check", "--config", "a"]] {
            let arguments = Arguments::try_parse_from(line).expect("valid");
            assert_eq!(arguments.loader().path(), PathBuf::from("a"));
            assert!(matches!(arguments.task, Some(Task::Check { strict: false, .. })));
        }
        let data = Arguments::try_parse_from(["beegate", "--data", "here"]).expect("valid");
        assert_eq!(data.loader().load().expect("a configuration").config.broker.data, "here");
    }

    #[test]
    fn credentials_must_be_of_one_kind_and_complete() {
        let parses = |line: &str| Arguments::try_parse_from(line.split(' ')).is_ok();
        assert!(parses("beegate status --timeout 250ms --tls --user a"));
        assert!(parses("beegate verify --client-id a --token-url http://localhost/token"));
        assert!(!parses("beegate verify --client-id a"));
        assert!(!parses("beegate verify --user a --token-file b"));
    }
}
