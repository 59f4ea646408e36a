//! The `beegate` binary: arguments, configuration, logger, then [`beegate::bootstrap`]; or one of
//! [`beegate::tools`].

use std::process::ExitCode;

use beegate::config::LiveConfig;
use beegate::tools::cli::{Arguments, Task};
use beegate::{bootstrap, logging, tools};
use clap::Parser;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let arguments = match Arguments::try_parse() {
        Ok(arguments) => arguments,
        Err(error) => return tools::usage(&error),
    };
    match &arguments.task {
        Some(Task::Status(status)) => return tools::status::run(status),
        Some(Task::Verify(verify)) => return tools::verify::run(verify),
        Some(Task::Deploy(deploy)) => return tools::steps::deploy(deploy),
        Some(Task::Start(start)) => return tools::steps::start(start),
        Some(Task::Jobs(jobs)) => return tools::steps::jobs(jobs),
        Some(Task::Publish(publish)) => return tools::steps::publish(publish),
        Some(Task::Resolve(resolve)) => return tools::steps::resolve(resolve),
        Some(Task::Events(events)) => return tools::events::run(events),
        Some(Task::Convert { file }) => return tools::convert(file),
        Some(Task::HashPassword) => return tools::hash_password(),
        Some(Task::Check { files, .. }) if !files.is_empty() => return tools::models::check(files),
        Some(Task::Check { .. } | Task::Health(_)) | None => {}
    }
    if arguments.print_defaults {
        print!("{}", beegate_config::DEFAULTS);
        return ExitCode::SUCCESS;
    }
    let loaded = match arguments.loader().load() {
        Ok(loaded) => loaded,
        Err(error) => {
            eprintln!("beegate: {error}");
            return ExitCode::from(tools::BAD_CONFIGURATION);
        }
    };
    if let Err(wrong) = loaded.config.validate() {
        for line in wrong {
            eprintln!("beegate: {line}");
        }
        return ExitCode::from(tools::BAD_CONFIGURATION);
    }
    if arguments.print_config {
        print!("{}", loaded.to_commented_toml());
        return ExitCode::SUCCESS;
    }
    if let Some(Task::Health(health)) = &arguments.task {
        return tools::health::run(health, &loaded.config);
    }
    if let Some(Task::Check { strict, .. }) = arguments.task {
        return tools::check(&loaded, strict);
    }
    if arguments.check_config {
        return tools::check(&loaded, false);
    }
    if let Err(error) = logging::init(&loaded.config.log, std::env::var("RUST_LOG").ok().as_deref())
    {
        eprintln!("beegate: {error}");
        return ExitCode::from(tools::BAD_CONFIGURATION);
    }
    for warning in &loaded.warnings {
        log::warn!("event=configuration {warning}");
    }
    match bootstrap::run(&LiveConfig::new(loaded, Some(arguments.loader()))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            log::error!("event=failed cause=\"{error}\"");
            ExitCode::FAILURE
        }
    }
}
