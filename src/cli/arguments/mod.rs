//! The command line: the list of commands, and the options of serving. Doc comments here are the
//! text of `--help`.

mod example;
mod help;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use clap_complete::Shell;

use crate::commands::listing::Listing;
use crate::commands::{
    broadcast, callers, check, clock, convert, decisions, definitions, deploy, dev, doctor,
    evaluate, events, fault, health, incidents, instances, job_types, jobs, password, publish,
    resolve, run, start, status, tasks, timers, verify, workers,
};
use crate::error::CallError;
use crate::output::print;
use crate::setting::key_and_value;
use beegate_config::{ConfigError, Loader, Preset};

const ABOUT: &str = "A gateway for Zeebe: gRPC and REST in front of the brokers, with an embedded \
                     broker for development";

const AFTER: &str = "\
For development, start with `beegate dev`. `beegate help connection` lists the options for addresses, TLS
and credentials.

Without a command, beegate serves until SIGTERM or SIGINT. Without a configuration, it runs an in-memory
embedded broker: gRPC on 26500, REST on 8080, monitoring on 9600, admin on 127.0.0.1:9601.

Configuration keys come from the file, the JVM gateway's environment variables, BEEGATE_<TABLE>_<KEY> and
--set; later sources win. --print-config shows every key with its value and source.

Examples:
  beegate dev --watch models/ --data ./data
  beegate dev --brokers 3 --gateways 2
  beegate run order.bpmn --variables '{\"orderId\": 7, \"amount\": 20}'
  beegate test
  beegate test -- mvn test
  beegate instances list --process order
  beegate check models/
  beegate --set cluster.initial_contact_points=zeebe-0:26502 --set rest.reads_from=http://zeebe-0:8080
  beegate check --config /etc/beegate/config.toml
  beegate status --address gateway:26500
  beegate verify --address gateway:26500 --user demo --password-file password.txt
  beegate convert application.yaml --set rest.reads_from=http://zeebe-0:8080 > config.toml

Exit codes: 0 success, 1 failure, 2 invalid arguments or a failed call, 78 invalid configuration.";

/// A gateway for Zeebe, with an embedded broker.
#[derive(Debug, Parser)]
#[command(name = "beegate", version, about = ABOUT, after_help = AFTER)]
pub struct Arguments {
    /// Configuration file [default: `config.toml` in the working directory, if it exists].
    #[arg(long, value_name = "FILE", global = true, help_heading = "Configuration")]
    pub config: Option<PathBuf>,

    /// Sets a configuration key, overriding the file and the environment.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_and_value, global = true)]
    #[arg(help_heading = "Configuration")]
    pub set: Vec<(String, String)>,

    /// Data directory of the embedded broker; short for `--set broker.data=FOLDER`.
    #[arg(long, value_name = "FOLDER", global = true, help_heading = "Configuration")]
    pub data: Option<String>,

    /// Shifts every port by ten times N; short for `--set port_offset=N`.
    #[arg(long, value_name = "N", global = true, allow_negative_numbers = true)]
    #[arg(help_heading = "Configuration")]
    pub port_offset: Option<i64>,

    /// Processes and instances to load at startup; short for `--set broker.seed=PATH`.
    #[arg(long, value_name = "FILE|FOLDER")]
    pub seed: Option<String>,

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

/// The commands.
#[derive(Debug, Subcommand)]
#[allow(clippy::large_enum_variant, reason = "a process has only one")]
pub enum Task {
    /// Runs the embedded broker for development: on loopback, with a banner and a quiet log.
    Dev(dev::DevArguments),
    /// Kills, stops, freezes or starts a process of `dev --brokers N`, or moves a leader.
    Fault(fault::FaultArguments),
    /// Prints a small process to try things with, or writes a project with its tests.
    Example {
        /// Writes the process and its test cases into this folder.
        folder: Option<PathBuf>,
    },
    /// Deploys a process, starts an instance and follows it to its end.
    Run(run::RunArguments),
    /// Runs a project's process tests on a broker of their own, and reports their coverage.
    ///
    /// Without a COMMAND it runs the JSON test cases of Camunda Process Test, and explains each
    /// failure. With one, as in `beegate test -- mvn test`, it runs that against the broker.
    #[cfg(feature = "broker")]
    Test(crate::commands::test::TestArguments),
    /// Not in this build: it needs the embedded broker.
    #[cfg(not(feature = "broker"))]
    Test {
        /// Ignored.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
        arguments: Vec<String>,
    },
    /// Validates the configuration, or the given models.
    ///
    /// For the configuration it prints errors and settings that have no effect. For processes,
    /// decisions and forms it prints why the embedded broker would reject them.
    Check(check::CheckArguments),
    /// Deploys processes, decisions and forms; with --watch, whenever they change.
    Deploy(deploy::DeployArguments),
    /// Starts a process instance and prints its key.
    Start(start::StartArguments),
    /// Lists the deployed processes.
    #[command(alias = "process")]
    Processes(Listing<definitions::ListArguments>),
    /// Lists the deployed decisions, and evaluates one.
    #[command(alias = "decision")]
    Decisions(decisions::DecisionsArguments),
    /// Lists, describes, changes, migrates and cancels process instances.
    #[command(alias = "instance", alias = "process-instances")]
    Instances(instances::InstancesArguments),
    /// Lists incidents, one by one or in groups.
    #[command(alias = "incident")]
    Incidents(Listing<incidents::IncidentsArguments>),
    /// Lists and completes user tasks.
    #[command(alias = "task", alias = "user-tasks")]
    Tasks(tasks::TasksArguments),
    /// Lists open jobs, or activates, completes and fails them like a worker.
    Jobs(jobs::JobsArguments),
    /// Lists and fires the timers of an embedded broker.
    #[command(alias = "timer")]
    Timers(timers::TimersArguments),
    /// Publishes a message.
    Publish(publish::PublishArguments),
    /// Broadcasts a signal.
    Broadcast(broadcast::BroadcastArguments),
    /// Resolves incidents, and gives their jobs a retry if they have none.
    Resolve(resolve::ResolveArguments),
    /// Advances the brokers' clock, pins it to a time, or resets it.
    #[command(subcommand)]
    Clock(clock::Action),
    /// Evaluates a FEEL expression.
    Evaluate(evaluate::EvaluateArguments),
    /// Streams the events of an embedded broker.
    Events(events::EventsArguments),
    /// Says what is wrong in a gateway's fleet, and what to do. Exits with 1 if anything is.
    Doctor(doctor::DoctorArguments),
    /// Shows the brokers and partitions behind a gateway (beegate or the JVM gateway).
    Status(status::StatusArguments),
    /// Lists the job types and workers of a gateway's fleet.
    #[command(alias = "worker")]
    Workers(workers::WorkersArguments),
    /// Lists who has called the fleet, with their requests and bytes.
    Callers(callers::CallersArguments),
    /// Pauses, throttles and protects job types for all workers.
    #[command(alias = "job-type")]
    JobTypes(job_types::JobTypesArguments),
    /// Checks that a gateway and its cluster work for a client. Read-only by default.
    Verify(verify::VerifyArguments),
    /// Checks whether the local gateway with this configuration has started; for containers.
    Health(health::HealthArguments),
    /// Reads a password from standard input and prints its hash for `authentication.users`.
    HashPassword,
    /// Converts a JVM gateway's YAML or .properties file and prints it as a config.toml.
    Convert {
        /// The file, for example application.yaml; `-` reads YAML from standard input.
        file: PathBuf,
    },
    /// Prints the completion script for a shell.
    #[command(alias = "completion")]
    Completions {
        /// The shell.
        shell: Shell,
    },
    /// Writes the man pages, one for each command.
    Man {
        /// The folder, for example ~/.local/share/man/man1; it is created if necessary.
        folder: PathBuf,
    },
}

impl Task {
    /// Runs the command. Returns `None` for those that need a valid configuration of the gateway.
    pub fn run(&self, loader: &Loader) -> Option<ExitCode> {
        Some(match self {
            Self::Run(args) => args.gateway.run(loader, (args, loader), run::run),
            Self::Check(args) if !args.files.is_empty() => check::models(args, loader),
            Self::Deploy(args) => args.gateway.run(loader, args, deploy::run),
            Self::Start(args) => args.gateway.run(loader, args, start::run),
            Self::Processes(listing) => definitions::PROCESSES.list(listing.arguments(), loader),
            Self::Decisions(args) => decisions::run(args, loader),
            Self::Instances(args) => instances::run(args, loader),
            Self::Incidents(listing) => {
                let args = listing.arguments();
                args.list.gateway.run(loader, args, incidents::run)
            }
            Self::Tasks(args) => tasks::run(args, loader),
            Self::Timers(args) => timers::run(args, loader),
            Self::Clock(args) => clock::run(args, loader),
            Self::Broadcast(args) => args.gateway.run(loader, args, broadcast::run),
            Self::Evaluate(args) => args.gateway.run(loader, args, evaluate::run),
            Self::Jobs(args) => args.gateway.run(loader, args, jobs::run),
            Self::Publish(args) => args.gateway.run(loader, args, publish::run),
            Self::Resolve(args) => args.gateway.run(loader, args, resolve::run),
            Self::Events(args) => args.admin.run(loader, (args, loader), events::run),
            Self::Doctor(args) => doctor::run(args, loader),
            Self::Status(args) => args.gateway.run(loader, args, status::run),
            Self::Workers(args) => workers::run(args, loader),
            Self::Callers(args) => args.admin.run(loader, (), callers::run),
            Self::JobTypes(args) => args.admin().run(loader, args, job_types::run),
            Self::Verify(args) => args
                .gateway()
                .run(loader, (), async |(), client| verify::run(args, client, loader).await),
            #[cfg(feature = "broker")]
            Self::Test(args) => crate::commands::test::run(args, loader),
            #[cfg(not(feature = "broker"))]
            Self::Test { .. } => {
                crate::output::warn(crate::features::needs_broker("`beegate test`"));
                ExitCode::from(crate::error::BAD_CONFIGURATION)
            }
            Self::Example { folder } => example::run(folder.as_deref()),
            Self::Fault(args) => fault::run(args, loader),
            Self::HashPassword => password::run(),
            Self::Convert { file } => convert::run(file, &loader.overrides),
            Self::Completions { shell } => completions(*shell),
            Self::Man { folder } => man_pages(folder),
            Self::Dev(_) | Self::Check(_) | Self::Health(_) => return None,
        })
    }
}

fn completions(shell: Shell) -> ExitCode {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Arguments::command(), "beegate", &mut script);
    print(String::from_utf8_lossy(&script));
    ExitCode::SUCCESS
}

fn man_pages(folder: &Path) -> ExitCode {
    let written = std::fs::create_dir_all(folder)
        .and_then(|()| clap_mangen::generate_to(Arguments::command(), folder));
    written.map_or_else(|error| CallError::file(folder, error).report(), |()| ExitCode::SUCCESS)
}

/// Every `--set` of a valid command line. clap keeps only those after the last command with any.
fn settings(arguments: &[OsString]) -> Vec<(String, String)> {
    let mut words = arguments.iter().filter_map(|word| word.to_str());
    let mut settings = Vec::new();
    while let Some(word) = words.next().filter(|word| *word != "--") {
        let setting = if word == "--set" { words.next() } else { word.strip_prefix("--set=") };
        settings.extend(setting.and_then(|setting| key_and_value(setting).ok()));
    }
    settings
}

impl Arguments {
    /// Parses the command line of a beegate with this version.
    ///
    /// # Errors
    /// The arguments are invalid, or ask for the help or the version.
    pub fn read(mut arguments: Vec<OsString>, version: &'static str) -> Result<Self, clap::Error> {
        if let Some(first) = arguments.get_mut(1).filter(|first| *first == "version") {
            *first = "--version".into();
        }
        let mut command = help::arranged(Self::command().version(version));
        let matches = command.try_get_matches_from_mut(&arguments)?;
        let parsed =
            Self::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?;
        Ok(Self { set: settings(&arguments), ..parsed })
    }

    /// The arguments of `beegate dev`, if that is the command.
    pub fn dev(&self) -> Option<&dev::DevArguments> {
        match &self.task {
            Some(Task::Dev(dev)) => Some(dev),
            _ => None,
        }
    }

    /// For `beegate dev`, adds the settings of its project's release.
    ///
    /// # Errors
    /// A release is named but unusable, or the watched projects disagree.
    pub fn follow_project(&mut self) -> Result<(), ConfigError> {
        if let Some(dev) = self.dev()
            && self.config.is_none()
        {
            let settings = dev.project_settings(&self.loader())?;
            self.set.extend(settings);
        }
        Ok(())
    }

    /// Loads the configuration that these arguments describe.
    pub fn loader(&self) -> Loader {
        let camunda = match &self.task {
            Some(Task::Dev(dev)) => dev.camunda.clone(),
            Some(Task::Check(check)) => check.camunda.clone(),
            #[cfg(feature = "broker")]
            Some(Task::Test(test)) => test.camunda.clone(),
            _ => None,
        };
        let search_lag = match &self.task {
            Some(Task::Dev(dev)) => dev.search_lag.clone(),
            #[cfg(feature = "broker")]
            Some(Task::Test(test)) => test.search_lag.clone(),
            _ => None,
        };
        let short = [
            ("broker.camunda_version", camunda),
            ("broker.search_lag", search_lag),
            ("broker.partitions", self.dev().and_then(|dev| dev.partitions).map(|n| n.to_string())),
            ("broker.data", self.data.clone()),
            ("broker.seed", self.dev().and_then(|dev| dev.seed.clone()).or(self.seed.clone())),
            ("port_offset", self.port_offset.map(|offset| offset.to_string())),
        ];
        let short = short.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
        let overrides = self.set.iter().cloned().chain(short).collect();
        let preset = self.dev().map_or_else(Preset::default, dev::DevArguments::preset);
        Loader { file: self.config.clone(), overrides, preset }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(line: &str) -> String {
        let arguments = line.split(' ').map(OsString::from).collect();
        Arguments::read(arguments, "1.2.3").expect_err("no command runs").to_string()
    }

    #[test]
    fn connection_options_are_shown_once() {
        let topic = output("beegate help connection");
        for command in ["start", "instances describe", "tasks list"] {
            let help = output(&format!("beegate {command} --help"));
            assert!(help.contains("--json") && help.contains("beegate help connection"), "{help}");
            for option in ["--rest-address <", "--client-id <", "--port-offset <"] {
                assert!(!help.contains(option) && topic.contains(option), "{option}: {help}");
            }
        }
        assert!(output("beegate dev --help").contains("--data <"));
        assert!(output("beegate run --help").contains("How long to follow"));
        assert_eq!(output("beegate version"), "beegate 1.2.3\n");
    }

    #[test]
    fn help_and_manual_name_every_command() {
        let command = Arguments::command();
        help::arranged(command.clone()).debug_assert();
        let help = output("beegate --help");
        let manual = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/cli.md");
        let manual = std::fs::read_to_string(manual).expect("the manual");
        for name in command.get_subcommands().map(clap::Command::get_name) {
            assert!(help.contains(&format!("\n  {name}  ")), "{name} in {help}");
            assert!(manual.contains(&format!("`beegate {name}")), "{name}");
        }
        assert!(help.lines().all(|line| line.chars().count() <= 120), "{help}");
    }

    #[test]
    fn global_options_work_before_and_after_the_command() {
        for line in
            ["--config a check", "check --config a", "--config a tasks", "tasks ls --config a"]
        {
            let words = ["beegate"].into_iter().chain(line.split(' ')).map(OsString::from);
            let arguments = Arguments::read(words.collect(), "1").expect("valid");
            assert_eq!(arguments.loader().path(), PathBuf::from("a"), "{line}");
            assert!(arguments.task.is_some());
        }
        let data = Arguments::try_parse_from(["beegate", "--data", "here"]).expect("valid");
        assert_eq!(data.loader().load().expect("a configuration").config.broker.data, "here");
    }

    #[test]
    fn settings_of_all_levels_apply_in_order() {
        for line in [
            "--set a=1 dev --set=b=2",
            "--set=a=1 tasks ls --set b=2",
            "--set a=1 test --set b=2 -- helm --set c=3",
        ] {
            let words = ["beegate"].into_iter().chain(line.split(' ')).map(OsString::from);
            let set = Arguments::read(words.collect(), "1").expect("valid").set;
            assert_eq!(set, [("a".into(), "1".into()), ("b".into(), "2".into())], "{line}");
        }
    }

    #[test]
    fn credentials_must_be_of_one_kind() {
        let parses = |line: &str| Arguments::try_parse_from(line.split(' ')).is_ok();
        assert!(parses("beegate status --timeout 250ms --tls --user a"));
        assert!(parses("beegate verify --client-id a --token-url http://localhost/token"));
        assert!(!parses("beegate verify --user a --token-file b"));
    }
}
