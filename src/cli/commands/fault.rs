//! `beegate fault`: asks the supervisor of a `beegate dev` cluster for a fault.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use crate::dev_cluster::messages::{Fault, State, Status, control_address};
use crate::error::{CallError, execute};
use crate::output::{json_line, print_result};
use beegate_config::Loader;

/// Longer than the supervisor waits, so that it can say what for.
const TIMEOUT: Duration = Duration::from_secs(150);
const RESPONSE_BYTES: u64 = 1 << 20;

/// Arguments of `beegate fault`.
#[derive(Args, Debug)]
pub struct FaultArguments {
    #[command(subcommand)]
    fault: Fault,

    /// The `control` address in the JSON of `beegate dev` [default: 127.0.0.1:26509].
    #[arg(long, value_name = "HOST:PORT", global = true)]
    address: Option<String>,

    /// Prints the processes as JSON.
    #[arg(long, global = true)]
    json: bool,
}

pub(crate) fn run(arguments: &FaultArguments, loader: &Loader) -> ExitCode {
    execute(async {
        let address = match &arguments.address {
            Some(address) => address.clone(),
            None => {
                control_address(&loader.load_own(false).map_err(CallError::Configuration)?.config)
                    .to_string()
            }
        };
        let status = apply(&address, &arguments.fault).await?;
        let text = match &arguments.fault {
            Fault::Panic { kind, gateway } => describe_panic(kind, *gateway, &status),
            _ => status.tables(),
        };
        print_result(arguments.json, &status, text.trim_start());
        Ok(ExitCode::SUCCESS)
    })
}

fn describe_panic(kind: &str, gateway: u16, status: &Status) -> String {
    let outcome = if status.gateways.iter().any(|it| it.id == gateway && it.state == State::Down) {
        "the gateway exited, because that happened too often"
    } else if kind == "session" {
        "its connection was closed"
    } else {
        "its supervisor restarted it"
    };
    format!("Each `{kind}` actor of gateway {gateway} panicked, and {outcome}.\n")
}

/// Has the supervisor at this address cause a fault, and returns its processes.
pub(super) async fn apply(address: &str, fault: &Fault) -> Result<Status, CallError> {
    let response = request(address, fault).await.map_err(|error| {
        CallError::Failed(format!(
            "no cluster of `beegate dev` responds at {address}: {error}\n\
             start one with `beegate dev --brokers 3 --gateways 2`, or pass its --port-offset"
        ))
    })?;
    response.map_err(CallError::Failed)
}

async fn request(address: &str, fault: &Fault) -> std::io::Result<Result<Status, String>> {
    let mut connection = TcpStream::connect(address).await?;
    connection.write_all((json_line(fault) + "\n").as_bytes()).await?;
    let mut reader = BufReader::new(connection.take(RESPONSE_BYTES));
    let mut line = String::new();
    tokio::time::timeout(TIMEOUT, reader.read_line(&mut line)).await??;
    Ok(serde_json::from_str(&line)?)
}
