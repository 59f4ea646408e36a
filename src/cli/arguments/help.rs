//! The layout of `--help`: commands in groups, and the connection options in a topic of their own.
//! Man pages and completions list everything, and do not use it.

use clap::{Arg, Args as _, Command};

use crate::client::GatewayOptions;

const GROUPS: [(&str, &[&str]); 5] = [
    ("Develop", &["dev", "example", "check", "deploy", "run", "test", "evaluate", "fault"]),
    (
        "Inspect and repair",
        &["processes", "decisions", "instances", "incidents", "resolve", "events"],
    ),
    ("Drive instances", &["start", "jobs", "tasks", "publish", "broadcast", "timers", "clock"]),
    ("Operate", &["doctor", "status", "workers", "callers", "job-types", "verify", "health"]),
    ("Set up", &["convert", "hash-password", "completions", "man"]),
];

/// The headings of the options that the topic has.
const HEADINGS: [&str; 2] = ["Connection", "Credentials"];

const TOPIC: &str = "The options of every command that calls a gateway.\n\n\
    The addresses come from the first of these that has one: the options, the environment variables \
    of\nCamunda's clients, the configuration.\n`doctor`, `events`, `workers`, `callers` and `job-types` call the admin port.";

const POINTER: &str =
    "For --address, --timeout, TLS and credentials, see `beegate help connection`.";

/// Arranges the help of the root command and of those below it.
pub(crate) fn arranged(root: Command) -> Command {
    let globals: Vec<Arg> = root.get_arguments().filter(|it| it.is_global_set()).cloned().collect();
    let hidden: Vec<Arg> = globals.iter().map(|global| global.clone().hide(true)).collect();
    let template = template(&root);
    let topic = GatewayOptions::augment_args(Command::new("connection"))
        .mut_arg("json", |json| json.hide(true))
        .mut_args(|option| option.next_line_help(true))
        .arg(hidden.iter().find(|it| it.get_id() == "data").cloned().unwrap_or_default())
        .about(TOPIC)
        .long_about(None)
        .help_template("{about}\n\n{all-args}")
        .disable_help_flag(true)
        .arg_required_else_help(true)
        .hide(true);
    root.mut_subcommands(|command| shortened(command, &hidden))
        .subcommand(topic)
        .help_template(template)
}

fn template(root: &Command) -> String {
    let header = root.get_styles().get_header();
    let literal = root.get_styles().get_literal();
    let mut template = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    for (title, names) in GROUPS {
        template += &format!("\n{header}{title}:{header:#}\n");
        for command in names.iter().filter_map(|name| root.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            template += &format!("  {literal}{:<13}{literal:#}  {about}\n", command.get_name());
        }
    }
    template + &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}")
}

/// Hides what the topic has. A command's own copy of a global option replaces the root's.
fn shortened(command: Command, globals: &[Arg]) -> Command {
    let command = command.mut_subcommands(|action| shortened(action, globals));
    if command.get_arguments().all(|option| option.get_id() != "rest_address") {
        return command;
    }
    let after = command.get_after_help().map(|text| format!("{text}\n")).unwrap_or_default();
    let hide = |option: Arg| {
        let is_shared = option.get_help_heading().is_some_and(|it| HEADINGS.contains(&it));
        if is_shared { option.hide(true) } else { option }
    };
    command.mut_args(hide).args(globals).after_help(after + POINTER)
}
