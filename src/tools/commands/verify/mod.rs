//! `beegate verify`: checks a gateway and the cluster behind it, as a client would use them.
//!
//! It uses only the public gRPC and REST APIs, so it works against the JVM gateway too.

mod arguments;
mod document;
mod gateway;
mod interruption;
mod process;
mod read_only;
mod report;
mod search;

use std::process::ExitCode;

use tonic::Status;

use crate::client::Client;
use crate::error::{CALL_FAILED, CallError};
pub use arguments::VerifyArguments;
use beegate_proto::gateway::{TopologyRequest, TopologyResponse};
use gateway::{Gateway, grpc_failure};
use interruption::Interruption;
use process::Run;
use report::{Finding, Report, fail, pass};

const READ_ONLY: [&str; 6] = ["topology", "version", "rest", "authentication", "identity", "reads"];

/// Runs the checks and prints the results.
pub(crate) async fn run(arguments: &VerifyArguments, client: &Client) -> ExitCode {
    let mut report = Report::new(client.json);
    let reached = verify(arguments, client, &mut report).await;
    report.skip_remaining(&READ_ONLY);
    if arguments.run_process {
        report.skip_remaining(&process::CHECKS);
        report.skip_remaining(&["search", "cleanup", "document"]);
    }
    report.finish();
    match (reached, report.ok) {
        (false, _) => ExitCode::from(CALL_FAILED),
        (true, false) => ExitCode::FAILURE,
        (true, true) => ExitCode::SUCCESS,
    }
}

/// Returns whether the gateway was reached.
async fn verify(arguments: &VerifyArguments, client: &Client, report: &mut Report) -> bool {
    let (gateway, topology) = match connect(arguments, client).await {
        Ok(connected) => connected,
        Err((name, failure)) => {
            report.record(name, Err(failure));
            return false;
        }
    };
    report.record("connection", Ok(pass(format!("gRPC at {}", gateway.address))));
    let topology = match topology {
        Ok(topology) => topology,
        Err(failure) => {
            report.record("topology", Err(gateway.with_token(failure)));
            return true;
        }
    };
    let healthy = report.record("topology", read_only::topology(&topology));
    report.record("version", read_only::version(&topology));
    let rest = report.record("rest", read_only::rest(&gateway, &topology).await);
    let mut reads = false;
    if rest {
        report.record("authentication", read_only::authentication(&gateway, &topology).await);
        report.record("identity", read_only::identity(&gateway).await);
        reads = report.record("reads", read_only::reads(&gateway, &topology).await);
    }
    if !arguments.run_process || !healthy {
        return true;
    }
    let mut interruption = match Interruption::watch() {
        Ok(interruption) => interruption,
        Err(error) => {
            let cause = format!("cannot handle signals, so cleanup is not assured: {error}");
            report.record("run", Err(fail(cause, "run the command again")));
            return true;
        }
    };
    let id = format!("beegate-verify-{:08x}", uuid::Uuid::new_v4().as_fields().0);
    let mut run = Run::new(&gateway, &topology, arguments, &id);
    run.check(report, &mut interruption).await;
    if reads
        && run.is_deployed()
        && let Some(outcome) = interruption.or(search::finds(&gateway, &id, arguments.wait)).await
    {
        report.skip_remaining(&process::CHECKS);
        report.record("search", outcome);
    }
    let interrupted = interruption.has_occurred().await;
    if interrupted {
        report.record("run", Err(fail("interrupted", "run the command again")));
    }
    report.skip_remaining(&process::CHECKS);
    report.skip_remaining(&["search"]);
    report.record("cleanup", run.clean_up().await);
    if rest && !interrupted {
        report.record("document", document::round_trip(&gateway, &topology, &id).await);
    }
    true
}

async fn topology(client: &Client, gateway: &Gateway) -> Result<TopologyResponse, CallError> {
    client.call(gateway.grpc().topology(TopologyRequest {})).await
}

/// Obtains credentials, connects and requests the topology. The outer error is the failed check
/// if no gateway responded; the inner one is the gateway's rejection.
async fn connect(
    arguments: &VerifyArguments,
    client: &Client,
) -> Result<(Gateway, Result<TopologyResponse, Finding>), (&'static str, Finding)> {
    let authorization = client.authorization().await.map_err(|error| {
        let cure = "check the secret's file or variable; for OAuth also --client-id, --token-url and \
                    --token-ca-file";
        ("credentials", fail(error.to_string(), cure))
    })?;
    let error = match Gateway::connect(arguments, client, authorization).await {
        Ok(gateway) => match topology(client, &gateway).await {
            Ok(topology) => return Ok((gateway, Ok(topology))),
            Err(CallError::Rejected { code, message }) => {
                return Ok((gateway, Err(grpc_failure("Topology", &Status::new(code, message)))));
            }
            Err(error) => error,
        },
        Err(error) => error,
    };
    let cure = match client.grpc_address().await {
        Ok((_, true)) => {
            "check --address, that the port uses TLS, and that --ca-file holds its authority"
        }
        _ => "pass the gateway's gRPC port with --address, and --tls if it uses TLS",
    };
    Err(("connection", fail(error.to_string(), cure)))
}
