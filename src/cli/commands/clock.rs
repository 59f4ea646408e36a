//! `beegate clock`: advances, pins and resets the brokers' clock.

use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use http::Method;
use jiff::Timestamp;
use jiff::tz::Offset;
use serde_json::json;

use crate::client::{Client, GatewayOptions};
use crate::error::CallError;
use crate::output::hints::duration_option;
use crate::output::print_result;
use beegate_config::Loader;
use beegate_model::UtcTime;
use beegate_operations::Rest as _;

/// The actions of `beegate clock`.
#[derive(Debug, Subcommand)]
pub enum Action {
    /// Moves the clock forward from where it is, and stops it there. All due timers fire.
    Advance(AdvanceArguments),
    /// Stops the clock at a time. All timers that are due by then fire, in every instance.
    Pin(PinArguments),
    /// Lets the clock follow the system time again.
    Reset(ResetArguments),
}

#[derive(Args, Debug)]
pub struct AdvanceArguments {
    /// A duration such as 2h.
    #[arg(value_parser = duration_option)]
    duration: Duration,

    #[command(flatten)]
    gateway: GatewayOptions,
}

#[derive(Args, Debug)]
pub struct PinArguments {
    /// A time such as 2030-01-31T12:00:00Z, or a duration such as 2h after the system time.
    #[arg(value_parser = time)]
    time: UtcTime,

    #[command(flatten)]
    gateway: GatewayOptions,
}

#[derive(Args, Debug)]
pub struct ResetArguments {
    #[command(flatten)]
    gateway: GatewayOptions,
}

fn time(given: &str) -> Result<UtcTime, &'static str> {
    let now = Offset::UTC.to_datetime(Timestamp::now());
    let later = || now.checked_add(duration_option(given).ok()?).ok().map(UtcTime);
    let time = UtcTime::parse(given).or_else(later);
    time.ok_or("is neither a time such as 2030-01-31T12:00:00Z nor a duration such as 2h")
}

pub(crate) fn run(action: &Action, loader: &Loader) -> ExitCode {
    match action {
        Action::Advance(args) => args.gateway.run(loader, args.duration, advance),
        Action::Pin(PinArguments { time, gateway }) => gateway.run(loader, *time, pin),
        Action::Reset(ResetArguments { gateway }) => gateway.run(loader, (), async |(), client| {
            client.send(Method::POST, "clock/reset", &json!({})).await?;
            print_result(client.json, &json!({}), "the clock follows the system time");
            Ok(ExitCode::SUCCESS)
        }),
    }
}

async fn advance(duration: Duration, client: &Client) -> Result<ExitCode, CallError> {
    let now = client.brokers_time(None).await?;
    let failed = |_| CallError::Failed(format!("cannot add {duration:?} to the time {now:.3}"));
    let later = now.0.checked_add(duration).map_err(failed)?;
    pin(UtcTime(later), client).await
}

async fn pin(time: UtcTime, client: &Client) -> Result<ExitCode, CallError> {
    let request = json!({"timestamp": time.millis()});
    client.send(Method::PUT, "clock", &request).await?;
    let sentence = format!("the clock stands at {time:.3} until `beegate clock reset`");
    print_result(client.json, &request, sentence);
    Ok(ExitCode::SUCCESS)
}
